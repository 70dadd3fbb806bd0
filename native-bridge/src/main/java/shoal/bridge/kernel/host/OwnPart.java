package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.group.Cut;
import shoal.bridge.kernel.group.Step;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares.Span;

/** Computes one member's part of the divided steps. */
final class OwnPart {
    final HostInterpreter host;
    final int rank;

    /** Null on the leader, whose cache has all heads. */
    private final @Nullable HeadPages pages;

    private HostExperts.@Nullable Work experts;

    /** The bytes of weights that this member has passed, and that all members have. */
    long ownBytes;

    long allBytes;

    OwnPart(HostInterpreter host, int rank, @Nullable HeadPages pages) {
        this.host = host;
        this.rank = rank;
        this.pages = pages;
    }

    void compute(Step.Divided step, Division division, StageBatch batch, BatchRows tokens, int rows) {
        switch (step) {
            case Step.Products products -> multiply(products, division, rows);
            case Step.OnHeads(Op op) -> host.compute(List.of(op), rows, batch, tokens);
            case Step.Gate(Op.Gate op) -> gate(op, division, rows);
            case Step.Store(Op.Store op) -> store(op, division, rank, tokens);
            case Step.Attend(CacheOp.AttendSpans op) -> attend(op, division, tokens);
            case Step.Experts(Op op) -> runExperts(op, division, rows);
        }
    }

    /** The experts that were chosen since the last exchange, or null. */
    HostExperts.@Nullable Work experts() {
        return experts;
    }

    /** Finishes the steps before an exchange, once all parts are here. */
    void gathered(Step.Exchange exchange, Division division, BatchRows tokens, int rows) {
        for (Step.Divided step : exchange.divided()) {
            if (rank == 0 && step instanceof Step.Store(Op.Store op)) {
                for (int helper = 1; helper < division.deal().members(); helper++) {
                    store(op, division, helper, tokens);
                }
            } else if (step instanceof Step.Experts) {
                host.experts.sum(Objects.requireNonNull(experts), rows);
            }
        }
        experts = null;
    }

    private void multiply(Step.Products step, Division division, int rows) {
        var own = new ArrayList<MatrixProducts.Product>();
        for (Step.Product product : step.products()) {
            Op.MatMul op = product.op();
            var weights = (HostWeights) op.weights();
            HostBuffer out = host.buffer(op.out());
            float[] values = out.overwrite(rows);
            if (product.cut() instanceof Cut.Heads) {
                // Stale values would be rotated and scaled again and again, until they are slow subnormals.
                Arrays.fill(values, 0, rows * out.width(), 0f);
            }
            for (Span span : product.cut().columns(division, rank, out.width())) {
                own.add(new MatrixProducts.Product(weights, op.bias(), span.first(), span.count(), out, span.first()));
                ownBytes += span.count() * weights.rowBytes();
            }
            allBytes += weights.bytes().byteSize();
        }
        host.products.multiply(own, host.buffer(step.in()), rows);
    }

    private void gate(Op.Gate op, Division division, int rows) {
        int width = op.gate().width();
        float[] gates = host.slots.change(op.gate());
        float[] up = host.slots.read(op.up());
        for (Span span : new Cut.Rows().columns(division, rank, width)) {
            host.pool.ranges(rows, host.pool.pieces(8L * rows * span.count()), (from, to) -> {
                for (int t = from; t < to; t++) {
                    host.operations.gate(gates, up, op.gating(), t * width + span.first(), t * width + span.end());
                }
            });
        }
    }

    /** Caches the heads of one member. */
    private void store(Op.Store op, Division division, int member, BatchRows tokens) {
        CachePart part = host.program.cache().part(op.layer());
        float[] keys = host.slots.read(op.keys());
        float[] values = host.slots.read(op.values());
        int width = op.keys().width();
        for (Span heads : division.heads(member, part.heads())) {
            int cachedFrom = pages == null ? 0 : heads.first();
            tokens.forEachByPages(
                    host.pool,
                    4L * width,
                    t -> tokens.sequence(t)
                            .store(
                                    host.operations,
                                    ownPart(op.layer()),
                                    tokens.position(t),
                                    keys,
                                    values,
                                    t * width + cachedFrom * part.size(),
                                    heads.first() - cachedFrom,
                                    heads.end() - cachedFrom));
        }
    }

    private void attend(CacheOp.AttendSpans spans, Division division, BatchRows tokens) {
        Op.Attention op = spans.attention();
        Slot ahead = spans.ahead();
        int all = host.program.cache().part(op.layer()).heads();
        float[] out = host.slots.overwrite(op.out(), tokens.count());
        for (Span heads : division.heads(rank, all)) {
            host.attentions.attend(
                    new Op.Attention(ownPart(op.layer()), op.queries(), op.heads(), op.scores(), op.out()),
                    new BatchAttention.Heads(all, heads.first(), heads.end(), pages == null ? 0 : heads.first()),
                    tokens,
                    ahead == null ? null : host.slots.read(ahead),
                    spans.chunked(),
                    host.slots.read(op.queries()),
                    out);
        }
    }

    private int ownPart(int part) {
        return pages == null ? part : pages.ownPart(part);
    }

    private void runExperts(Op op, Division division, int rows) {
        HostExperts.Work work = host.experts.choose(op, rows);
        List<Span> own = division.rows(rank, work.layer().experts());
        int computed = host.experts.runOwn(
                work, rows, expert -> own.stream().anyMatch(span -> span.first() <= expert && expert < span.end()));
        long expertBytes = work.layer().matrices().stream()
                        .mapToLong(matrix -> matrix.bytes().byteSize())
                        .sum()
                / work.layer().experts();
        ownBytes += computed * expertBytes;
        allBytes += (work.starts().length - 1) * expertBytes;
        experts = work;
    }
}
