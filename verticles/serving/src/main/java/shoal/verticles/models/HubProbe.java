package shoal.verticles.models;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import shoal.codec.models.ModelFiles;
import shoal.verticles.hub.RemoteGgufReader;

/** Finds out whether the web address of a model's weights still gives them. */
final class HubProbe {
    private static final Duration PATIENCE = Duration.ofSeconds(3);

    private HubProbe() {}

    /** Returns why the address fails, or an empty text. It blocks. @param ifLate the result if it has not answered in time */
    static String trouble(ModelsContext host, ModelFiles files, String ifLate) {
        var trouble = new CompletableFuture<String>();
        Thread.ofVirtual().name("hub-probe").start(() -> {
            try (var remote =
                    new RemoteGgufReader(host.variables(), files.origins().subList(0, 1), _ -> {}, _ -> {})) {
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
