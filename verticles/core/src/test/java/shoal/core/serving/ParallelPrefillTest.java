package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ErrorCode;
import shoal.core.placement.PipelineRoute;

/** Node a answers with all 8 layers, and b has them too. A token takes 8 ms, and has 8 kB of KV cache. */
class ParallelPrefillTest extends ScriptedNodes {
    private static final LayerRange ALL = new LayerRange(0, 7);

    private KvMover.CopyPages answered;
    private double linkRate = 100e6;

    @Override
    public LayerHolders holders(Pipeline answering) {
        return new LayerHolders(
                Stream.of(id(0), id(1))
                        .map(node -> new LayerHolders.Holder(contact(node), ALL, 1))
                        .toList(),
                1000,
                0,
                Set.of());
    }

    /** Returns the reply to the first chunk. */
    private String begin(int tokens) {
        tokenMicros = 1000;
        feed(new EngineInput.Move(pipeline(new PipelineRoute(epoch, List.of(ALL), List.of(id(0)))), true));
        join();
        feed(new EngineInput.Spares(List.of(contact(id(1)))));
        submit(1, tokens, 1);
        restored(0);
        return back();
    }

    private String copied(String failure) {
        answered = last(KvMover.CopyPages.class);
        return feed(mover(NUMBER).copied(new KvMover.PagesCopied(answered, Map.of(id(1), linkRate), failure)));
    }

    /** The nodes do all that they are asked, copies first. Returns the replies up to the one with this text. */
    private String workUntil(String text) {
        var replies = new ArrayList<String>();
        do {
            replies.add(last(KvMover.CopyPages.class) != answered ? copied("") : back());
        } while (!replies.getLast().contains(text));
        replies.removeIf(String::isEmpty);
        return Brief.lines(replies);
    }

    private void prefillTogether(int tokens) {
        begin(tokens);
        join();
        workUntil("together");
    }

    private Epoch sections() {
        return last(EngineEffect.Join.class).pipeline().epoch();
    }

    @Test
    void sectionsGetThePagesSoFarPrefillOnAndLeaveTheLastPageToTheStages() {
        assertEquals("join epoch 1: 0-3@b, 4-7@a; read 32-64", begin(400));
        assertFalse(engine.hasRunOn(id(1)));
        assertEquals("seed 0-16", join());
        assertTrue(engine.hasRunOn(id(1)));
        assertEquals("""
seed 0-64
seed 16-64
a prompt is read together from token 64, in epoch 1: 0-3@b, 4-7@a; read 64-96; read 96-128; read 128-160
read 160-192; collect 64-96
read 192-224; collect 96-128
read 224-288; collect 128-160
read 288-352; collect 160-192
read 352-384; collect 192-224
collect 224-288
collect 288-352
collect 352-384
release [101]; read 384-400
keep as cpu at [b]; 1 Token; 1 Finished LENGTH""", workUntil("Finished"));
        assertEquals(600, secondsLeft(), 1);
        assertEquals("close b; close a", after(600));
    }

    @Test
    void aStateIsCollectedOnlyWhereTheSectionsKeepASnapshot() {
        snapshotPages = 1;
        begin(3000);
        join();
        assertEquals(
                """
seed 0-64 [64]
seed 16-64 [64]
collect 64-1488 [32, 64, 1488]
collect 1488-2048 [1488, 2048]
collect 2048-2624 [1488, 2048, 2624]
collect 2624-2896 [1488, 2624, 2896]
collect 2896-2976 [1488, 2624, 2896, 2976]""",
                Pattern.compile("(seed|collect)[^;\n]*")
                        .matcher(workUntil("Finished"))
                        .results()
                        .map(MatchResult::group)
                        .collect(Collectors.joining("\n")));
    }

    @Test
    void theNextTurnSeedsOnlyWhatTheSpareLacks() {
        prefillTogether(400);
        workUntil("Finished");
        submit(11, 1000, 1);
        restored(0);
        assertEquals("""
seed 0-432
seed 384-432
a prompt is read together from token 432, in epoch 1: 0-3@b, 4-7@a; read 432-496; read 496-560; read 560-624""", workUntil("together"));
    }

    @Test
    void theStagesPrefillAloneWhereTheyLackRoomForTheirOwnSection() {
        pages = 80;
        prefillTogether(1000);
        workUntil("Finished");
        assertEquals(2 * (80 * 16 - 1000), answered.to());
    }

    @Test
    void aSlowLinkIsMeasuredThreeTimesAndThenNamed() {
        linkRate = 100e3;
        begin(3000);
        join();
        assertEquals("", engine.prompts().getFirst().hindrance());
        assertEquals("""
seed 16-48; read 64-96
seed 48-80; read 96-128
read 128-192""", workUntil("read 128"));
        assertEquals(
                "the link between the machines", engine.prompts().getFirst().hindrance());
        assertFalse(workUntil("Finished").contains("together"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"unreachable", "unsent", "failed", "copy", "gone", "disconnected"})
    void afterAFailureTheStagesReadAloneForAMinute(String kind) {
        prefillTogether(20_000);
        back();
        underWay.clear();
        String reply = switch (kind) {
            case "unreachable" -> feed(new EngineInput.Unreachable(~NUMBER, sections(), "no"));
            case "unsent" -> feed(new EngineInput.Unsent(~NUMBER, last(BatchFrame.TokenBatch.class), "no"));
            case "failed" ->
                feed(new EngineInput.Heard(
                        id(1),
                        new BatchFrame.StageFailed(~NUMBER, sections(), 1, List.of(), ErrorCode.INTERNAL, "no")));
            case "copy" -> copied("no");
            case "gone" -> feed(new EngineInput.Went(id(1)));
            default -> feed(new EngineInput.Disconnected(id(1), "no"));
        };
        assertTrue(reply.contains("close b; close a; read 64-"), reply);
        long failedNanos = nowNanos;
        backUntil("join");
        assertEquals(63, (nowNanos - failedNanos) / 1e9, 3);
    }

    @Test
    void lateSectionsAreLeftBehindAndThenGivenUp() {
        prefillTogether(20_000);
        underWay.clear();
        assertEquals(1 + 3 * 2 * 32 * 0.004, secondsLeft(), 0.01);
        assertEquals("read 64-128", after(2));
        assertEquals(
                "the stages read prompts without their spares for now: a node has not answered; close b; close a; keep as cpu at [b]",
                backUntil("close").replaceFirst("read .*?; ", ""));
    }

    @Test
    void aSpareWithOtherKernelsIsLeftOut() {
        begin(20_000);
        order = "gpu";
        assertTrue(join().startsWith("close b; close a"));
        Epoch tried = sections();
        backUntil("Finished");
        assertEquals(tried, sections());
    }

    static List<EngineInput> ends() {
        return List.of(
                new EngineInput.Suspend("gone"),
                new EngineInput.PurgePrefixes(),
                new EngineInput.Close(ErrorCode.NOT_READY, "it steps down"));
    }

    @ParameterizedTest
    @MethodSource("ends")
    void sectionsEndWithTheStagesPages(EngineInput end) {
        prefillTogether(1000);
        assertTrue(feed(end).contains("close b"));
    }
}
