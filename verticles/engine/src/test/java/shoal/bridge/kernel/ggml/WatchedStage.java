package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageBatch;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** A tiny model with a long context, and the calls that reach its device. */
final class WatchedStage implements AutoCloseable {
    final Map<Fn, Integer> calls = new EnumMap<>(Fn.class);
    final Recipe recipe;
    final RandomSource model;
    final GgmlKernels kernels;
    final Stage stage;
    long bytesUp;
    long bytesDown;
    long mostCells;
    int wideProducts;

    /** Of one head, in the graphs that were built. */
    long scores;

    private long graph;

    WatchedStage(GgmlBuilds build, String name, FileType type, CacheType cache, long memoryBytes) {
        Recipe tiny = Recipe.of(name);
        recipe = new Recipe(
                name,
                tiny.family(),
                tiny.layers(),
                tiny.hidden(),
                tiny.heads(),
                tiny.kvHeads(),
                tiny.headSize(),
                tiny.feedForward(),
                tiny.vocabulary(),
                131_072,
                tiny.ropeBase(),
                tiny.experts(),
                tiny.expertsUsed(),
                tiny.sharedFeedForward(),
                tiny.tied());
        model = new RandomSource(recipe, type, 1);
        kernels = build.open(memoryBytes);
        stage = Architectures.open(
                model,
                new LayerRange(0, recipe.layers() - 1),
                new StageSettings(kernels, ModelConfig.MAX_CONTEXT, cache));
    }

    WatchedStage(String name) {
        this(GgmlBuilds.TWIN, name, FileType.F16, CacheType.F16, Long.MAX_VALUE);
    }

    /** Counts anew from here on. */
    void watch() {
        calls.clear();
        bytesUp = bytesDown = mostCells = scores = wideProducts = 0;
        kernels.call((device, _) -> device.ggml.observer = this::hear);
    }

    private void hear(Fn function, Object[] arguments) {
        calls.merge(function, 1, Integer::sum);
        switch (function) {
            case BACKEND_TENSOR_SET -> bytesUp += (long) arguments[3];
            case BACKEND_TENSOR_GET -> bytesDown += (long) arguments[3];
            case BACKEND_TENSOR_SET_ASYNC -> bytesUp += (long) arguments[4];
            case BACKEND_TENSOR_GET_ASYNC -> bytesDown += (long) arguments[4];
            case FLASH_ATTN_EXT, FLASH_ATTN_EXT_ROWS -> {
                Tensor mask = (Tensor) arguments[4];
                mostCells = Math.max(mostCells, mask.size(0));
                scores += mask.count();
            }
            case BACKEND_SCHED_ALLOC_GRAPH -> graph = (long) arguments[1];
            case PREC_SET_ACC ->
                wideProducts +=
                        ((Tensor) arguments[0]).isMadeBy(Fn.MUL_MAT) || ((Tensor) arguments[0]).isMadeBy(Fn.MUL_MAT_ID)
                                ? 1
                                : 0;
            default -> {}
        }
    }

    int count(Fn function) {
        return calls.getOrDefault(function, 0);
    }

    float[] read(SequenceMemory sequence, int tokens) {
        float[] logits = new float[stage.outputWidth()];
        int[] ids = new SplittableRandom(sequence.length())
                .ints(tokens, 0, recipe.vocabulary())
                .toArray();
        stage.run(Batch.ofTokens(sequence, sequence.length(), ids, Batch.Wanted.LAST), MemorySegment.ofArray(logits));
        return logits;
    }

    /** One token for each sequence, with some drafted ones behind it. Returns what the stage gives. */
    MemorySegment step(List<SequenceMemory> sequences, int drafted, int picks) {
        List<Batch.Slice> slices = new ArrayList<>();
        for (SequenceMemory each : sequences) {
            int at = each.length();
            slices.add(new Batch.Slice(each, at, 1 + drafted, Batch.Wanted.ALL, picks)
                    .withSnapshots(IntStream.rangeClosed(at + 1, at + drafted).toArray()));
        }
        var batch = new Batch(slices, new Batch.Input.Tokens(new int[slices.size() * (1 + drafted)]));
        MemorySegment output = MemorySegment.ofArray(new float[(int) (stage.outputBytes(batch) / Float.BYTES)]);
        stage.run(batch, output);
        return output;
    }

    /** The operations of the graph that was built last, in their order. */
    List<String> nodes() {
        return kernels.call((device, _) -> IntStream.range(0, (int) device.ggml.call(Fn.GRAPH_N_NODES, graph))
                .mapToObj(i -> device.ggml.text(Fn.OP_DESC, device.ggml.call(Fn.GRAPH_NODE, graph, i)))
                .toList());
    }

    /** Takes the pages of so many tokens without computing them. */
    SequenceMemory skip(SequenceMemory sequence, int tokens) {
        ((GgmlSequence) sequence).beginWrite(new StageBatch.Slice(sequence, sequence.length(), tokens));
        ((GgmlSequence) sequence).endWrite();
        return sequence;
    }

    @Override
    public void close() {
        kernels.call((device, _) -> device.ggml.observer = null);
        stage.close();
        kernels.close();
        model.close();
    }
}
