package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Path;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** A model that a name led to: a whole file, or one that is still arriving. */
public final class FoundModel implements AutoCloseable {
    private final Supplier<Path> path;
    private final @Nullable ModelArrival arrival;

    public FoundModel(Path whole) {
        path = () -> whole;
        arrival = null;
    }

    FoundModel(ModelArrival arrival) {
        path = arrival::path;
        this.arrival = arrival;
    }

    /** Where it lies now. Of an arriving model only the header may be read from there. */
    public Path path() {
        return path.get();
    }

    /** What a message calls it. */
    public Path label() {
        return arrival == null ? path() : Path.of(arrival.name());
    }

    /** Null for a whole file. */
    public @Nullable ModelArrival arrival() {
        return arrival;
    }

    @Override
    public void close() throws IOException {
        if (arrival != null) {
            arrival.close();
        }
    }
}
