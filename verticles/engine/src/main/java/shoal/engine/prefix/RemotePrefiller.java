package shoal.engine.prefix;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.host.HostSequence;
import shoal.core.prefix.PrefillMessage;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;

/** Prefills a prompt for another machine, and emits each layer's keys and values as soon as that layer is computed. */
public final class RemotePrefiller implements AutoCloseable {
    /** A measurement computes at most so many tokens. */
    public static final int MOST_MEASURED = 128;

    private static final int TIMED_TOKENS = 32;

    private final List<SharedStage> stages;
    private final List<SequenceMemory> memories = new ArrayList<>();

    /** @param stages all layers of a model, in order */
    public RemotePrefiller(List<SharedStage> stages) {
        this.stages = stages;
        try {
            stages.forEach(shared -> memories.add(shared.inTurn(shared.stage()::openSequence)));
        } catch (RuntimeException failure) {
            close();
            throw failure;
        }
    }

    /** What a token at the start of a prompt takes on these stages, with the waits for their other work. */
    public static long measure(List<SharedStage> stages) {
        try (var prefiller = new RemotePrefiller(stages)) {
            int[] tokens = IntStream.range(0, MOST_MEASURED)
                    .map(i -> i % stages.getFirst().stage().config().vocabulary())
                    .toArray();
            return nanosPerToken(end -> prefiller.prefillChunk(tokens, end - TIMED_TOKENS, end, null));
        }
    }

    /**
     * Measures prefill speed, in the same way on both machines. Batches are timed until they stop getting faster, since
     * the first ones wait for the disk and the JIT compiler.
     *
     * @param prefillUpTo computes the next batch, which ends at this length
     */
    public static long nanosPerToken(IntConsumer prefillUpTo) {
        long best = Long.MAX_VALUE;
        boolean improves = true;
        for (int end = TIMED_TOKENS; improves && end <= MOST_MEASURED; end += TIMED_TOKENS) {
            long begun = System.nanoTime();
            prefillUpTo.accept(end);
            long nanos = System.nanoTime() - begun;
            improves = nanos < 0.8 * best;
            best = Math.min(best, nanos);
        }
        return Math.max(1, best / TIMED_TOKENS);
    }

    /** Where blocks go, and in which type. */
    private record Outlet(CacheType type, Consumer<PrefillMessage.Block> blocks) {}

    /**
     * @param blocks may block, or throw to end the prefill; a block's bytes are valid during the call
     * @throws IllegalArgumentException if the model's heads do not fit that format
     */
    public void read(int[] tokens, CacheType type, Consumer<PrefillMessage.Block> blocks) {
        memories.forEach(memory -> memory.shape().withType(type));
        var outlet = new Outlet(type, blocks);

        for (int first = 0; first < tokens.length; first += PrefillMessage.CHUNK) {
            int end = Math.min(tokens.length, first + PrefillMessage.CHUNK);
            prefillChunk(tokens, first, end, outlet);
        }
        for (int index = 0; index < stages.size(); index++) {
            sendSnapshot(index, tokens.length, outlet);
        }
    }

    private void prefillChunk(int[] tokens, int first, int end, @Nullable Outlet outlet) {
        try (Arena arena = Arena.ofShared()) {
            Batch.Input input = new Batch.Input.Tokens(Arrays.copyOfRange(tokens, first, end));
            for (int index = 0; index < stages.size(); index++) {
                var batch = new Batch(
                        List.of(new Batch.Slice(memories.get(index), first, end - first, Batch.Wanted.NONE)), input);
                MemorySegment output = arena.allocate(stages.get(index).stage().outputBytes(batch), 64);
                if (memories.get(index) instanceof HostSequence) {
                    runLayerByLayer(index, batch, output, outlet);
                } else {
                    runWhole(index, batch, output, outlet);
                }
                input = new Batch.Input.Activations(output);
            }
        }
    }

