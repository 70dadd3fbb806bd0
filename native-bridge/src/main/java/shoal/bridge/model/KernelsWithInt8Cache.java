package shoal.bridge.model;

import java.lang.foreign.MemorySegment;
import java.util.Set;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.gguf.GgmlType;

/** Notes within a {@link StageSettings} that its cache is int8. It never leaves that record. */
record KernelsWithInt8Cache(Kernels kernels) implements Kernels {
    @Override
    public String name() {
        return kernels.name();
    }

    @Override
    public Set<GgmlType> supportedTypes() {
        return kernels.supportedTypes();
    }

    @Override
    public boolean keepsSumOrder() {
        return kernels.keepsSumOrder();
    }

    @Override
    public PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped) {
        return kernels.prepare(type, rows, columns, mapped);
    }

    @Override
    public CompiledStage compile(StageProgram program) {
        return kernels.compile(program);
    }

    @Override
    public void close() {
        kernels.close();
    }
}
