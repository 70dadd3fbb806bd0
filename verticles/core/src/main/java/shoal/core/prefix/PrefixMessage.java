package shoal.core.prefix;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;

/** What a coordinator asks a node about kept prefixes, and the node's answers. Prompts appear only as hashes. */
public sealed interface PrefixMessage {
    int MAX_COVERAGES = 512;
    int MAX_LOANS = 256;

    /** A prompt as one pipeline computes it. The node adds its own cache type. */
    record Subject(Hash256 model, String order, PageHashes pages) {
        public Subject {
            Bounds.requireText("order", order, PrefixFieldCodec.MAX_TEXT_BYTES);
            Bounds.requireRange("positions", pages.positions(), 1, PageHashes.MAX_POSITIONS);
        }

        public Subject upTo(int positions) {
            return new Subject(model, order, pages.upTo(positions));
        }

        /** @param cache the node's type, which counts unless the order names another than F16 */
        public StateKind kind(String cache) {
            Arithmetic named = Arithmetic.parse(order);
            return StateKind.of(model, named.cache().equals(Arithmetic.F16) ? named.withCache(cache) : named);
        }
    }

    /** One sequence in one stage of the sender's pipeline. */
    record Place(long pipeline, int stage, long session) {}

    /** A file that a node serves for a while to any peer that knows its pieces root. */
    record Loan(NodeId lender, Hash256 piecesRoot, long size, List<Endpoint> addresses) {
        /** The same loan under the id that its lender has proven. */
        public Loan from(NodeId proven) {
            return new Loan(proven, piecesRoot, size, addresses);
        }
    }

    /** A lookup, which is answered by {@link Found}. */
    record Find(Subject subject) implements PrefixMessage {}

    /** The same among the prefixes that were made to be shared.  */
    record FindMade(Subject subject) implements PrefixMessage {}

    record Found(String cache, List<Coverage> coverages) implements PrefixMessage {}

    /** Asks for a file with these layers of all the subject's pages. It is answered by {@link Lent}. */
    record Lend(Subject subject, LayerRange layers) implements PrefixMessage {}

    record Lent(Loan loan) implements PrefixMessage {}

    /** The node fetches the loans, and opens a sequence with all the subject's pages. It is answered by {@link Done}. */
    record Restore(Subject subject, Place place, List<Loan> loans) implements PrefixMessage {}

    /** The node writes the subject's pages of a sequence to its disk if that is worth it. It is answered by {@link Done}. */
    record Keep(Subject subject, Place place) implements PrefixMessage {}

    record Done() implements PrefixMessage {}

    /** The node deletes the prefixes that it has kept of a model, since they may rest on false results. It is answered by {@link Done}. */
    record Purge(Hash256 model) implements PrefixMessage {}

    /** The lender deletes a loan. It is answered by {@link Done}. */
    record Return(Hash256 piecesRoot) implements PrefixMessage {}

    /** Asks a mirror from where on it lacks these layers' pages. It is answered by {@link Held}. */
    record Lacks(Subject subject, LayerRange layers) implements PrefixMessage {}

    record Held(int positions) implements PrefixMessage {}

    /** Asks for a file with what the node has from a position on. It is answered by {@link Lent}, or by {@link Done} if that is nothing. */
    record LendRest(Subject subject, LayerRange layers, int from) implements PrefixMessage {}

    /** The node fetches the loan, and keeps it on its disk. It is answered by {@link Done}. */
    record Mirror(Subject subject, LayerRange layers, Loan loan) implements PrefixMessage {}

