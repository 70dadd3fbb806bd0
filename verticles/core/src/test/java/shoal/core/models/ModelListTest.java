package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.core.swarm.Bitfield;

final class ModelListTest {
    private static final ModelPreset SECRET =
            new ModelPreset(List.of(), "Whisper.", List.of(), Map.of(), List.of(), "");
    private static final Map<String, ModelPreset> NAMED = Map.of("a.gguf", ModelPreset.NONE);

    private static ModelFiles files(int number) {
        Hash256 hash = Hash256.sha256(new byte[number]);
        var file = new FileEntry(hash, hash, "m.gguf", number);
        return new ModelFiles(
                file,
                number % 2 == 0 ? null : file,
                new ModelFiles.Facts("llama", "Q8_0", 8, 64, 512, "{{ x }}", List.of("completion")),
                List.of(new ModelFiles.Origin(URI.create("https://hub.example/m%20n.gguf"), number, hash.toHex())),
                List.of(new ModelFiles.Share(new NodeId(hash), new LayerRange(0, 7))));
    }

    private static ModelList with(ModelList list, ModelEntry entry) {
        return list.merge(new ModelList(List.of(entry)));
    }

    @Test
    void machinesAgreeWhateverTheOrderAndTheirClocks() {
        for (long seed = 0; seed < 100; seed++) {
            var random = new Random(seed);
            var machines = new ArrayList<>(Collections.nCopies(4, ModelList.EMPTY));
            var sent = new ArrayList<>(machines);
            for (int step = 0; step < 30; step++) {
                int machine = random.nextInt(machines.size());
                ModelList list = machines.get(machine).merge(sent.get(random.nextInt(sent.size())));
                String name = List.of("a", "A:latest", "b").get(random.nextInt(3));
                long stamp = list.stampFor(name, random.nextInt(8));
                ModelEntry change = random.nextBoolean()
                        ? ModelEntry.tombstone(name, stamp, ModelEntry.State.REMOVED)
                        : ModelEntry.of(name, stamp, name, SECRET, files(step));
                list = with(list, change);
                assertEquals(change, list.find(name).orElseThrow(), "seed " + seed);
                machines.set(machine, list);
                sent.add(ModelList.parse((random.nextBoolean() ? list : list.withoutTexts()).toBytes()));
            }
            sent.addAll(machines);
            machines.replaceAll(own -> {
                Collections.shuffle(sent, random);
                return sent.stream().reduce(own, ModelList::merge);
            });
            assertEquals(1, Set.copyOf(machines).size(), "seed " + seed);
            assertTrue(machines.getFirst().entries().stream().noneMatch(ModelEntry::withheld), "seed " + seed);
        }
    }

    @Test
    void aRemovalOutlastsABareUpAndEndsWhenTheModelIsNamedAgain() {
        ModelList named = ModelList.EMPTY.naming(NAMED, 10);
        ModelList removed = with(named, ModelEntry.tombstone("a.gguf", 11, ModelEntry.State.REMOVED));
        ModelList owners = with(
                named.resuming(Map.of("a.gguf", SECRET)),
                named.entries().getFirst().withFiles(files(1)));
        assertFalse(owners.merge(removed).stillHas("a.gguf", ModelPreset.NONE));
        assertTrue(removed.naming(NAMED, 5).stillHas("a.gguf", ModelPreset.NONE));
    }

    @Test
    void upDropsOnlyWhatItHasBrought() {
        assertEquals(
                List.of(), ModelList.EMPTY.naming(NAMED, 1).naming(Map.of(), 2).listed());
        ModelList pulled = with(ModelList.EMPTY, ModelEntry.of("a.gguf", 1, "", ModelPreset.NONE, files(1)));
        assertEquals(1, pulled.naming(NAMED, 2).naming(Map.of(), 3).listed().size());
    }

    @Test
    void damagedBytesAreReadOrRefused() {
        var report = new DiskReport(
                1,
                2,
                List.of(new DiskReport.Held(files(1).root(), Bitfield.all(9), 3, 4, 5, 6, "full")),
                List.of(new DiskReport.Pull("a", 1, "pulling", 2, 3, true)),
                List.of(new DiskReport.Wait(files(1).root(), "waiting")));
        assertEquals(report, DiskReport.parse(report.toBytes()));
        assertEquals(DiskReport.NONE, DiskMessage.parseStored(new byte[4]).report(), "Shoal 0.3 has stored no waits");
        damage(report.toBytes(), DiskReport::parse);
        damage(
                with(ModelList.EMPTY, ModelEntry.of("a", 1, "b", SECRET, files(1)))
                        .toBytes(),
                ModelList::parse);
    }

    private static void damage(byte[] sound, Consumer<byte[]> parser) {
        for (int at = 0; at < sound.length; at++) {
            for (int value : new int[] {0, 2, '/', 0x7f, 0xbf, 0xff}) {
                byte[] bytes = sound.clone();
                bytes[at] = (byte) value;
                try {
                    parser.accept(bytes);
                } catch (MalformedException refused) {
                    assertNotNull(refused.getMessage());
                }
            }
        }
    }

