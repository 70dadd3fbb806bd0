package shoal.verticles.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Right;
import shoal.core.member.Charter;
import shoal.core.member.Member;
import shoal.core.member.Membership;
import shoal.core.member.SwarmRecords;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.PrefixMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.PrefixWriter;
import shoal.engine.prefix.SharedStage;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.identity.Identity;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoreFileMover;
import shoal.verticles.store.StoredFile;

/** The rules for conversations' files, with a real store and a real swarm's records. */
final class KvDiskCacheTest {
    private static final StateKind KIND = new StateKind(Hash256.ZERO, "test", "f16");
    private static final LayerRange FRONT = new LayerRange(0, 0);
    private static final LayerRange BACK = new LayerRange(1, 1);
    private static final int TURN = 512;

    @TempDir
    private Path directory;

    private Kernels kernels;
    private ModelFile model;
    private Stage stage;
    private SequenceMemory memory;
    private ModelFileStore models;
    private LocalSwarmRecords book;
    private MachineKvRetentionPolicy rules;
    private PrefixStore shelf;
    private List<LayerRange> loaded = List.of(FRONT);

    /** The size of one turn's file. */
    private long size;

    @BeforeEach
    void open() throws IOException {
        RandomModel.write(Recipe.of("llama-tiny"), FileType.Q8_0, false, 1, directory.resolve("m.gguf"), _ -> {});
        model = ModelFile.open(directory.resolve("m.gguf"));
        kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1)).kernels();
        stage = Architectures.open(model, FRONT, new StageSettings(kernels, TURN, CacheType.F16));
        memory = stage.openSequence();
        Batch batch = Batch.ofTokens(memory, 0, new int[TURN], Batch.Wanted.NONE);
        stage.run(batch, MemorySegment.ofArray(new float[TURN * stage.outputWidth()]));
        size = PrefixWriter.sizeBytes(header(prompt(0, 1), FRONT));
        models = ModelFileStore.open(directory.resolve("node"), BlockHasher.plain());
        book = new SwarmStore(directory)
                .found(new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0), "desk");
        start(null);
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable each : List.of(models, memory, stage, kernels, model)) {
            each.close();
        }
    }

    private void start(Long quota) throws IOException {
        var files = new ModelFiles(
                new FileEntry(Hash256.ZERO, KIND.model(), "m.gguf", 1),
                null,
                new ModelFiles.Facts("llama", "", 2, 1, 8 * TURN, "", List.of()),
                List.of(),
                List.of());
        book.models().put(ModelEntry.of("m", 1, "m", ModelPreset.NONE, files));
        rules = new MachineKvRetentionPolicy(
                book,
                models.caches(),
                () -> loaded.stream()
                        .map(layers -> new StageMessage.LoadedShard(
                                0, layers, KIND.model(), Hash256.ZERO, directory, 0, "", List.of()))
                        .toList(),
                _ -> 0);
        shelf = new PrefixStore(
                directory.resolve("made"),
                folder(),
                new Profile.Prefix(quota, 3600, 16, null),
                rules,
                Assertions::fail);
        models.caches().use(shelf.kept);
        shelf.kept.sweep();
    }

    private Path folder() {
        return models.root().resolve("kept");
    }

    private static PageHashes prompt(int conversation, int turns) {
        return PageHashes.of(new Random(conversation).ints(turns * TURN).toArray(), turns * TURN);
    }

    private PrefixHeader header(PageHashes prompt, LayerRange layers) {
        return PrefixStates.describe(KIND, layers, prompt.from(prompt.positions() - TURN), List.of(), memory);
    }

    private void fill(PrefixWriter writer) throws IOException {
        PrefixStates.save(SharedStage.alone(stage), memory, writer);
    }

    private Path keep(PageHashes prompt, LayerRange layers, String scope, boolean isMirror) throws IOException {
        return shelf.keep(header(prompt, layers), prompt, shelf.owner(scope), isMirror, this::fill);
    }

    private void talk(int conversation, int turns) throws IOException {
        for (int turn = 1; turn <= turns; turn++) {
            keep(prompt(conversation, turn), FRONT, "", false);
        }
    }

    private int turns(int conversation) throws IOException {
        return shelf.continuation(KIND, prompt(conversation, 16), FRONT) / TURN;
    }

    private Set<Path> swept() throws IOException {
        shelf.kept.sweep();
        return shelf.entries().stream().map(PrefixStore.Entry::path).collect(Collectors.toSet());
    }

    private String addAnn() throws IOException {
        return new PeopleKeys(book.people())
                .add("Ann", PeopleKeys.Rights.UNCHANGED, "", true)
                .person()
                .user();
    }

    private void removeAnn() throws IOException {
        new PeopleKeys(book.people()).remove("Ann", "");
    }

    @Test
    void theDefaultQuotaHoldsAFullContextAndATenthOfTheDisk() throws IOException {
        models.quota().limit(25 * size);
        talk(1, 8);
        talk(2, 2);
        assertEquals(8, turns(1));
        talk(3, 3);
        assertEquals(List.of(5, 2, 3), List.of(turns(1), turns(2), turns(3)), "the oldest chain shrinks from its end");
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void aLongChainHidesNoOtherLayers() throws IOException {
        keep(prompt(1, 1), BACK, "", true);
        talk(1, PrefixMessage.MAX_COVERAGES + 1);
        assertEquals(TURN, PrefixChoice.longest(shelf.sources(KIND, prompt(1, 600)), new LayerRange(0, 1), 600 * TURN));
    }

    @Test
    void cachesCountInTheDiskLimitAndItsReserve() throws IOException {
        long free = directory.toFile().getUsableSpace();
        assertTrue(models.caches().limitBytes() < free - StoreFileMover.reserveBytes(directory) / 2);
        models.quota().limit(3 * size);
        assertTrue(
                assertThrows(IOException.class, () -> talk(1, 4)).getMessage().endsWith("shoal config set disk"));
        assertEquals(3, turns(1));
        models.quota().limit(2 * size);
        assertEquals(2, turns(1));
    }

    @Test
    void cachesGiveWayToFetchedAndPulledModels() throws IOException {
        models.quota().limit(4 * size);
        talk(1, 4);
        assertEquals(4 * size, models.quota().roomIn(directory, 0));
        Metainfo fetched = metainfo("other.bin");
        models.hold(fetched.piecesRoot(), "test");
        models.begin(fetched);
        assertEquals(3, turns(1));
        models.caches().setAside(this, directory, 2 * size);
        assertEquals(1, turns(1));
        assertThrows(IOException.class, () -> talk(1, 2));
        models.caches().countOutside(size);
        models.caches().release(this);
        assertThrows(IOException.class, () -> talk(1, 3));
        assertEquals(2, turns(1));
    }

    private Metainfo metainfo(String name) throws IOException {
        return new FileHasher(BlockHasher.plain()).hash(Files.write(directory.resolve(name), new byte[(int) size]));
    }

    @Test
    void aMirrorThatWouldEvictItsFirstCopyIsDeclinedBeforeItIsWritten() throws IOException {
        start(2 * size);
        talk(1, 1);
        talk(2, 1);
        assertThrows(
                IOException.class,
                () -> shelf.keep(
                        header(prompt(1, 1), BACK), prompt(1, 1), shelf.owner(""), true, _ -> Assertions.fail()));
        keep(prompt(2, 1), BACK, "", true);
        assertEquals(List.of(0, 1), List.of(turns(1), turns(2)));
    }

    @Test
    void aMirrorThatAStageContinuesBecomesAFirstCopy() throws IOException {
        assertThrows(IOException.class, () -> keep(prompt(1, 2), FRONT, "", true), "it continues nothing");
        keep(prompt(1, 1), FRONT, "", true);
        assertTrue(shelf.entries().getFirst().label().isMirror());
        keep(prompt(1, 2), FRONT, "", false);
        keep(prompt(1, 2), FRONT, "", true);
        assertEquals(
                List.of(false, false),
                shelf.entries().stream().map(entry -> entry.label().isMirror()).toList());
    }

    @Test
    void aCacheGoesWithItsPersonItsAgeAndItsModelButAMadePrefixStays() throws IOException {
        keep(prompt(1, 1), FRONT, addAnn(), false);
        Path old = keep(prompt(2, 1), FRONT, "", false);
        Path fresh = keep(prompt(3, 1), FRONT, "", false);
        Path made = shelf.make(header(prompt(4, 1), FRONT), this::fill);
        Files.setLastModifiedTime(made, FileTime.fromMillis(0));
        removeAnn();
        assertEquals(Set.of(old, fresh, made), swept());
        Files.setLastModifiedTime(old, FileTime.from(Instant.now().minusSeconds(3601)));
        assertEquals(Set.of(fresh, made), swept());
        book.models().put(ModelEntry.tombstone("m", 2, ModelEntry.State.REMOVED));
        rules.readModels();
        assertEquals(Set.of(made), swept());
    }

    @Test
    void anEarlierVersionsFileServesUntilAnybodyIsRemovedUnlessItsOwnerHasGoneOn() throws IOException {
        addAnn();
        for (int conversation : List.of(1, 2)) {
            Files.move(keep(prompt(conversation, 1), FRONT, "", false), folder().resolve(conversation + ".0-0.kept"));
        }
        start(null);
        assertEquals(1, turns(1));
        keep(prompt(2, 2), FRONT, "", false);
        removeAnn();
        swept();
        assertEquals(List.of(0, 2), List.of(turns(1), turns(2)));
    }

    @Test
    void noWriteOrLoanThatIsUnderWayOutlivesItsPerson() throws IOException {
        String ann = addAnn();
        keep(prompt(1, 1), FRONT, ann, false);
        PrefixStore.Cut loan = shelf.cut(KIND, prompt(1, 1), FRONT, 0, shelf.owner(ann));
        assertThrows(
                IOException.class,
                () -> shelf.keep(header(prompt(2, 1), FRONT), prompt(2, 1), shelf.owner(ann), true, writer -> {
                    fill(writer);
                    removeAnn();
                }));
        swept();
        assertTrue(loan.room().revoked.isDone());
        assertEquals(List.of(loan.path().toFile()), List.of(folder().toFile().listFiles()));
    }

    @Test
    @DisabledOnOs(OS.WINDOWS)
    void aLoanArrivesInAFolderThatNoOtherAccountCanEnter() throws IOException {
        Files.setPosixFilePermissions(Files.createDirectories(folder()), PosixFilePermissions.fromString("rwxr-xr-x"));
        Metainfo loan = metainfo("a" + StoredFile.LOAN);
        assertEquals(folder(), models.begin(loan).path().getParent());
        assertEquals("rwx------", PosixFilePermissions.toString(Files.getPosixFilePermissions(folder())));
        for (int piece = 0; piece < loan.pieces().count(); piece++) {
            models.pieces()
                    .write(
                            loan.piecesRoot(),
                            piece,
                            ByteBuffer.allocate(loan.pieces().sizeOf(piece)));
        }
        assertEquals(folder(), models.settle(loan.piecesRoot()).path().getParent());
        models.remove(loan.piecesRoot());
        assertEquals(List.of(), List.of(folder().toFile().list()));
    }

    @Test
    void aMachineThatNeverStandsByKeepsOnlyTheLayersThatItIsGiven() throws IOException {
        Path laptop = directory.resolve("laptop");
        Identity owner = LocalSwarmRecords.machineKey(directory);
        var member = new Member(
                1, LocalSwarmRecords.machineKey(laptop).nodeId(), "laptop", Right.COMPUTE, false, false, List.of());
        var roster = new SwarmRecords(book.roster().with(member).sign(owner), List.of());
        book = new SwarmStore(laptop)
                .admitted(
                        book.machine(),
                        new MembershipFrame.Admitted(
                                new Membership(1, member.id(), Right.COMPUTE)
                                        .sign(owner)
                                        .toBytes(),
                                new MembershipFrame.RosterNews(
                                        roster.toBytes(), Instant.now().getEpochSecond())));
        start(null);
        assertFalse(shelf.admits(KIND.model(), BACK));
        assertThrows(IOException.class, () -> keep(prompt(1, 1), BACK, "", true));
        keep(prompt(1, 1), FRONT, "", true);
        var left = new ArrayList<Integer>();
        for (List<LayerRange> given : List.<List<LayerRange>>of(List.of(), List.of(), List.of(BACK), List.of(BACK))) {
            loaded = given;
            rules.noteLayers();
            left.add(swept().size());
        }
        assertEquals(List.of(1, 1, 1, 0), left, "an unload keeps the file, and other layers end it at the second look");
    }
}
