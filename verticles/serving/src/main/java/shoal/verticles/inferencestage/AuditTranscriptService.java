package shoal.verticles.inferencestage;

import io.vertx.core.Future;
import java.util.HashMap;
import java.util.Map;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Claim;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.PeerNetwork;

/** Answers what a pipeline's coordinator asks of this node's {@link StageAuditTranscripts}es. One event loop. */
record AuditTranscriptService(PeerNetwork endpoint, Profile profile, StageRegistry host, ComputeThread compute) {
    /** @param stages those of this node, each with its present task */
    Future<AuditMessage> answer(ProofMessage.AskTranscripts wish, Map<Command.ExecuteTask, PipelineStage> stages) {
        var own = new HashMap<>(stages);
        own.keySet().removeIf(task -> !task.coordinator().id().equals(wish.from()));
        return switch (wish.question()) {
            case AuditMessage.Transcribe(long pipeline, boolean rows) -> {
                own.keySet().removeIf(task -> task.pipeline() != pipeline);
                long bytes = rows ? profile.audit().logBytes() / Math.max(1, own.size()) : 0;
                yield compute.run(() -> {
                    own.values().forEach(stage -> stage.transcribe(bytes));
                    return new AuditMessage.Noted();
                });
            }
            case AuditMessage.StopTranscribing(long pipeline) -> {
                own.keySet().removeIf(task -> task.pipeline() != pipeline);
                yield compute.run(() -> {
                    own.values().forEach(PipelineStage::stopTranscribing);
                    return new AuditMessage.Noted();
                });
            }
            case AuditMessage.AskClaim question -> {
                var found = find(own, question.pipeline(), question.stage());
                yield compute.run(() -> claim(question, found.getKey(), found.getValue()))
                        .compose(claim -> endpoint.vertx()
                                .executeBlocking(
                                        () -> new AuditMessage.Claimed(claim.signedBy(endpoint.identity())), false));
            }
            case AuditMessage.AskRows question -> {
                PipelineStage stage =
                        find(own, question.pipeline(), question.stage()).getValue();
                yield compute.run(() -> new AuditMessage.Rows(stage.transcript().rows(question)));
            }
            default -> throw new CommandException("that is no question for a stage");
        };
    }

    private Claim claim(AuditMessage.AskClaim question, Command.ExecuteTask task, PipelineStage stage) {
        if (!stage.waiting().isEmpty()) {
            throw new CommandException("its layers are still coming"); // Outputs lag behind inputs meanwhile.
        }
        // The file is named by this node and not by the task, so that no coordinator can have it sign for other
        // weights.
        Hash256 file = host.loaded().stream()
                .filter(shard -> host.find(shard.piecesRoot(), shard.layers()) == stage.stage())
                .map(StageMessage.LoadedShard::piecesRoot)
                .findFirst()
                .orElseThrow(CommandException::notLoaded);
        return stage.transcript()
                .claim(
                        question,
                        task.term().model(),
                        file,
                        stage.stage().arithmetic().textInClaims(),
                        stage.stage().cacheType());
    }

    private static Map.Entry<Command.ExecuteTask, PipelineStage> find(
            Map<Command.ExecuteTask, PipelineStage> own, long pipeline, int stage) {
        return own.entrySet().stream()
                .filter(each ->
                        each.getKey().pipeline() == pipeline && each.getKey().stage() == stage)
                .findFirst()
                .orElseThrow(() -> new CommandException("it is not stage " + stage + " of this pipeline"));
    }
}
