package shoal.verticles.coordinator.audits;

import io.vertx.core.Future;
import java.time.Duration;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.StreamKind;
import shoal.core.audit.AuditCodec;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.SignedClaim;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.Engine;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Puts the questions of audits to other machines. A failure's message begins with the node that is at fault. One event loop. */
record AuditCalls(PeerNetwork endpoint, CoordinatorDriver driver) {
    /** A stage answers between two micro-batches. */
    private static final Duration ANSWER = Duration.ofSeconds(30);

    /** An auditor may have to fetch the layers first. */
    private static final Duration RECOMPUTING = Duration.ofMinutes(10);

    /** An audited node's word that it is at work proves nothing. It gets this multiple of the measured time beyond those. */
    private static final int PATIENCE = 16;

    /** The tokens of the largest micro-batch. */
    private static final int CHUNK = 256;

    <T extends AuditMessage> Future<T> ask(Contact node, AuditMessage question, Class<T> answer) {
        return endpoint.connect(node).compose(peer -> ask(peer, question, answer));
    }

    <T extends AuditMessage> Future<T> ask(PeerConnection peer, AuditMessage question, Class<T> answer) {
        boolean recomputes = question instanceof AuditMessage.Recompute;
        Duration timeout = recomputes ? RECOMPUTING : ANSWER;
        if (driver.engine() instanceof Engine engine) {
            Scheduler stages = engine.scheduler();
            timeout = timeout.plus(stages.promptTime(recomputes ? stages.neededContext() : CHUNK)
                    .multipliedBy(PATIENCE));
        }
        return peer.ask(StreamKind.AUDIT, AuditCodec.write(question), timeout)
                .map(frame -> {
                    AuditMessage reply = AuditCodec.read(frame);
                    if (!answer.isInstance(reply)) {
                        throw new MalformedException("it answered another question");
                    }
                    return answer.cast(reply);
                })
                .recover(failure -> Future.failedFuture(new CommandException("node "
                        + peer.id().toShortHex() + ": " + Bounds.printable(String.valueOf(failure.getMessage())))));
    }

    /** Fails unless that node signed it. */
    Future<SignedClaim> authentic(SignedClaim claim, NodeId node) {
        return endpoint.vertx()
                .executeBlocking(() -> claim.node().equals(node) && claim.isAuthentic(), false)
                .compose(is -> is
                        ? Future.succeededFuture(claim)
                        : Future.failedFuture("node " + node.toShortHex() + " sent a claim that it did not sign"));
    }
}
