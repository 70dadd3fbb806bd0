package shoal.engine.model;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.function.Consumer;
import shoal.bridge.library.UnreadableMemory;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;

/** A header without its weights. The scalar kernels can open a stage of it, which checks every tensor's name, shape and type. */
public record AbsentTensors(Gguf header) implements TensorSource {
    /** Ones stand in for the few vectors that opening reads, such as rope factors. */
    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        var ones = new float[Math.toIntExact(tensor.elementCount())];
        Arrays.fill(ones, 1);
        return MemorySegment.ofArray(ones);
    }

    @Override
    public boolean isWhole() {
        return false;
    }

    @Override
    public MemorySegment place(TensorInfo tensor) {
        return UnreadableMemory.ofSize(tensor.sizeBytes());
    }

    @Override
    public void whenHere(TensorInfo tensor, Consumer<MemorySegment> reader) {}
}
