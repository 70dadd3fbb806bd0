package shoal.verticles.coordinator.groups;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupMessage.Report;
import shoal.codec.group.RowShares;
import shoal.core.audit.Claim;

class TensorParallelTrustTest {
    private static final NodeId LEADER = id(1);
    private static final NodeId CPU = id(2);
    private static final NodeId GPU = id(3);
    private static final Map<NodeId, Report> REPORTS =
            Map.of(LEADER, report(true), CPU, report(true), GPU, report(false));

    private long now = -5;
    private int forgettings;

    @Test
    void aHelperIsForgottenADayAfterItsLastOrder() {
        TensorParallelTrust trust = trust(false);
        trust.admit(List.of(group(LEADER, GPU)), REPORTS);
        now += 2 * TensorParallelTrust.MEMORY.toNanos();
        trust.admit(List.of(), REPORTS);
        now += TensorParallelTrust.MEMORY.toNanos() - 1;
        trust.admit(List.of(), REPORTS);
        assertTrue(trust.wasHelper(GPU));
        assertEquals(0, forgettings);
        now++;
        trust.admit(List.of(), REPORTS);
        assertFalse(trust.wasHelper(GPU));
        assertFalse(trust.mayBeInexact(Set.of(LEADER)));
        assertEquals(1, forgettings);
    }

    @Test
    void aClaimMayNameOnlyHelpersThatWereOrdered() {
        TensorParallelTrust trust = trust(true);
        assertTrue(trust.allows(LEADER, List.of()));
        assertFalse(trust.allows(LEADER, helpedBy(CPU)));
        trust.admit(List.of(group(LEADER, CPU)), REPORTS);
        trust.admit(List.of(), REPORTS);
        assertTrue(trust.allows(LEADER, helpedBy(CPU)), "a cached prefix outlives its group");
        assertFalse(trust.allows(LEADER, helpedBy(GPU)));
        assertFalse(trust.allows(CPU, helpedBy(LEADER)));
    }

    @Test
    void anExcludedLeaderSignsAloneUntilItsTimeIsOver() {
        TensorParallelTrust trust = trust(true);
        List<Assignment> groups = List.of(group(LEADER, CPU));
        trust.succeed(false);
        assertTrue(trust.allows(LEADER, helpedBy(CPU)), "the earlier coordinator may have ordered it");
        trust.exclude(List.of(LEADER));
        now += TensorParallelTrust.EXCLUSION.toNanos() - 1;
        assertFalse(trust.allows(LEADER, helpedBy(CPU)));
        assertEquals(List.of(), trust.admit(groups, REPORTS));
        assertEquals(Set.of(CPU), trust.usable(REPORTS).keySet());
        now++;
        assertEquals(groups, trust.admit(groups, REPORTS));
    }

    @Test
    void auditsTakeNoInexactHelper() {
        TensorParallelTrust trust = trust(true);
        assertEquals(List.of(), trust.admit(List.of(group(LEADER, GPU)), REPORTS));
        assertFalse(trust.mayBeInexact(Set.of(LEADER)));
    }

    @Test
    void aStageIsInexactFromTheOrderUntilItsLeaderConfirmsTheEnd() {
        TensorParallelTrust trust = trust(false);
        trust.admit(List.of(group(LEADER, CPU)), REPORTS);
        assertFalse(trust.mayBeInexact(Set.of(LEADER)));
        trust.admit(List.of(group(LEADER, CPU, GPU)), REPORTS);
        assertTrue(trust.mayBeInexact(Set.of(LEADER)));
        assertFalse(trust.mayBeInexact(Set.of(CPU)));

        // The coordinator has lost the helper, but its leader may not have.
        trust.admit(List.of(group(LEADER, CPU, GPU)), Map.of(LEADER, report(true), CPU, report(true)));
        trust.obeyed(Map.of(LEADER, report(true)));
        assertTrue(trust.mayBeInexact(Set.of(LEADER)));

        trust.admit(List.of(group(LEADER, CPU)), REPORTS);
        trust.obeyed(Map.of(CPU, report(true)));
        assertTrue(trust.mayBeInexact(Set.of(LEADER)));
        trust.obeyed(Map.of(LEADER, report(true)));
        assertFalse(trust.mayBeInexact(Set.of(LEADER)));
    }

    @Test
    void aHelperThatChangesItsKernelsCountsFromItsAnswerOn() {
        TensorParallelTrust trust = trust(false);
        trust.admit(List.of(group(LEADER, CPU)), REPORTS);
        trust.obeyed(Map.of(LEADER, report(true), CPU, report(false)));
        assertTrue(trust.mayBeInexact(Set.of(LEADER)));
    }

    @Test
    void aSuccessorWaitsOutTheOrdersThatItDoesNotKnow() {
        TensorParallelTrust trust = trust(false);
        trust.succeed(true);
        trust.obeyed(Map.of(LEADER, report(true)));
        assertTrue(trust.mayBeInexact(Set.of(LEADER)));
        now += TensorParallelTrust.LEFTOVER_ORDERS.toNanos();
        assertFalse(trust.mayBeInexact(Set.of(LEADER)));
    }

    private TensorParallelTrust trust(boolean audits) {
        return new TensorParallelTrust(audits, () -> now, () -> {}, () -> forgettings++);
    }

    private static List<Claim.Help> helpedBy(NodeId node) {
        return List.of(new Claim.Help(node, 1, true));
    }

    private static Report report(boolean exact) {
        return new Report(exact, true, exact, 1, List.of());
    }

    static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) number}));
    }

    static Assignment group(NodeId... members) {
        List<Contact> contacts = Stream.of(members)
                .map(id -> new Contact(id, List.of(new Endpoint("127.0.0.1", 9))))
                .toList();
        return new Assignment(
                Hash256.ZERO, "model.gguf", 1, new LayerRange(0, 1), contacts, RowShares.even(members.length), false);
    }
}
