package shoal.verticles.cli;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.make.FileType;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;

/** Resolves model names for commands and benches, with this process' environment and with progress on standard error. */
public final class Models {
    /** The help text of an option that takes a model. */
    public static final String HELP =
            "A GGUF file, a folder, or hf.co/OWNER/REPO; the last two may end in a type such as :Q4_K_M.";

    private Models() {}

    /** As {@link ModelResolver#resolve}. */
    public static Path resolve(String name) throws IOException {
        return resolve(name, System.getenv());
    }

    static Path resolve(String name, Map<String, String> environment) throws IOException {
        try (var display = new Display()) {
            return new ModelResolver(environment, display).resolve(name);
        }
    }

    /** As {@link ModelResolver#checkpoint}. */
    static ModelResolver.Checkpoint checkpoint(String name, @Nullable FileType type, Path output) throws IOException {
        try (var display = new Display()) {
            return new ModelResolver(System.getenv(), display).checkpoint(name, type, output);
        }
    }

    private static final class Display implements ResolveListener, AutoCloseable {
        private final TransferProgress bar = new TransferProgress(false);

        @Override
        public void note(String line) {
            bar.endLine();
            System.err.println(Main.printable(line));
        }

        @Override
        public void progress(String file, long done, long total) {
            bar.tell(Main.printable(file), done, total, Map.of());
        }

        @Override
        public void close() {
            bar.endLine();
        }
    }
}
