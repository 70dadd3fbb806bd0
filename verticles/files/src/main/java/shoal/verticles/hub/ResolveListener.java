package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.Path;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.RetryPolicy;

/** Listens to the progress of a model's downloads and conversions. A model that is ready on disk causes no call. */
public interface ResolveListener extends RetryPolicy.Listener {
    ResolveListener SILENT = new ResolveListener() {
        @Override
        public void note(String line) {}

        @Override
        public void progress(Progress now) {}
    };

    /** Bytes of one file. It may be called from any thread. */
    void progress(Progress now);

    /** As {@link #progress}, of a file that is read for its hash. */
    default void hashing(Progress now) {
        progress(now.named("hashing " + now.what()));
    }

    /** As {@link #progress}, of the file that a conversion writes. */
    default void converting(Progress now) {
        progress(now);
    }

    /** A download or a conversion begins to write, or has written, this file of the cache. */
    default void writes(Path file) throws IOException {}
}
