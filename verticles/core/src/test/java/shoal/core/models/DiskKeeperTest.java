package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;

/** What the cluster simulation does not draw: the files of {@code up}, loaded layers, and chores that fail. */
class DiskKeeperTest {
    private static final Hash256 ROOT = Hash256.sha256(new byte[1]);
    private static final ModelFiles FILES = new ModelFiles(
            new FileEntry(ROOT, ROOT, "a.gguf", 1),
            null,
            new ModelFiles.Facts("llama", "", 1, 1, 1, "", List.of()),
            List.of(),
            List.of());
    private static final ModelList UNHASHED = ModelList.EMPTY.naming(Map.of("a.gguf", ModelPreset.NONE), 1);
    private static final ModelList NAMED =
            new ModelList(List.of(UNHASHED.entries().getFirst().withFiles(FILES)));
    private static final long LATER_NANOS = Duration.ofMinutes(1).toNanos();

    private final DiskKeeper keeper = new DiskKeeper(0);

    private record File(Hash256 root, String name) implements DiskKeeper.Claim {}

    /** Returns the kinds of the turn's chores. */
    private String turn(ModelList list, boolean isOwner, Set<Hash256> loaded, boolean succeeds) {
        assertEquals(List.of(new DiskKeeper.Effect.Look()), keeper.handle(new DiskKeeper.Input.Hurry(), LATER_NANOS));
        var looked = new DiskKeeper.Input.Looked(
                list, Set.of("a.gguf"), isOwner, List.of(new File(ROOT, "a.gguf")), Set.of(), Set.of(), loaded);
        List<DiskKeeper.Chore> chores =
                ((DiskKeeper.Effect.Work) keeper.handle(looked, LATER_NANOS).getFirst()).chores();
        keeper.handle(new DiskKeeper.Input.Worked(succeeds ? Set.of() : Set.copyOf(chores)), LATER_NANOS);
        return chores.stream().map(chore -> chore.getClass().getSimpleName()).collect(Collectors.joining(" "));
    }

    @Test
    void theOwnerDescribesItsFileOnceAndNeverDeletesIt() {
        assertEquals("Note Describe Save", turn(NAMED, true, Set.of(), false));
        assertNotEquals(Long.MAX_VALUE, keeper.deadlineNanos());
        assertEquals("Note Describe Save", turn(NAMED, true, Set.of(), true));
        assertEquals("Note Save", turn(NAMED, true, Set.of(), true));
        assertEquals(Long.MAX_VALUE, keeper.deadlineNanos());
        assertEquals("Forget Save", turn(NAMED.naming(Map.of(), 2), true, Set.of(), true));
    }

    @Test
    void aMemberFreesADroppedModelOnceItIsNeitherLoadedNorFetched() {
        assertEquals("Restore Note Bring Save", turn(NAMED, false, Set.of(), true));
        ModelList dropped = NAMED.naming(Map.of(), 2);
        assertEquals("Release Save", turn(dropped, false, Set.of(ROOT), true));
        assertEquals("StopFetching Save", turn(dropped, false, Set.of(), true));
        keeper.handle(new DiskKeeper.Input.Brought(FILES, false), LATER_NANOS);
        assertEquals("StopFetching Free Save", turn(dropped, false, Set.of(), true));
    }

    @Test
    void aMemberKeepsAFileWhileTheOwnerHashesItAnew() {
        assertEquals("Save", turn(NAMED.withoutFilesOf(Set.of("a.gguf")), false, Set.of(), true));
    }
}
