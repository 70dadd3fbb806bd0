package shoal.codec.wire;

import shoal.codec.base.Arithmetic;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * Says whether a result is exact: whether an undisturbed run would give the same bits. That holds while all of it is
 * computed with one arithmetic. An answer has a provenance, and so has whatever lies in the stages' KV caches.
 *
 * @param order the text of the arithmetic that was used last: the reduction order, and all else that decides the bits; empty before anything is computed
 * @param exact false if the order depends on the batch, once two orders are mixed, or a helper with an order of its own may have computed
 */
public record Provenance(String order, boolean exact) {
    public static final Provenance NONE = new Provenance("", true);

    /** Begins the name of an order whose results depend on the batch, and so are never exact. */
    public static final String BY_BATCH = Arithmetic.BY_BATCH;

    /** Marks an inexact order in a journal, which has only a text for it. */
    private static final String INEXACT = "inexact helpers ";

    public Provenance {
        Bounds.requireText("order", order, Frame.MAX_TEXT_BYTES);
    }

    /** Of what was computed in this order alone. */
    public static Provenance of(String order) {
        return new Provenance(order, !order.startsWith(BY_BATCH));
    }

    /** The provenance of this result once the other has continued it. */
    public Provenance then(Provenance next) {
        boolean stays = exact && next.exact && (order.isEmpty() || order.equals(next.order));
        return stays == next.exact ? next : next.inexact();
    }

    /** Whether one process would give the same bits, which is what clients are told. Unlike stages and rounded activations only repeat their own. */
    public boolean isOfOneProcess() {
        return exact && !Arithmetic.parse(order).isCut();
    }

    public Provenance inexact() {
        return new Provenance(order, false);
    }

    /** As {@link JournalFrame.JournalPlaced#order}. */
    public String inJournal() {
        return equals(of(order)) ? order : INEXACT + order.hashCode();
    }

    public static Provenance ofJournal(String order) {
        return order.startsWith(INEXACT) ? new Provenance(order, false) : of(order);
    }

    public void write(ByteWriter out) {
        out.putText(order).putByte(exact ? 1 : 0);
    }

    public static Provenance read(ByteCursor in) {
        return new Provenance(in.readText("order", Frame.MAX_TEXT_BYTES), FrameDecoder.readFlag(in, "exact"));
    }
}
