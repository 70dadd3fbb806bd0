package shoal.engine.generate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.ByteRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerBytes;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.wire.Sampling;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ArrivingBytes;
import shoal.engine.model.ArrivingModel;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;

/** A model computes on a file that has only the bytes that were waited for, and NaNs in place of all others. */
final class ArrivingModelTest {
    private static final int[] PROMPT = {7, 90, 7, 200};
    private static final int TOKENS = 4;

    @TempDir
    private Path folder;

    private Kernels kernels;

    @BeforeEach
    void open() {
        var settings = new KernelSettings(KernelSettings.CPU, 2);
        kernels = KernelChoice.of(settings).provider().open(settings);
    }

    @AfterEach
    void close() {
        kernels.close();
    }

    /** Writes exactly the bytes that are waited for. */
    private final class OnDemand implements ArrivingBytes, AutoCloseable {
        final BitSet here = new BitSet();
        final ModelFile file;
        private final byte[] whole;
        private final FileChannel channel;
        int waitsUntilCancelled = -1;

        OnDemand(Path model) throws IOException {
            whole = Files.readAllBytes(model);
            var poison = new byte[whole.length];
            Arrays.fill(poison, (byte) -1);
            Path sparse = Files.write(folder.resolve("sparse.gguf"), poison);
            channel = FileChannel.open(sparse, StandardOpenOption.WRITE);
            try (ModelFile original = ModelFile.open(model)) {
                await(List.of(LayerBytes.header(original.header())));
            }
            file = ModelFile.openSparse(sparse, this);
        }

        @Override
        public synchronized boolean holds(long offset, long size) {
            return here.nextClearBit((int) offset) >= offset + size;
        }

        @Override
        public boolean isWhole() {
            return false;
        }

        @Override
        public synchronized void await(List<ByteRange> ranges) {
            for (ByteRange range : ranges) {
                if (holds(range.offset(), range.size())) {
                    continue;
                }
                if (waitsUntilCancelled-- == 0) {
                    throw new CancellationException();
                }
                try {
                    channel.write(ByteBuffer.wrap(whole, (int) range.offset(), (int) range.size()), range.offset());
                } catch (IOException failure) {
                    throw new UncheckedIOException(failure);
                }
                here.set((int) range.offset(), (int) range.end());
            }
        }

        long bytesOf(String name) {
            TensorInfo tensor = file.header().requiredTensor(name);
            int offset = (int) file.header().fileOffset(tensor);
            return here.get(offset, offset + (int) tensor.sizeBytes()).cardinality();
        }

        LocalGenerator generator(boolean inPlace) {
            return LocalGenerator.open(new ArrivingModel(file, this, inPlace), StageSettings.of(kernels));
        }

        @Override
        public void close() throws IOException {
            file.close();
            channel.close();
        }
    }

    static Stream<String> recipes() {
        return Recipe.all().stream().map(Recipe::name).filter(name -> name.endsWith("-tiny"));
    }

    private Path model(String recipe) throws IOException {
        Path path = folder.resolve("model.gguf");
        RandomModel.write(Recipe.of(recipe), FileType.Q8_0, true, 1, path, _ -> {});
        return path;
    }

    private record Answer(List<Integer> tokens, List<Float> logprobs) {}

    private static Answer answer(LocalGenerator generator, LocalGenerator.Context context) {
        var logprobs = new ArrayList<Float>();
        Generation generation = generator.generate(
                GenerationRequest.of(PROMPT, TOKENS, Sampling.GREEDY.withLogprobs(1)),
                context,
                token -> logprobs.add(token.logprob()));
        return new Answer(generation.tokens(), logprobs);
    }

    private Answer expected(Path model) throws IOException {
        try (ModelFile file = ModelFile.open(model);
                var generator = LocalGenerator.open(file, StageSettings.of(kernels));
                var context = generator.openContext()) {
            return answer(generator, context);
        }
    }

    @Tag("deep")
    @Tag("families")
    @ParameterizedTest
    @MethodSource("recipes")
    void everyFamilyGivesTheSameBits(String recipe) throws IOException {
        theBitsAreTheSameAlsoAfterAWaitWasCancelled(recipe);
    }

    @ParameterizedTest
    @ValueSource(strings = {"llama-tiny", "gemma3n-tiny", "deepseek2-tiny", "qwen35moe-tiny"})
    void theBitsAreTheSameAlsoAfterAWaitWasCancelled(String recipe) throws IOException {
        Path model = model(recipe);
        try (var bytes = new OnDemand(model);
                LocalGenerator generator = bytes.generator(true);
                var context = generator.openContext()) {
            HeaderCheck.require(bytes.file);
            assertEquals(0, bytes.bytesOf("token_embd.weight"));
            bytes.waitsUntilCancelled = 25;
            assertEquals(List.of(), answer(generator, context).tokens());
            assertEquals(expected(model), answer(generator, context));
        }
    }

    @Test
    void kernelsThatCopyTheirWeightsGetThemAllAtOnce() throws IOException {
        Path model = model("llama-tiny");
        try (var bytes = new OnDemand(model);
                LocalGenerator generator = bytes.generator(false);
                var context = generator.openContext()) {
            int before = bytes.here.cardinality();
            assertEquals(expected(model), answer(generator, context));
            assertEquals(before, bytes.here.cardinality());
        }
    }

    @Test
    void aTokenNeedsItsOwnRowItsOwnExpertsAndTheComputingOrder() throws IOException {
        try (var bytes = new OnDemand(model("qwen3moe-tiny"));
                LocalGenerator generator = bytes.generator(true)) {
            Gguf header = bytes.file.header();
            generator.logits(new int[] {7});
            TensorInfo table = header.requiredTensor("token_embd.weight");
            assertEquals(table.sizeBytes() / table.dimensions().getLast(), bytes.bytesOf(table.name()));
            TensorInfo experts = header.requiredTensor("blk.1.ffn_up_exps.weight");
            assertEquals(
                    experts.sizeBytes()
                            / experts.dimensions().getLast()
                            * header.requiredInt("qwen3moe.expert_used_count"),
                    bytes.bytesOf(experts.name()));
            List<ByteRange> order = LayerBytes.inComputingOrder(header);
            order.forEach(range -> assertTrue(bytes.holds(range.offset(), range.size()), range::toString));
            assertEquals(
                    header.fileOffset(header.requiredTensor("output.weight")),
                    order.getLast().offset());
        }
    }
}
