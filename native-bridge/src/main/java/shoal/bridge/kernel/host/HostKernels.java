package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.bridge.kernel.ArrivingRows;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.gguf.GgmlType;
import shoal.codec.group.RowShares;

/**
 * CPU kernels: weights stay mapped, programs are interpreted operation by operation over one thread pool, which this
 * object owns.
 */
public final class HostKernels implements Kernels {
    private final String name;
    private final HostOperations operations;
    private final ComputePool pool;

    public HostKernels(String name, HostOperations operations, int threads) {
        this(name, operations, new ComputePool(threads));
    }

    private HostKernels(String name, HostOperations operations, ComputePool pool) {
        this.name = name;
        this.operations = operations;
        this.pool = pool;
    }

    /** The same kernels without threads of their own. */
    public HostKernels runBy(PieceRunner runner) {
        return new HostKernels(name, operations, new ComputePool(1, runner));
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public Set<GgmlType> supportedTypes() {
        return operations.types();
    }

    @Override
    public boolean keepsSumOrder() {
        return true;
    }

    @Override
    public boolean readsWeightsInPlace() {
        return true;
    }

    @Override
    public PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped) {
        requireSupported(type);
        return new HostWeights(type, rows, columns, mapped);
    }

    private void requireSupported(GgmlType type) {
        if (!operations.types().contains(type)) {
            throw new IllegalArgumentException("tensor type " + type + " is not supported; supported are "
                    + operations.types().stream().sorted().map(GgmlType::name).collect(Collectors.joining(", ")));
        }
    }

    @Override
    public PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped, ArrivingRows arriving) {
        requireSupported(type);
        return new HostWeights(type, rows, columns, mapped, arriving);
    }

    @Override
    public CompiledStage compile(StageProgram program) {
        return new HostStage(program, operations, pool);
    }

    @Override
    public void close() {
        pool.close();
    }

    /** Prepares to compute one helper's part of a stage that another machine leads. It takes turns with the stages on their threads. */
    public HelperStage helper(StageProgram program, RowShares deal, int rank, Offload offload) {
        return new HelperStage(program, deal, rank, operations, pool, offload);
    }

    /** These kernels for a network that is no stage, such as a projector. It shares their threads, so only one of the two may run. */
    public HostEncoder encoder() {
        return new HostEncoder(operations, pool);
    }
}
