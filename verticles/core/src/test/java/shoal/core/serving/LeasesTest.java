package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.LeaseClaim;
import shoal.codec.wire.LivenessFrame;

final class LeasesTest {
    private static final long MILLI = 1_000_000;

    private final Leases leases = new Leases();

    private LivenessFrame.Lease claims(int asker, int term, @Nullable NodeId dead, long millis) {
        return leases.answer(
                id(asker),
                new LivenessFrame.AskLease(Hash256.ZERO, new LeaseClaim(term, asker, true, dead)),
                millis * MILLI);
    }

    private LivenessFrame.Lease asks(int asker, long millis) {
        return leases.answer(id(asker), new LivenessFrame.AskLease(Hash256.ZERO, null), millis * MILLI);
    }

    @Test
    void aNodeStaysWithItsLeaderUntilThatIsSilentForALease() {
        assertEquals(new LivenessFrame.Lease(id(1), 1, true, 0, 0), claims(1, 5, null, 1000));
        assertEquals(new LivenessFrame.Lease(id(1), 1, true, 1999, 5), claims(2, 6, null, 2999));
        assertEquals(new LivenessFrame.Lease(id(2), 2, true, 0, 5), claims(2, 6, null, 3000));
    }

    @Test
    void aLeaderWhoseProcessHasEndedIsReplacedSooner() {
        claims(1, 5, null, 0);
        assertEquals(id(1), claims(2, 6, id(1), 299).holder());
        assertEquals(id(1), claims(2, 6, id(3), 300).holder());
        assertEquals(id(2), claims(2, 6, id(1), 300).holder());
    }

    @Test
    void theFenceIsTheLatestTermThatAnotherMayHaveWorkedUnder() {
        claims(1, 5, null, 0);
        assertEquals(0, claims(1, 5, null, 0).fence(), "its own term does not fence a leader");
        assertEquals(5, asks(2, 0).fence());
        assertEquals(5, claims(1, 2, null, 0).fence(), "it has restarted, and forgotten its term");
        claims(1, 7, null, 0);
        LivenessFrame.Lease released = asks(1, 50);
        assertNull(released.holder());
        assertEquals(List.of(7L, 0L), List.of((long) released.fence(), released.silenceMillis()));
        assertEquals(7, claims(2, 8, null, 50).fence());
    }

    @Test
    void ofVeryManyModelsTheOldestIsForgotten() {
        claims(1, 5, null, 0);
        for (int model = 1; model <= 1024; model++) {
            assertEquals(id(1), asks(2, 0).holder());
            leases.answer(id(2), new LivenessFrame.AskLease(id(model).hash(), null), 0);
        }
        assertNull(asks(2, 0).holder());
    }
}
