package shoal.verticles.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.model.Batch;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.Stage;
import shoal.bridge.model.StageSettings;
import shoal.bridge.model.arch.Architectures;
import shoal.bridge.prefix.PageParcel;
import shoal.bridge.prefix.PrefixStates;
import shoal.bridge.prefix.SharedStage;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.prefix.PageHashes;
import shoal.codec.prefix.PageMessage;
import shoal.codec.prefix.PrefixChoice;
import shoal.codec.prefix.StateKind;
import shoal.verticles.TinyModels;
import shoal.verticles.config.Profile;

/** A sequence that is put together from sections' pages, or from files that continue each other, goes on with the same bits. */
@ParameterizedClass
@ValueSource(
        strings = {"qwen35", "gemma4-dense", "gemma4-e2b", "deepseek2", "deepseek4", "lfm2", "nemotron_h", "mistral3"})
class TravellingPagesTest {
    private static final int[] TOKENS = new Random(1).ints(81, 3, 100).toArray();

    private final ModelFile file;
    private final Kernels kernels = KernelChoice.open(
                    new KernelSettings(KernelSettings.CPU, 1, KernelSettings.deviceLayers("auto")))
            .kernels();
    private final Arena arena = Arena.ofAuto();
    private final Stage whole;

    TravellingPagesTest(String family) throws IOException {
        file = ModelFile.open(TinyModels.file(family));
        whole = open(Architectures.config(file.header()).allLayers());
    }

    @AfterEach
    void close() {
        whole.close();
        kernels.close();
        file.close();
    }

    private Stage open(LayerRange layers) {
        return Architectures.open(file, layers, new StageSettings(kernels, 128, CacheType.F16));
    }

    private MemorySegment run(Stage stage, Batch batch) {
        MemorySegment output = arena.allocate(stage.outputBytes(batch), 64);
        stage.run(batch, output);
        return output;
    }

    private MemorySegment read(Stage stage, SequenceMemory memory, int to) {
        return run(
                stage,
                Batch.ofTokens(
                        memory, memory.length(), Arrays.copyOfRange(TOKENS, memory.length(), to), Batch.Wanted.LAST));
    }

    private void assertGoesOnAlike(SequenceMemory memory) {
        assertEquals(80, memory.length());
        assertEquals(-1, read(whole, whole.openSequence(), 81).mismatch(read(whole, memory, 81)));
    }

    private void copy(Map<Stage, SequenceMemory> sources, Stage stage, SequenceMemory target, int to) {
        var span = new PageMessage.Span(target.length(), to, List.of(to));
        PageParcel all =
                PageParcel.of(stage.layout().cache(stage.range(), CacheType.F16), stage.range(), stage.range(), span);
        MemorySegment into = all.buffer(arena);
        sources.forEach((source, memory) -> {
            LayerRange layers = (source == whole ? stage : source).range();
            PageParcel parcel = PageParcel.of(memory.shape(), source.range(), layers, span);
            MemorySegment out = parcel.buffer(arena);
            parcel.copyOut(memory, out);
            for (int i = 0; i < 2; i++) {
                PageParcel.of(target.shape(), stage.range(), layers, span)
                        .within(into)
                        .get(i)
                        .copyFrom(parcel.within(out).get(i));
            }
        });
        all.append(target, into);
    }

    @Test
    void sectionsReadTheMiddleOfAPrompt() {
        try (Stage first = open(new LayerRange(0, 0));
                Stage rest = open(new LayerRange(1, whole.range().last()))) {
            SequenceMemory answering = whole.openSequence();
            read(whole, answering, 32);
            Map<Stage, SequenceMemory> sections = Map.of(first, first.openSequence(), rest, rest.openSequence());
            sections.forEach((section, memory) -> copy(Map.of(whole, answering), section, memory, 32));
            run(
                    rest,
                    Batch.ofActivations(
                            sections.get(rest), 32, 48, read(first, sections.get(first), 80), Batch.Wanted.NONE));
            copy(sections, whole, answering, 80);
            assertGoesOnAlike(answering);
        }
    }

    @Test
    void eachTurnIsWrittenAndMirroredOnce(@TempDir Path folder) throws IOException {
        var kind = new StateKind(Hash256.ZERO, "order", "f16");
        var settings = new Profile.Prefix(null, 60, 16, null);
        var desk = new PrefixStore(folder, folder.resolve("desk"), settings, new CacheRules() {}, Assertions::fail);
        var laptop = new PrefixStore(folder, folder.resolve("laptop"), settings, new CacheRules() {}, Assertions::fail);
        SequenceMemory memory = whole.openSequence();
        for (int to : List.of(32, 48, 80)) {
            int from = memory.length();
            read(whole, memory, to);
            PageHashes pages = PageHashes.of(TOKENS, to);
            desk.keep(
                    PrefixStates.describe(kind, whole.range(), pages, List.of(), memory)
                            .from(from),
                    pages,
                    desk.owner(""),
                    false,
                    writer -> PrefixStates.save(SharedStage.alone(whole), memory, from, writer));
            PrefixStoreTest.mirror(desk, laptop, kind, pages, whole.range(), from);
        }
        assertEquals(
                80,
                laptop.entries().stream()
                        .mapToInt(entry -> entry.header().positions())
                        .sum());
        assertGoesOnAlike(laptop.load(kind, PageHashes.of(TOKENS, 80), SharedStage.alone(whole)));

        Files.delete(laptop.entries().stream()
                .filter(entry -> entry.header().positions() == 16)
                .findFirst()
                .orElseThrow()
                .path());
        assertEquals(32, PrefixChoice.longest(laptop.sources(kind, PageHashes.of(TOKENS, 80)), whole.range(), 80));
    }
}
