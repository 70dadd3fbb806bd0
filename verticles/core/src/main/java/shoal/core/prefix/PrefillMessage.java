package shoal.core.prefix;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;

/** One remote prefill, in this order: {@link Ask}, {@link Offer}, some probes, {@link Read}, then {@link Block}s. */
public sealed interface PrefillMessage {
    /** The prompt is computed in chunks of so many tokens, and each chunk layer by layer. */
    int CHUNK = 512;

    int MAX_PROBE_BYTES = 4 << 20;
    int MAX_BLOCK_BYTES = 256 << 10;

    /** @param forwarded whether a machine asks for another one; such a question is not passed on again */
    record Ask(Hash256 model, boolean forwarded) implements PrefillMessage {}

    /**
     * @param reader the node that would see the prompt
     * @param nanosPerToken as measured there, at the start of a prompt
     */
    record Offer(NodeId reader, StateKind kind, long nanosPerToken, int mostTokens) implements PrefillMessage {}

    /** Asks for so much filler, to measure the link. */
    record AskProbe(int bytes) implements PrefillMessage {}

    record Probe(int bytes) implements PrefillMessage {}

    /** @param cache the type in which keys and values are to travel */
    record Read(String cache, List<Integer> tokens) implements PrefillMessage {
        public Read {
            Bounds.requireRange("tokens", tokens.size(), 1, PageHashes.MAX_POSITIONS);
        }

        /** A prompt must not reach a log. */
        @Override
        public String toString() {
            return tokens.size() + " tokens to read";
        }
    }

    /**
     * Bytes of one part of a layer's memory: of its pages for positions first..end-1, or of its snapshot at the end of the prompt.
     *
     * @param part counts over the whole model
     * @param offset of these bytes within the size of those pages or that snapshot
     */
    record Block(int layer, int part, boolean snapshot, int first, int end, long size, long offset, ByteBuffer bytes)
            implements PrefillMessage {
        public Block {
            Bounds.requireRange("bytes of a block", bytes.remaining(), 1, MAX_BLOCK_BYTES);
            Bounds.requireRange("offset of a block", offset, 0, size - bytes.remaining());
        }
    }

    /** All blocks were sent. */
    record End() implements PrefillMessage {}

    default KvCacheFrame.Prefill toFrame() {
        var out =
                new ByteWriter(this instanceof Block block ? 64 + block.bytes().remaining() : 256);
        switch (this) {
            case Ask ask -> out.putByte(0).putHash(ask.model()).putByte(ask.forwarded() ? 1 : 0);
            case Offer offer ->
                offer.kind()
                        .write(out.putByte(1).putHash(offer.reader().hash()))
                        .putVarint(offer.nanosPerToken())
                        .putVarint(offer.mostTokens());
            case AskProbe probe -> out.putByte(6).putVarint(probe.bytes());
            case Probe probe -> out.putByte(2).putBytes(new byte[probe.bytes()]);
            case Read read -> PrefixFieldCodec.putNumbers(out.putByte(3).putText(read.cache()), read.tokens());
            case Block block ->
                out.putByte(4)
                        .putVarint(block.layer())
                        .putVarint(block.part())
                        .putByte(block.snapshot() ? 1 : 0)
                        .putVarint(block.first())
                        .putVarint(block.end())
                        .putVarint(block.size())
                        .putVarint(block.offset())
                        .putBytes(block.bytes());
            case End _ -> out.putByte(5);
        }
        return new KvCacheFrame.Prefill(out.asBuffer());
    }

    /** @throws MalformedException if the frame holds no such message */
    static PrefillMessage of(Frame frame) {
        if (!(frame instanceof KvCacheFrame.Prefill(ByteBuffer message))) {
            throw new MalformedException(frame.type() + " is no message of a prefill");
        }
        return PrefixFieldCodec.readWhole(message, "a message of a prefill", in -> switch ((int)
                in.readVarint("message", 0, 6)) {
            case 0 -> new Ask(in.readHash("model"), in.readVarint("forwarded", 0, 1) == 1);
            case 1 ->
                new Offer(
                        new NodeId(in.readHash("reader")),
                        StateKind.read(in),
                        PrefixFieldCodec.readSize(in, "time of a token"),
                        PrefixFieldCodec.readNumber(in, "most tokens"));
            case 2 -> new Probe(in.readSlice("filler", in.remaining()).remaining());
            case 3 ->
                new Read(
                        PrefixFieldCodec.readText(in, "cache type"),
                        PrefixFieldCodec.readNumbers(in, "tokens", PageHashes.MAX_POSITIONS));
            case 4 ->
                new Block(
                        PrefixFieldCodec.readNumber(in, "layer"),
                        PrefixFieldCodec.readNumber(in, "part"),
                        in.readVarint("snapshot", 0, 1) == 1,
                        PrefixFieldCodec.readNumber(in, "first position"),
                        PrefixFieldCodec.readNumber(in, "end"),
                        PrefixFieldCodec.readSize(in, "size"),
                        PrefixFieldCodec.readSize(in, "offset"),
                        in.readSlice("bytes", in.remaining()));
            case 5 -> new End();
            default -> new AskProbe((int) in.readVarint("probe size", 0, MAX_PROBE_BYTES));
        });
    }
}
