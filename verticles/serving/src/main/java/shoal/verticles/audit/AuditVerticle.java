package shoal.verticles.audit;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.StreamKind;
import shoal.core.audit.AuditCodec;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Verdict;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/** Answers coordinators' questions about audits: it recomputes by itself, and hands the rest to the stage or the coordinator. */
public final class AuditVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(AuditVerticle.class);

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelFileStore store;
    private final UnaryOperator<Kernels> aroundKernels;
    private Set<Verdict> logged = Set.of();
    private Auditor auditor;

    /** @param aroundKernels lets a test stand between the auditor and its kernels */
    @SuppressWarnings("NullAway.Init") // the auditor needs the verticle's Vertx
    public AuditVerticle(
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            ModelFileStore store,
            UnaryOperator<Kernels> aroundKernels) {
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.store = store;
        this.aroundKernels = aroundKernels;
    }

    @Override
    public Future<?> start() {
        auditor = new Auditor(vertx, bus, profile, store, endpoint.identity(), aroundKernels);
        endpoint.onStream(StreamKind.AUDIT, this::serve);
        bus.listen(BusAddresses.FILE_DAMAGED, _ -> auditor.close()); // The next audit opens its layers anew.
        bus.answerLocally(BusAddresses.RECOMPUTE, wish -> auditor.recompute(wish, true));
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        return auditor.close();
    }

    private void serve(FrameStream stream) {
        var asked = new AtomicBoolean();
        stream.onFrame(frame -> {
            if (asked.getAndSet(true)) {
                stream.reset();
                return;
            }
            Future.succeededFuture()
                    .compose(_ -> answer(stream.peer(), AuditCodec.read(frame)))
                    .onSuccess(reply -> stream.send(AuditCodec.write(reply)).onComplete(_ -> stream.end()))
                    .onFailure(failure -> stream.refuse(ErrorCode.NOT_FOUND, String.valueOf(failure.getMessage())));
        });
    }

    private Future<AuditMessage> answer(PeerConnection from, AuditMessage question) {
        return switch (question) {
            case AuditMessage.Transcribe _,
                    AuditMessage.StopTranscribing _,
                    AuditMessage.AskClaim _,
                    AuditMessage.AskRows _ ->
                bus.ask(BusAddresses.TRANSCRIPT, new ProofMessage.AskTranscripts(from.id(), question));
            case AuditMessage.Recompute wish -> {
                requireCoordinator(from);
                boolean mayFetch =
                        profile.torrent().enabled() && profile.compute().holdExperts() == null;
                yield auditor.recompute(wish, mayFetch).map(AuditMessage.Claimed::new);
            }
            case AuditMessage.Verdicts(List<Verdict> verdicts) -> {
                requireCoordinator(from);
                heard(from.id(), verdicts);
                yield Future.succeededFuture(new AuditMessage.Noted());
            }
            case AuditMessage.Noted _, AuditMessage.Claimed _, AuditMessage.Rows _ ->
                throw new MalformedException("an answer came where a question belongs");
        };
    }

    private void requireCoordinator(PeerConnection peer) {
        if (!peer.isCoordinatorOf(profile.cluster().name())) {
            throw new MalformedException("only a coordinator of this cluster may ask that");
        }
    }

    private void heard(NodeId judge, List<Verdict> verdicts) {
        for (Verdict verdict : verdicts) {
            if (!logged.contains(verdict)) {
                LOG.warn(
                        "coordinator {} has barred {} {}: it {}",
                        judge.toShortHex(),
                        verdict.node().equals(endpoint.nodeId()) ? "this node," : "node",
                        verdict.node().toShortHex(),
                        verdict.charge());
            }
        }
        if (!verdicts.isEmpty()) {
            logged = Set.copyOf(verdicts);
        }
        bus.tell(BusAddresses.VERDICTS, new ProofMessage.VerdictsHeard(judge, verdicts));
    }
}
