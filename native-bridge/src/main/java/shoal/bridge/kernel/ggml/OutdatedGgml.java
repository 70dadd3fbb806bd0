package shoal.bridge.kernel.ggml;

import java.util.Optional;

/**
 * An installation that finds a GPU, and is too old for some models.
 *
 * @param lack a sentence on what it cannot do
 * @param upgrade empty if no package manager here may have a newer one
 */
public record OutdatedGgml(String lack, Optional<GgmlPackage> upgrade) {
    /** What it cannot do, and how to get a newer one. */
    public String text() {
        return lack + " " + GgmlPackage.remedy(upgrade);
    }
}
