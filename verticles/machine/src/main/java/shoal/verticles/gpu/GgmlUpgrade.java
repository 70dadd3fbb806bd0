package shoal.verticles.gpu;

import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ggml.GgmlPackage;
import shoal.engine.gpu.GgmlProvider;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;

/**
 * What to do about a ggml that is too old for some models.
 *
 * @param text what it cannot do, and without an installer also the remedy
 * @param installer null if no package manager can help
 */
public record GgmlUpgrade(String text, @Nullable GgmlInstaller installer) {
    /** Empty unless the ggml that Shoal would use is too old. It blocks. */
    public static Optional<GgmlUpgrade> find(Environment environment) {
        return new GgmlProvider().outdated().map(old -> {
            if (!Variable.SHOAL_GGML.in(environment.variables()).isBlank()) {
                return new GgmlUpgrade(
                        old.lack() + " Put a newer one into the folder that SHOAL_GGML names, or unset that.", null);
            }
            return old.upgrade().orElse(null) instanceof GgmlPackage source
                    ? new GgmlUpgrade(old.lack(), new GgmlInstaller(environment, source))
                    : new GgmlUpgrade(old.text(), null);
        });
    }
}
