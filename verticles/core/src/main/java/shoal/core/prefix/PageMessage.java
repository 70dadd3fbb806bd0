package shoal.core.prefix;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.KvCacheFrame;

/** Copies KV pages between running stages. The coordinator has one node offer them and another append them, and never sees them itself. */
public sealed interface PageMessage {
    /** The numbers before it are those of {@link PrefixMessage}, which has the same frame. */
    int FIRST_NUMBER = 32;

    int MAX_BYTES = 1 << 20;

    /** Whole pages of one sequence. @param snapshots that the receiver holds afterwards; the state at the end travels if it is among them */
    record Span(int from, int to, List<Integer> snapshots) {
        public Span {
            Bounds.requireRange("end of the pages", to, from + 1, PageHashes.MAX_POSITIONS);
            Bounds.requireRange("positions beyond a page", (from | to) % PageHashes.PAGE_POSITIONS, 0, 0);
        }

        public boolean hasState() {
            return snapshots.contains(to);
        }
    }

    /** The node copies these layers' pages out, and holds them for one taker. It is answered by {@link Done}. */
    record Offer(PrefixMessage.Place place, Span span, LayerRange layers, long ticket, NodeId taker)
            implements PageMessage {}

    record Source(Contact node, LayerRange layers, long ticket) {}

    /** The node takes offers that cover its stage's layers in order, and appends them. It is answered by {@link Done}. */
    record Append(PrefixMessage.Place place, Span span, List<Source> sources) implements PageMessage {}

    /** From node to node. It is answered by {@link Bytes} until the offer is through. */
    record Take(long ticket) implements PageMessage {}

    record Bytes(ByteBuffer next) implements PageMessage {}

    /** @param bytesPerSecond for each source; 0 where nothing crossed a link */
    record Done(List<Long> bytesPerSecond) implements PageMessage {}

    default KvCacheFrame.Prefix toFrame() {
        var out = new ByteWriter();
        switch (this) {
            case Offer offer ->
                PrefixFieldCodec.putLayers(put(out.putByte(FIRST_NUMBER), offer.place(), offer.span()), offer.layers())
                        .putLong(offer.ticket())
                        .putHash(offer.taker().hash());
            case Append append ->
                PrefixFieldCodec.putList(
                        put(out.putByte(FIRST_NUMBER + 1), append.place(), append.span()), append.sources(), source -> {
                            PrefixFieldCodec.putAddresses(
                                    out.putHash(source.node().id().hash()),
                                    source.node().endpoints());
                            PrefixFieldCodec.putLayers(out, source.layers()).putLong(source.ticket());
                        });
            case Take take -> out.putByte(FIRST_NUMBER + 2).putLong(take.ticket());
            case Bytes bytes ->
                out.putByte(FIRST_NUMBER + 3).putBytes(bytes.next().duplicate());
            case Done done ->
                PrefixFieldCodec.putList(out.putByte(FIRST_NUMBER + 4), done.bytesPerSecond(), out::putVarint);
        }
        return new KvCacheFrame.Prefix(out.asBuffer());
    }

    static boolean isIn(Frame frame) {
        return frame instanceof KvCacheFrame.Prefix(ByteBuffer message)
                && message.get(message.position()) >= FIRST_NUMBER;
    }

    /** @throws MalformedException if the frame holds no such message */
    static PageMessage of(Frame frame) {
        if (!(frame instanceof KvCacheFrame.Prefix(ByteBuffer message))) {
            throw new MalformedException(frame.type() + " is no message about pages");
        }
        int most = GenerationFrame.GenerationStarted.MAX_STAGES;
        return PrefixFieldCodec.readWhole(message, "a message about pages", in -> switch ((int)
                        in.readVarint("message", FIRST_NUMBER, FIRST_NUMBER + 4)
                - FIRST_NUMBER) {
            case 0 ->
                new Offer(
                        PrefixFieldCodec.readPlace(in),
                        span(in),
                        PrefixFieldCodec.readLayers(in),
                        in.readLong("ticket"),
                        new NodeId(in.readHash("taker")));
            case 1 ->
                new Append(
                        PrefixFieldCodec.readPlace(in),
                        span(in),
                        PrefixFieldCodec.readList(in, "sources", most, () -> source(in)));
            case 2 -> new Take(in.readLong("ticket"));
            case 3 -> new Bytes(in.readSlice("bytes", in.remaining()));
            default ->
                new Done(PrefixFieldCodec.readList(in, "rates", most, () -> PrefixFieldCodec.readSize(in, "rate")));
        });
    }

    private static ByteWriter put(ByteWriter out, PrefixMessage.Place place, Span span) {
        PrefixFieldCodec.putNumbers(
                PrefixFieldCodec.putPlace(out, place).putVarint(span.from()).putVarint(span.to()), span.snapshots());
        return out;
    }

    private static Span span(ByteCursor in) {
        return new Span(
                PrefixFieldCodec.readNumber(in, "from"),
                PrefixFieldCodec.readNumber(in, "to"),
                PrefixFieldCodec.readNumbers(in, "snapshots", PrefixHeader.MAX_SNAPSHOTS));
    }

    private static Source source(ByteCursor in) {
        return new Source(
                new Contact(new NodeId(in.readHash("node")), PrefixFieldCodec.readAddresses(in)),
                PrefixFieldCodec.readLayers(in),
                in.readLong("ticket"));
    }
}
