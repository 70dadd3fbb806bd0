package shoal.verticles.coordinator.audits;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Choosing;
import shoal.core.audit.Claim;
import shoal.core.audit.Evidence;
import shoal.core.audit.HashChain;
import shoal.core.audit.SignedClaim;
import shoal.core.failover.ReplayLog;
import shoal.core.serving.Pipeline;
import shoal.verticles.coordinator.model.ServedModel;

/**
 * The audits of one stage for one answer. It fetches the stage's input, has an auditor compute it, and on a difference computes it
 * here, so that a lying auditor convicts only itself. One event loop, one call at a time.
 */
final class StageAudit {
    private static final Logger LOG = LoggerFactory.getLogger(StageAudit.class);

    private final Audits audits;
    private final ServedModel model;
    private final Pipeline.Hop hop;
    private final int stage;
    private final long pipeline;
    private final long session;

    /** The sequence so far; a first stage's input is taken from it. */
    private final Supplier<List<Integer>> tokens;

    /** Under which the input is kept here, so that a stage that sees a dispute coming cannot hold it back. */
    private final long key;

    private @Nullable Progress progress;
    private @Nullable SignedClaim confirmation;

    /** How far a machine has recomputed. */
    private static final class Progress {
        /** Null for this coordinator. */
        final @Nullable Contact auditor;

        @Nullable SignedClaim reached;

        Progress(@Nullable Contact auditor) {
            this.auditor = auditor;
        }

        int length() {
            return reached == null ? 0 : reached.claim().length();
        }
    }

    /** The stage, and not the auditor, is why an audit failed. */
    static final class WithheldException extends CommandException {
        private static final long serialVersionUID = 1L;

        final transient NodeId node;

        WithheldException(NodeId node, String message) {
            super(message);
            this.node = node;
        }
    }

    StageAudit(
            Audits audits,
            ServedModel model,
            Pipeline.Hop hop,
            int stage,
            long pipeline,
            long session,
            Supplier<List<Integer>> tokens) {
        this.audits = audits;
        this.model = model;
        this.hop = hop;
        this.stage = stage;
        this.pipeline = pipeline;
        this.session = session;
        this.tokens = tokens;
        key = audits.nextKey();
    }

    /** The auditor's claim at the last audit that agreed, or null. */
    @Nullable SignedClaim confirmation() {
        return confirmation;
    }

    int confirmedLength() {
        return confirmation == null ? 0 : confirmation.claim().length();
    }

    void confirmed(SignedClaim by) {
        confirmation = by;
    }

    /** An auditor's claim for the input of the stage's claim. If an auditor fails, this coordinator takes its place. */
    Future<SignedClaim> recompute(Claim claim, @Nullable Choosing choosing) {
        Progress known = progress;
        boolean goesOn = known != null && (known.auditor == null || audits.mayAudit(known.auditor.id()));
        Progress now = known != null && goesOn ? known : new Progress(audits.auditorFor(model, hop));
        progress = now;
        boolean resumes = now.length() > 0;
        return compute(now, claim, choosing).recover(failure -> {
            progress = null;
            if (failure instanceof WithheldException || !resumes && now.auditor == null) {
                return Future.failedFuture(failure);
            }
            if (!resumes && now.auditor != null) {
                LOG.warn("layers {} are audited elsewhere: {}", hop.shard().layers(), failure.getMessage());
                audits.failedToAudit(now.auditor.id());
            }
            progress = new Progress(resumes ? now.auditor : null); // It may only have dropped the sequence.
            return recompute(claim, choosing);
        });
    }