    private void runLayerByLayer(int index, Batch batch, MemorySegment output, @Nullable Outlet outlet) {
        SharedStage shared = stages.get(index);
        var memory = (HostSequence) memories.get(index);
        CacheShape shape = memory.shape();
        int first = batch.slices().getFirst().firstPosition();
        int end = first + batch.tokenCount();
        Stage.Waiting running = shared.inTurn(() -> shared.stage().begin(batch, output, 1));
        while (true) {
            for (int part : KvStagingBuffer.pagedParts(shape)) {
                if (outlet != null && shape.part(part).layer() == running.layers() - 1) {
                    try (Arena arena = Arena.ofShared()) {
                        long pages = Math.ceilDiv(end - first, CacheShape.PAGE_POSITIONS);
                        MemorySegment bytes =
                                arena.allocate(pages * shape.part(part).blockBytes(shape.type()), 64);
                        shared.run(() -> memory.copyPartTo(part, first, end, bytes));
                        send(index, part, false, first, end, bytes, outlet);
                    }
                }
            }
            if (running.isDone()) {
                return;
            }
            shared.run(() -> running.goOn(running.layers() + 1));
        }
    }

    /** A device computes a stage in one go. */
    private void runWhole(int index, Batch batch, MemorySegment output, @Nullable Outlet outlet) {
        SharedStage shared = stages.get(index);
        SequenceMemory memory = memories.get(index);
        int first = batch.slices().getFirst().firstPosition();
        shared.run(() -> shared.stage().run(batch, output));
        if (outlet == null) {
            return;
        }
        try (Arena arena = Arena.ofShared()) {
            KeyValuePages pages =
                    new KvStagingBuffer(memory.shape(), batch.tokenCount(), arena).at(first, memory.length());
            shared.run(() -> memory.copyTo(pages));
            for (int part : KvStagingBuffer.pagedParts(memory.shape())) {
                send(index, part, false, first, memory.length(), pages.layer(part), outlet);
            }
        }
    }

    private void sendSnapshot(int index, int length, Outlet outlet) {
        SequenceMemory memory = memories.get(index);
        CacheShape shape = memory.shape();
        try (Arena arena = Arena.ofShared()) {
            MemorySegment snapshot = arena.allocate(shape.snapshotBytes(), 64);
            stages.get(index).run(() -> memory.copySnapshotTo(length, snapshot));
            for (int part = 0; part < shape.parts().size(); part++) {
                send(index, part, true, 0, length, KvStagingBuffer.snapshotOf(shape, part, snapshot), outlet);
            }
        }
    }

    private void send(int index, int part, boolean snapshot, int first, int end, MemorySegment own, Outlet outlet) {
        CacheShape shape = memories.get(index).shape();
        CachePart what = shape.part(part);
        int layer = stages.get(index).stage().range().first() + what.layer();
        int number = part
                + memories.stream()
                        .limit(index)
                        .mapToInt(before -> before.shape().parts().size())
                        .sum();
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment bytes = own;
            if (outlet.type() != shape.type()) {
                bytes = arena.allocate(own.byteSize() / what.blockBytes(shape.type()) * what.blockBytes(outlet.type()));
                KvCacheTypeConversion.convert(what, shape.type(), own, outlet.type(), bytes);
            }
            for (long at = 0; at < bytes.byteSize(); at += PrefillMessage.MAX_BLOCK_BYTES) {
                MemorySegment some = bytes.asSlice(at, Math.min(PrefillMessage.MAX_BLOCK_BYTES, bytes.byteSize() - at));
                outlet.blocks()
                        .accept(new PrefillMessage.Block(
                                layer, number, snapshot, first, end, bytes.byteSize(), at, some.asByteBuffer()));
            }
        }
    }

    @Override
    public void close() {
        for (int index = 0; index < memories.size(); index++) {
            stages.get(index).close(memories.get(index));
        }
    }
}
