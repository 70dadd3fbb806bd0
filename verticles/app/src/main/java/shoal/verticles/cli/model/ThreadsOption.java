package shoal.verticles.cli.model;

import picocli.CommandLine.Option;
import shoal.bridge.kernel.KernelSettings;

/** For the commands that compute in their own process. */
final class ThreadsOption {
    @Option(names = "--threads", paramLabel = "N", description = "Computing threads, 0 for one a core.")
    private int threads;

    int given() {
        return threads;
    }

    int count() {
        return threads == 0 ? KernelSettings.defaults().threads() : threads;
    }
}