    /** Recomputes a claim on this machine, and if it is false bars its node, or dissolves its group. Completes with whether it was. */
    Future<Boolean> judge(SignedClaim signed, @Nullable Choosing choosing) {
        Claim claim = signed.claim();
        var input = new ArrayList<ByteBuffer>();
        return advance(new Progress(null), claim, choosing, input::add).compose(own -> {
            Hash256 right = own.claim().result();
            if (right.equals(claim.result())) {
                return Future.succeededFuture(false);
            }
            if (!claim.helpers().isEmpty()) {
                audits.refute(signed);
                return Future.succeededFuture(true);
            }
            return audits.convict(new Evidence(model.name(), signed, choosing, input), right)
                    .transform(_ -> Future.succeededFuture(true));
        });
    }

    private Future<SignedClaim> compute(Progress by, Claim claim, @Nullable Choosing choosing) {
        if (by.length() > claim.length()) {
            by.reached = null;
        }
        Contact auditor = by.auditor;
        return advance(by, claim, choosing, _ -> {})
                .compose(signed -> auditor == null
                        ? Future.succeededFuture(signed)
                        : audits.calls().authentic(signed, auditor.id()));
    }

    private Future<SignedClaim> advance(
            Progress by, Claim claim, @Nullable Choosing choosing, Consumer<ByteBuffer> input) {
        SignedClaim reached = by.reached;
        if (reached != null && by.length() == claim.length()) {
            return reached.claim().input().equals(claim.input())
                    ? Future.succeededFuture(reached)
                    : Future.failedFuture(withheld(
                            "node " + hop.node().id().toShortHex() + " handed over another input than it signed for"));
        }
        int first = by.length();
        int rowBytes = claim.setup()
                .inputRowBytes(model.layout().rowWidth(claim.setup().layers().first()));
        int count = Math.min(claim.length() - first, AuditMessage.rowsAtOnce(rowBytes));
        Hash256 before = reached == null ? HashChain.EMPTY : reached.claim().input();
        return rows(first, count, rowBytes).compose(rows -> {
            input.accept(rows);
            Claim wanted =
                    Claim.about(claim.setup(), first + count, HashChain.extend(before, rows, rowBytes), choosing);
            var wish = new AuditMessage.Recompute(
                    claim.setup(),
                    model.fileName(hop.shard()),
                    model.fileSize(hop.shard()),
                    choosing,
                    first,
                    before,
                    rows,
                    model.fileRoot(hop.shard()),
                    model.overlays());
            return audits.recompute(by.auditor, wish).compose(signed -> {
                if (!signed.claim().isAbout(wanted) || !signed.claim().helpers().isEmpty()) {
                    return Future.failedFuture("the auditor computed something else than it was asked to");
                }
                audits.recomputed(count);
                by.reached = signed;
                return advance(by, claim, choosing, input);
            });
        });
    }

    private Future<ByteBuffer> rows(int first, int count, int rowBytes) {
        if (stage == 0) {
            return first + count <= tokens.get().size()
                    ? Future.succeededFuture(HashChain.rows(tokens.get().subList(first, first + count)))
                    : Future.failedFuture(withheld("the answer is being redone"));
        }
        ReplayLog kept = audits.inputs();
        if (kept.holds(key, first, count)) {
            ByteBuffer rows = ByteBuffer.allocate(count * rowBytes);
            kept.read(key, first, count, rows);
            return Future.succeededFuture(rows.flip());
        }
        return audits.calls()
                .ask(
                        hop.node(),
                        new AuditMessage.AskRows(pipeline, stage, session, first, count),
                        AuditMessage.Rows.class)
                .map(answer -> {
                    if (answer.rows().remaining() != count * rowBytes) {
                        throw new CommandException(
                                "node " + hop.node().id().toShortHex() + " handed over rows of another size");
                    }
                    kept.write(key, first, count, rowBytes, answer.rows());
                    return answer.rows();
                })
                .recover(failure -> Future.failedFuture(withheld(String.valueOf(failure.getMessage()))));
    }

    private WithheldException withheld(String message) {
        audits.inputs().drop(key);
        return new WithheldException(hop.node().id(), message);
    }

    void close() {
        audits.inputs().drop(key);
    }
}
