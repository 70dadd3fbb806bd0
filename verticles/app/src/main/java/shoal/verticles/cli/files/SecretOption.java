package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.verticles.identity.ClusterSecret;

/** For the commands that talk to a cluster from outside. */
public final class SecretOption {
    @Option(names = "--secret-file", paramLabel = "FILE", description = "The cluster's secret, where it has one.")
    private @Nullable Path file;

    public @Nullable Path file() {
        return file;
    }

    public @Nullable ClusterSecret read() throws IOException {
        return file == null ? null : ClusterSecret.read(file);
    }
}
