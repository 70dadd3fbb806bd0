package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash256;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.models.MemberDisk.State;
import shoal.core.swarm.Bitfield;

class CopyPlanTest {
    private static final long SIZE = 400;
    private static final long NOW = 10 * CopyPlan.REPLACE_AFTER.toMillis();
    private static final ModelEntry MODEL =
            Disks.model("model", 1, SIZE, Disks.member(0, Right.COORDINATE).id(), false);
    private static final Hash256 ROOT = MODEL.files().root();

    /**
     * @param told its pieces, and any of: off (for almost a day), gone (for a day), full (no room), mirror, deleting, computes (and may
     *     not stand by)
     */
    private static MemberDisk disk(int number, String told) {
        var report = new DiskReport(
                told.contains("full") ? 2 * SIZE - 1 : 2 * SIZE,
                0,
                List.of(Disks.held(ROOT, Bitfield.ofPicture(told.substring(0, Disks.PIECES)))),
                List.of());
        var intent = new DiskIntent(
                told.contains("mirror") ? Set.of(ROOT) : Set.of(), told.contains("deleting") ? Set.of(ROOT) : Set.of());
        return new MemberDisk(
                Disks.member(number, told.contains("computes") ? Right.COMPUTE : Right.COORDINATE),
                told.contains("off") || told.contains("gone") ? State.OFF : State.ON,
                NOW - CopyPlan.REPLACE_AFTER.toMillis() + (told.contains("gone") ? 0 : 1),
                report,
                intent);
    }

    private static CopyPlan plan(List<String> told, boolean canFetchAgain) {
        List<MemberDisk> disks = IntStream.range(0, told.size())
                .mapToObj(number -> disk(number, told.get(number).strip()))
                .toList();
        return new CopyPlan(new ModelList(List.of(MODEL)), Set.of(), disks, _ -> canFetchAgain, NOW);
    }

    private static CopyPlan plan(String told) {
        return plan(List.of(told.split(";")), false);
    }

    private static String mirrors(CopyPlan plan) {
        return plan.mirrorsOf(ROOT).stream().map(disk -> disk.member().name()).collect(Collectors.joining(" "));
    }

    @Test
    void theLastLivingWeightsCountThoughTheirProjectorIsOnAMachineThatIsOff() {
        ModelFiles weights = MODEL.files();
        var projector = new FileEntry(Disks.hash("eye"), Disks.hash("eye"), "mmproj.gguf", SIZE);
        var seeing = new ModelFiles(weights.weights(), projector, weights.facts(), List.of(), weights.shares());
        Bitfield all = Bitfield.all(Disks.PIECES);
        var both = new DiskReport(
                0, 0, List.of(Disks.held(ROOT, all), Disks.held(projector.piecesRoot(), all)), List.of());
        List<MemberDisk> disks = List.of(
                new MemberDisk(Disks.member(0, Right.COORDINATE), State.OFF, NOW, both, DiskIntent.NONE),
                disk(1, "####"),
                disk(2, "...."));
        var list = new ModelList(List.of(MODEL.withFiles(seeing)));

        assertEquals(
                List.of(disks.get(0).member(), disks.get(1).member()),
                new CopyPlan(list, Set.of(), disks, _ -> false, NOW).lostWith(seeing));
    }

    @ParameterizedTest
    @CsvSource({
        "####; ....; ...., m1",
        "####; .... full; ...., m2",
        "####; .... computes; .... full, ''",
        "####; .... off; ...., m2",
        "####; #### off mirror; ...., m1",
        "####; #### gone mirror; ...., m2",
        "####; #### mirror; #### mirror, m1",
        "####; ....; ##.. mirror full, m2",
        "....; #### mirror; ...., m1 m2",
        "#### gone; #### mirror; ...., m1 m2",
        "#### off; #### mirror; ...., m1",
        "....; ##.. mirror; ...., ''"
    })
    void theMirrorsFollowFromTheDisks(String told, String mirrors) {
        assertEquals(mirrors, mirrors(plan(told)));
    }

    @Test
    void theWebStandsInForALostSource() {
        assertEquals("m1", mirrors(plan(List.of("....", "#### mirror", "...."), true)));
    }

    @ParameterizedTest
    @CsvSource({"6, m4 m1, m3 m1", "9, m8 m1, m7 m1", "17, m16 m1, m15 m1", "33, m32 m1, m31 m1"})
    void theSecondMirrorIsInTheSecondHalfAlsoIfTheNewestMachinesAreFull(int count, String usual, String otherwise) {
        var told = new ArrayList<>(List.of("####"));
        IntStream.range(1, count).forEach(_ -> told.add("...."));
        assertEquals(usual, mirrors(plan(told, false)));
        IntStream.range(Integer.highestOneBit(count - 1), count).forEach(number -> told.set(number, ".... full"));
        assertEquals(otherwise, mirrors(plan(told, false)));
    }

    @ParameterizedTest
    @CsvSource({
        "####; ####, ''",
        "####; #### off, m0",
        "####; #### deleting, m0",
        "#### deleting; #### off; ...., m0",
        "####; ##..; ..##, ''",
        "####; ##..; ..## off, m0",
        "##..; ..##; #### off, m0 m1",
        "....; #### off; #### off, m1 m2",
        "##..; ..## off; #... off, m0 m1",
        "##..; ...#, ''"
    })
    void onlyLivingCopiesSaveAMachine(String told, String lostWith) {
        assertEquals(
                lostWith,
                plan(told).lostWith(MODEL.files()).stream().map(Member::name).collect(Collectors.joining(" ")));
    }

    @ParameterizedTest
    @CsvSource({
        "####; ####, false, true",
        "####; #### off, false, false",
        "####; #### deleting, false, false",
        "####; ##..; ..##, false, true",
        "##..; ###., false, true",
        "##..; .###; #### off, false, false",
        "####; ...., true, true"
    })
    void aFileGoesOnlyIfEachOfItsPiecesIsElsewhere(String told, boolean canFetchAgain, boolean goes) {
        CopyPlan plan = plan(List.of(told.split(";")), canFetchAgain);
        assertEquals(
                goes, plan.lostByDeleting(plan.disks().getFirst().id(), ROOT).isEmpty());
    }

    @Test
    void eachMessageIsReadBackAndSoIsAStoredReportAlone() {
        MemberDisk disk = disk(1, "##.. mirror deleting off");
        var told = new DiskMessage(disk.report(), disk.intent(), null);
        for (DiskMessage message : List.of(
                told,
                told.with(new DiskMessage.Reminder()),
                told.with(new DiskMessage.AskSurvey(7, true)),
                told.with(new DiskMessage.SharedSurvey(8, Map.of(disk.id(), DiskMessage.Row.of(disk)))))) {
            assertEquals(message, DiskMessage.parse(message.toBytes()));
            assertEquals(disk.report(), DiskReport.parse(message.toBytes()));
        }
        assertEquals(
                new DiskMessage(disk.report(), DiskIntent.NONE, null),
                DiskMessage.parseStored(disk.report().toBytes()));
    }
}
