package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.ErrorCode;
import shoal.core.audit.Receipt;
import shoal.core.audit.SignedClaim;

class AuditTrailTest extends ScriptedNodes {
    private String begin() {
        return feed(
                new EngineInput.AuditBegun(last(EngineEffect.BeginAudit.class).session()));
    }

    private String checked(CheckOutcome outcome) {
        return feed(new EngineInput.Checked(last(EngineEffect.Check.class), outcome));
    }

    private String pass() {
        List<SignedClaim> unsigned = Collections.singletonList(null);
        return checked(new CheckOutcome.Passed(
                unsigned, unsigned, last(EngineEffect.Check.class).tokens().size() - 1, nextToken));
    }

    private void reachFirstCheck() {
        place(0);
        assertEquals("audit", submit(1, 20, 99, RequestFeature.RECEIPT));
        begin();
        backUntil("check");
    }

    @Test
    void aReceiptNamesEachPipelineWithItsTokensAndTheEndToken() {
        reachFirstCheck();
        pass();
        place(1);
        back();
        nextToken = END;
        assertEquals("check 20-25", back());
        pass();
        Receipt receipt = last(RequestEvent.Finished.class).receipt();
        assertEquals(
                "[Leg(20, 23, [Share(a, 0-0, null, null)]), Leg(24, 25, [Share(b, 0-0, null, null)])]",
                Brief.of(receipt.legs()));
        assertEquals(END, receipt.endToken());
    }

    @Test
    void aSpoiledAnswerIsRedoneFromWhatWasConfirmedAndItsNodesAreDoubted() {
        reachFirstCheck();
        pass();
        backUntil("check");
        assertEquals(
                "an answer is redone: they differ; audit again; EndAudit(1); Doubt([a], they differ)",
                checked(new CheckOutcome.Spoiled("they differ", List.of(id(0)))));
        begin();
        assertEquals("release [1]; 1 Started; read 0-24", backUntil("read"));
        feed(new EngineInput.Enough(1, 7));
        assertEquals("read 26-27; check 24-27", backUntil("check"));
    }

    @Test
    void nobodyIsDoubtedAfterAFailover() {
        reachFirstCheck();
        place(1);
        assertFalse(
                checked(new CheckOutcome.Spoiled("they differ", List.of(id(0)))).contains("Doubt"));
    }

    @Test
    void nodesAreDoubtedOnceUnclearChecksHaveCausedARedo() {
        reachFirstCheck();
        String reply = "";
        for (int checks = 0; checks < 9 && !reply.contains("audit again"); checks++) {
            assertFalse(reply.contains("Doubt"));
            reply = checked(new CheckOutcome.Unclear("one is silent", List.of(id(0))));
            if (reply.isEmpty()) {
                backUntil("check");
            }
        }
        assertEquals("audit again; EndAudit(1); Doubt([a], one is silent)", reply);
    }

    @Test
    void otherKernelsBeginAnAuditOfTheirOwn() {
        reachFirstCheck();
        order = "gpu";
        assertTrue(place(1).contains("audit again"));
    }

    @Test
    void aResumedAnswerIsComputedAgainForItsReceiptButNotToldAgain() {
        place(0);
        resume(1, 3, 3, 2, RequestFeature.RECEIPT);
        assertEquals("1 Queued; 1 Started; read 0-3; 1 Accepted", begin());
        assertEquals("read 3-4", back());
        assertEquals("read 4-5", back());
        assertEquals("release [1]; 1 Token; check 3-6", back());
    }

    @Test
    void otherKernelsCannotSignAResumedAnswer() {
        order = "gpu";
        place(0);
        assertEquals(
                "1 Failed(LOST, the machines that took over compute other bits, so they cannot sign this answer. Ask again.)",
                resume(1, 3, 3, 2, RequestFeature.RECEIPT));
    }

    @Test
    void aStreamRunsTwoCheckpointsAheadOfItsAuditAndHearsOfItsCacheHitFirst() {
        reachFirstCheck();
        feed(new EngineInput.Abort(1, ErrorCode.CANCELLED, "its client has gone"));
        submit(11, 20, 12, RequestFeature.RECEIPT);
        begin();
        assertEquals("read 20-21; 11 PromptPrefilled(16, []); 11 Token", backUntil("Token"));
        backUntil("read 30-31");
        assertEquals(7, last(RequestEvent.Token.class).index());
    }

    @Test
    void anEmptyAnswerStillHearsOfItsCacheHit() {
        reachFirstCheck();
        feed(new EngineInput.Abort(1, ErrorCode.CANCELLED, "its client has gone"));
        nextToken = END;
        submit(11, 20, 12, RequestFeature.RECEIPT);
        begin();
        backUntil("check");
        assertTrue(pass().contains("PromptPrefilled(16"));
    }
}