    default KvCacheFrame.Prefix toFrame() {
        var out = new ByteWriter();
        switch (this) {
            case Find find -> PrefixFieldCodec.putSubject(out.putByte(0), find.subject());
            case FindMade find -> PrefixFieldCodec.putSubject(out.putByte(9), find.subject());
            case Found found ->
                PrefixFieldCodec.putList(
                        out.putByte(1).putText(found.cache()),
                        found.coverages(),
                        each -> PrefixFieldCodec.putNumbers(
                                PrefixFieldCodec.putLayers(out, each.layers()).putVarint(each.positions()),
                                each.snapshots()));
            case Lend lend ->
                PrefixFieldCodec.putLayers(PrefixFieldCodec.putSubject(out.putByte(2), lend.subject()), lend.layers());
            case Lent lent -> put(out.putByte(3), lent.loan());
            case Restore restore ->
                PrefixFieldCodec.putList(
                        PrefixFieldCodec.putPlace(
                                PrefixFieldCodec.putSubject(out.putByte(4), restore.subject()), restore.place()),
                        restore.loans(),
                        loan -> put(out, loan));
            case Keep keep ->
                PrefixFieldCodec.putPlace(PrefixFieldCodec.putSubject(out.putByte(5), keep.subject()), keep.place());
            case Lacks lacks ->
                PrefixFieldCodec.putLayers(
                        PrefixFieldCodec.putSubject(out.putByte(10), lacks.subject()), lacks.layers());
            case Held held -> out.putByte(11).putVarint(held.positions());
            case LendRest rest ->
                PrefixFieldCodec.putLayers(PrefixFieldCodec.putSubject(out.putByte(12), rest.subject()), rest.layers())
                        .putVarint(rest.from());
            case Mirror mirror ->
                put(
                        PrefixFieldCodec.putLayers(
                                PrefixFieldCodec.putSubject(out.putByte(13), mirror.subject()), mirror.layers()),
                        mirror.loan());
            case Done _ -> out.putByte(6);
            case Purge purge -> out.putByte(8).putHash(purge.model());
            case Return back -> out.putByte(7).putHash(back.piecesRoot());
        }
        return new KvCacheFrame.Prefix(out.asBuffer());
    }

    /** @throws MalformedException if the frame holds no such message */
    static PrefixMessage of(Frame frame) {
        if (!(frame instanceof KvCacheFrame.Prefix(ByteBuffer message))) {
            throw new MalformedException(frame.type() + " is no message about prefixes");
        }
        return PrefixFieldCodec.readWhole(message, "a message about prefixes", in -> switch ((int)
                in.readVarint("message", 0, 13)) {
            case 0 -> new Find(PrefixFieldCodec.readSubject(in));
            case 1 ->
                new Found(
                        PrefixFieldCodec.readText(in, "cache type"),
                        PrefixFieldCodec.readList(
                                in,
                                "files",
                                MAX_COVERAGES,
                                () -> new Coverage(
                                        PrefixFieldCodec.readLayers(in),
                                        PrefixFieldCodec.readNumber(in, "positions"),
                                        PrefixFieldCodec.readNumbers(in, "snapshots", PrefixHeader.MAX_SNAPSHOTS))));
            case 2 -> new Lend(PrefixFieldCodec.readSubject(in), PrefixFieldCodec.readLayers(in));
            case 3 -> new Lent(loan(in));
            case 4 ->
                new Restore(
                        PrefixFieldCodec.readSubject(in),
                        PrefixFieldCodec.readPlace(in),
                        PrefixFieldCodec.readList(in, "loans", MAX_LOANS, () -> loan(in)));
            case 5 -> new Keep(PrefixFieldCodec.readSubject(in), PrefixFieldCodec.readPlace(in));
            case 6 -> new Done();
            case 7 -> new Return(in.readHash("pieces root"));
            case 9 -> new FindMade(PrefixFieldCodec.readSubject(in));
            case 10 -> new Lacks(PrefixFieldCodec.readSubject(in), PrefixFieldCodec.readLayers(in));
            case 11 -> new Held(PrefixFieldCodec.readNumber(in, "positions"));
            case 12 ->
                new LendRest(
                        PrefixFieldCodec.readSubject(in),
                        PrefixFieldCodec.readLayers(in),
                        PrefixFieldCodec.readNumber(in, "from"));
            case 13 -> new Mirror(PrefixFieldCodec.readSubject(in), PrefixFieldCodec.readLayers(in), loan(in));
            default -> new Purge(in.readHash("model"));
        });
    }

    private static void put(ByteWriter out, Loan loan) {
        out.putHash(loan.lender().hash()).putHash(loan.piecesRoot()).putVarint(loan.size());
        PrefixFieldCodec.putAddresses(out, loan.addresses());
    }

    private static Loan loan(ByteCursor in) {
        return new Loan(
                new NodeId(in.readHash("lender")),
                in.readHash("pieces root"),
                PrefixFieldCodec.readSize(in, "size"),
                PrefixFieldCodec.readAddresses(in));
    }
}
