package shoal.verticles.models;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import shoal.core.models.CopyPlan;
import shoal.core.models.ModelFiles;
import shoal.verticles.hub.RemoteGgufReader;

/** Finds out whether the web address of a model's weights still gives them. */
public final class HubProbe {
    private static final Duration PATIENCE = Duration.ofSeconds(3);

    private HubProbe() {}

    /** Whether the weights have a web address, which answers now. It blocks. */
    public static boolean canFetchAgain(Map<String, String> variables, ModelFiles files) {
        return CopyPlan.hasOrigin(files) && trouble(variables, files, "late").isEmpty();
    }

    /** Returns why the address fails, or an empty text. It blocks. @param ifLate the result if it has not answered in time */
    static String trouble(Map<String, String> variables, ModelFiles files, String ifLate) {
        var trouble = new CompletableFuture<String>();
        Thread.ofVirtual().name("hub-probe").start(() -> {
            try (var remote = new RemoteGgufReader(variables, files.origins().subList(0, 1), _ -> {}, _ -> {})) {
                remote.read(remote.size() - 1, 1);
                trouble.complete("");
            } catch (IOException | RuntimeException failure) {
                trouble.complete(ModelsContext.reason(failure));
            }
        });
        return trouble.completeOnTimeout(ifLate, PATIENCE.toMillis(), TimeUnit.MILLISECONDS)
                .join();
    }
}
