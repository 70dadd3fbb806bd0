package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;

class DeliveryTest {
    private static final long SECOND = 1_000_000_000L;
    private static final long GB = 1_000_000_000L;
    private static final ModelFiles.Share DESK = stage(0);
    private static final ModelFiles.Share LAPTOP = stage(1);
    private static final ModelFiles.Share BOX = stage(2);

    private static ModelFiles.Share stage(int number) {
        return new ModelFiles.Share(
                new NodeId(Hash256.sha256(new byte[number])), new LayerRange(10 * number, 10 * number + 9));
    }

    @Test
    void messagesComeBackAsTheyWereAndCutOnesAreRefused() {
        for (Delivery message : List.of(
                new Delivery.AskPlan(Hash256.ZERO),
                new Delivery.Plan(List.of(DESK, BOX)),
                new Delivery.Bring(Hash256.ZERO, BOX.layers()),
                new Delivery.Brought(5, 150 * GB))) {
            assertEquals(message, Delivery.of(message.toFrame()));
            ByteBuffer bytes = message.toFrame().message();
            for (int size = 1; size < bytes.remaining(); size++) {
                var cut = new MembershipFrame.Delivery(bytes.slice(0, size));
                assertThrows(MalformedException.class, () -> Delivery.of(cut));
            }
        }
    }

    /** Returns the second at which the pull ends. Each member needs 1 GB. */
    private static int follow(DeliveryProgress progress, long laptopRate, long boxRate) {
        progress.heard(DESK, new Delivery.Brought(3 * GB, 3 * GB), 0);
        for (int second = 0; ; second++) {
            progress.heard(LAPTOP, new Delivery.Brought(Math.min(GB, second * laptopRate), GB), second * SECOND);
            progress.heard(BOX, new Delivery.Brought(Math.min(GB, second * boxRate), GB), second * SECOND);
            if (!progress.isWorthWaiting(second * SECOND)) {
                return second;
            }
        }
    }

    @Test
    void aPullWaitsForTwoMembersThatShareTwentyMegabits() {
        var progress = new DeliveryProgress(List.of(DESK, LAPTOP, BOX), 0);
        assertEquals(800, follow(progress, 1_250_000, 1_250_000));
        assertEquals(List.of(), progress.open());
        assertEquals(2 * GB, progress.totalBytes());
        assertEquals(2 * GB, progress.bytes());
    }

    @Test
    void aMemberThatCrawlsOrRefusesHoldsUpNoPull() {
        var progress = new DeliveryProgress(List.of(DESK, LAPTOP, BOX), 0);
        assertTrue(follow(progress, 20_000_000, 300_000) <= 50 + 15);
        assertEquals(List.of(BOX), progress.open());

        var refused = new DeliveryProgress(List.of(BOX), 0);
        refused.failed(BOX);
        assertFalse(refused.isWorthWaiting(0));
    }
}
