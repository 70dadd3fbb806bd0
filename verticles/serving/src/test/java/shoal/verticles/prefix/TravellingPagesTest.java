package shoal.verticles.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelProvider;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.prefix.KvBackupIndex;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PageMessage;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.PrefixMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.prefix.KvPageBuffer;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.SharedStage;
import shoal.engine.prefix.SpareKvBackups;
import shoal.verticles.TinyModels;
import shoal.verticles.config.Profile;
import shoal.verticles.inferencestage.EmptyBackups;

/** A sequence that is put together from sections' pages, or from files that continue each other, goes on with the same bits. */
@ParameterizedClass
@ValueSource(
        strings = {"qwen35", "gemma4-dense", "gemma4-e2b", "deepseek2", "deepseek4", "lfm2", "nemotron_h", "mistral3"})
class TravellingPagesTest {
    private static final int[] TOKENS = new Random(1).ints(81, 3, 100).toArray();

    private final ModelFile file;
    private Kernels kernels = KernelChoice.open(
                    new KernelSettings(KernelSettings.CPU, 1, KernelSettings.deviceLayers("auto")))
            .kernels();
    private final Arena arena = Arena.ofAuto();
    private Stage whole;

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
        try (SequenceMemory alone = whole.openSequence()) {
            assertEquals(-1, read(whole, alone, 81).mismatch(read(whole, memory, 81)));
        }
    }

    private void copy(Map<Stage, SequenceMemory> sources, Stage stage, SequenceMemory target, int to) {
        var span = new PageMessage.Span(target.length(), to, List.of(to));
        var into = new KvPageBuffer(target.shape(), stage.range(), span, arena);
        sources.forEach((source, memory) -> {
            LayerRange layers = (source == whole ? stage : source).range();
            var out = new KvPageBuffer(memory.shape(), source.range(), span, arena);
            out.copyOut(memory);
            List<MemorySegment> sent = out.bytes(layers, span.from());
            for (int i = 0; i < sent.size(); i++) {
                into.bytes(layers, span.from()).get(i).copyFrom(sent.get(i));
            }
        });
        into.appendTo(target, List.of());
    }

    @Test
    void sectionsPrefillTheMiddleOfAPrompt() {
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

    private KvPageBuffer buffer(Stage stage, SequenceMemory memory, int from, int to) {
        return new KvPageBuffer(memory.shape(), stage.range(), new PageMessage.Span(from, to, List.of(to)), arena);
    }

    /** @param inPlace the sections that run on the answering node */
    private void readWithin(Set<Integer> inPlace) {
        try (Stage first = open(new LayerRange(0, 0));
                Stage rest = open(new LayerRange(1, whole.range().last()));
                SequenceMemory answering = whole.openSequence()) {
            read(whole, answering, 32);
            var stage = new KvPageBuffer.Neighbour(whole.range(), answering);
            var sections = new ArrayList<KvPageBuffer.Neighbour>();
            List<Stage> both = List.of(first, rest);
            for (Stage section : both) {
                SequenceMemory memory = section.openSequence();
                KvPageBuffer seed = buffer(section, memory, 0, 32);
                if (inPlace.contains(sections.size())) {
                    seed.moveInto(stage, memory);
                }
                seed.appendTo(memory, List.of(stage));
                sections.add(new KvPageBuffer.Neighbour(section.range(), memory));
            }
            // The last chunk is never appended, as after a failure.
            for (int from = 32; from < 80; from += 16) {
                run(
                        rest,
                        Batch.ofActivations(
                                sections.getLast().memory(),
                                from,
                                16,
                                read(first, sections.getFirst().memory(), from + 16),
                                Batch.Wanted.NONE));
                if (from < 64) {
                    buffer(whole, answering, from, from + 16).appendTo(answering, sections);
                    assertEquals(from / 16 + 1, whole.pagesInUse());
                }
            }
            sections.forEach(section -> section.memory().fork(80).close());
            inPlace.forEach(section -> assertEquals(0, both.get(section).pagesInUse()));
            read(whole, answering, 80);
            sections.forEach(section -> section.memory().close());
            assertGoesOnAlike(answering);
        }
        assertEquals(0, whole.pagesInUse());
    }

    @Test
    void sectionsComputeWithinTheirStagesPages() {
        List.of(Set.of(0), Set.of(1), Set.of(0, 1)).forEach(this::readWithin);
    }

    @Test
    @Tag("deep")
    @Tag("opencl-families")
    void soTheyDoOnADevice() {
        assumeTrue(
                KernelChoice.deviceProviders().stream()
                        .anyMatch(provider -> provider.name().equals("opencl")
                                && provider.readiness() instanceof KernelProvider.Readiness.Ready),
                "no OpenCL device here; pocl-opencl-icd is one");
        whole.close();
        kernels.close();
        kernels = KernelChoice.open(new KernelSettings("opencl:0", 1)).kernels();
        whole = open(whole.range());
        readWithin(Set.of(1));
    }

    /** The disk has two pages and the backup a third, so that two pages and the state travel. */
    @Test
    void aSectionBeginsFromADiskABackupAndTheRest(@TempDir Path folder) throws IOException {
        var subject = new PrefixMessage.Subject(Hash256.ZERO, "order", PageHashes.of(TOKENS, 80));
        var disk = new PrefixStore(
                folder,
                folder.resolve("kept"),
                new Profile.Prefix(null, 60, 16, null),
                new KvRetentionPolicy() {},
                Assertions::fail);
        SequenceMemory memory = whole.openSequence();
        read(whole, memory, 32);
        PrefixHeader header = PrefixStates.describe(
                subject.kind("f16"), whole.range(), subject.pages().upTo(32), List.of(), memory);
        disk.keep(
                header,
                header.pages(),
                disk.owner(""),
                true,
                writer -> PrefixStates.save(SharedStage.alone(whole), memory, writer));
        read(whole, memory, 80);

        var node = new NodeId(Hash256.ZERO);
        var key = new KvBackupIndex.Key(new KvBackupSource(1, whole.range(), node), 1);
        KeyValuePages run = buffer(whole, memory, 32, 48).pages(whole.range());
        memory.copyTo(run);
        SpareKvBackups backups = EmptyBackups.of(1);
        backups.change(shelf -> {
            shelf.begin(key, 0, 0, new KvBackupIndex.Line(_ -> {}, 16));
            shelf.stored(key, 32, 80);
            shelf.add(key, 32, 48, 1, () -> new SpareKvBackups.Pages(run, arena));
        });
        var append = new PageMessage.Append(
                new PrefixMessage.Place(2, 0, 1),
                new PageMessage.Span(0, 80, List.of(80)),
                Stream.of(new LayerRange(0, 0), new LayerRange(1, whole.range().last()))
                        .map(layers -> new PageMessage.Source(
                                new Contact(node, List.of(new Endpoint("127.0.0.1", 1))), layers, 0))
                        .toList());
        var own = new LocalKvLookup(
                new KvMessage.Seed(subject, List.of(key, key), append), subject.kind("f16"), backups, disk);

        KvPageBuffer offered = buffer(whole, memory, 0, 80);
        KvPageBuffer seed = buffer(whole, memory, 0, 80);
        offered.copyOut(memory);
        for (PageMessage.Source source : append.sources()) {
            assertEquals(48, own.fill(source, seed.pages(source.layers())));
            var rest = offered.bytes(source.layers(), 48).iterator();
            seed.bytes(source.layers(), 48).forEach(place -> place.copyFrom(rest.next()));
        }
        SequenceMemory seeded = whole.openSequence();
        seed.appendTo(seeded, List.of());
        assertGoesOnAlike(seeded);
    }

    @Test
    void eachTurnIsWrittenAndMirroredOnce(@TempDir Path folder) throws IOException {
        var kind = new StateKind(Hash256.ZERO, "order", "f16");
        var settings = new Profile.Prefix(null, 60, 16, null);
        var desk =
                new PrefixStore(folder, folder.resolve("desk"), settings, new KvRetentionPolicy() {}, Assertions::fail);
        var laptop = new PrefixStore(
                folder, folder.resolve("laptop"), settings, new KvRetentionPolicy() {}, Assertions::fail);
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