    @Test
    void everyFieldOfAnEntrySurvivesTheWire() {
        for (int number : new int[] {1, 2}) {
            ModelEntry entry = ModelEntry.of("a", 7, "b", SECRET, files(number));
            for (ModelEntry each : List.of(entry, entry.withoutSources(), entry.withoutTexts())) {
                assertEquals(
                        List.of(each),
                        ModelList.parse(new ModelList(List.of(each)).toBytes()).entries());
            }
        }
    }

    @Test
    void whatAMachineAddsToAnEntryWinsOverTheEntry() {
        ModelEntry entry = ModelEntry.of("a", 7, "b", ModelPreset.NONE, files(2));
        for (ModelEntry revised :
                List.of(entry.withFiles(files(1)), entry.withPreset(SECRET), entry.withoutSources())) {
            assertEquals(1, revised.revision());
            assertEquals(List.of(revised), new ModelList(List.of(revised, entry)).entries());
        }
        assertEquals(entry, entry.withPreset(entry.preset()));
    }

    @Test
    void theOwnersTextsWinOverAMembersLaterCopyWithoutThem() {
        ModelEntry whole = ModelEntry.of("a", 7, "b", SECRET, files(1));
        ModelEntry withheld = whole.withoutTexts().withoutSources();
        assertTrue(withheld.withheld() && !withheld.preset().changesAnswers());
        assertEquals(List.of(whole), new ModelList(List.of(withheld, whole)).entries());
    }

    @Test
    void aBareUpKeepsItsModelsListedWithTheirPresets() {
        ModelList list = ModelList.EMPTY.resuming(NAMED).resuming(Map.of("a.gguf", SECRET));
        assertEquals(
                List.of(SECRET), list.listed().stream().map(ModelEntry::preset).toList());
    }

    @Test
    void anEntryFromMoreThanACenturyAheadIsIgnored() {
        long most = 5 + Duration.ofDays(36_500).toMillis();
        for (long stamp : new long[] {most, most + 1}) {
            for (long revision : new long[] {most, most + 1}) {
                var entry = new ModelEntry(
                        "a", stamp, revision, ModelEntry.State.PULLED, "a", "", ModelPreset.NONE, false, null, false);
                assertEquals(
                        stamp == most && revision == most,
                        new ModelList(List.of(entry)).plausibleAt(5).find("a").isPresent());
            }
        }
    }

    @Test
    void aModelsFileIsNamedAfterIt() {
        assertTrue(ModelEntry.fileOf("hf.co/own/My Model:latest", 1).matches("My-Model-\\p{XDigit}{8}\\.gguf"));
        assertTrue(ModelEntry.fileOf("模型", 1).startsWith("model-"));
    }

    @Test
    void filesKnowTheirSizeKeepersAndWebSeed() {
        ModelFiles files = files(3);
        NodeId keeper = files.shares().getFirst().machine();
        assertEquals(6, files.size(), "the projector counts");
        assertEquals(List.of(keeper), files.keepers());
        assertEquals(List.of(new LayerRange(0, 7)), files.shareOf(keeper));
        assertEquals(List.of(), files(2).shareOf(keeper));
        assertEquals(files.origins().getFirst().address(), files.webSeed());
    }

    @Test
    void aPullIsOverOnceTheListHasItsStampOrALaterOne() {
        ModelList list = with(ModelList.EMPTY, ModelEntry.tombstone("a", 5, ModelEntry.State.REMOVED));
        assertTrue(new DiskReport.Pull("a", 5, "", 0, 0, false).isOver(list));
        assertFalse(new DiskReport.Pull("a", 6, "", 0, 0, false).isOver(list));
        assertFalse(new DiskReport.Pull("b", 1, "", 0, 0, false).isOver(list));
    }

    @Test
    void disksCoverAFileOnlyWithAllItsPieces() {
        Hash256 root = files(1).root();
        assertTrue(DiskReport.cover(List.of(disk(root, 2, 0), disk(root, 2, 1)), root));
        assertFalse(DiskReport.cover(List.of(disk(root, 2, 0), disk(root, 3, 1)), root), "they are cut differently");
        assertFalse(DiskReport.cover(List.of(disk(root, 2, 0), disk(files(2).root(), 2, 1)), root));
    }

    private static DiskReport disk(Hash256 root, int pieces, int held) {
        return new DiskReport(
                0, 0, List.of(new DiskReport.Held(root, Bitfield.none(pieces).with(held), 0, 0, 0, 0, "")), List.of());
    }

    @Test
    void anAdaptedModelHasItsOwnIdentityAndKeepsItsWeights() {
        var overlays = new Overlays(files(3).weights(), null);
        ModelEntry adapted = ModelEntry.of("tuned", 1, "base", ModelPreset.NONE, files(2).with(overlays));
        assertEquals(adapted, ModelEntry.parse(adapted.toBytes()));
        assertNotEquals(files(2).root(), adapted.files().identity());

        int known =
                ModelEntry.of("tuned", 1, "base", ModelPreset.NONE, files(2)).toBytes().length;
        ModelEntry relayed = ModelEntry.parse(Arrays.copyOf(adapted.toBytes(), known));
        assertTrue(relayed.withheld());
        assertEquals(files(2), relayed.files());
        assertEquals(
                List.of(adapted), with(with(ModelList.EMPTY, relayed), adapted).entries());
        assertEquals(
                List.of(adapted), with(with(ModelList.EMPTY, adapted), relayed).entries());
    }
}
