package shoal.bridge.kernel;

import java.io.UncheckedIOException;
import java.util.Objects;
import java.util.Set;

/** An expert cannot be had. The batch is lost, but only these of its sequences need the expert. */
@SuppressWarnings("serial")
public final class MissingExpertException extends UncheckedIOException {
    private final Set<SequenceMemory> sequences;

    public MissingExpertException(UncheckedIOException failure, Set<SequenceMemory> sequences) {
        super(failure.getMessage(), Objects.requireNonNull(failure.getCause()));
        this.sequences = Set.copyOf(sequences);
    }

    public Set<SequenceMemory> sequences() {
        return sequences;
    }
}
