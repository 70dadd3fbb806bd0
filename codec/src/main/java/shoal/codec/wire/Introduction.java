package shoal.codec.wire;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * The end of a hello or a welcome. Up to the membership its bytes belong to {@link Protocol#UPGRADE}, and so never change: a list of
 * words, of which only "guest" means anything, and the membership.
 *
 * @param isGuest whether the sender wants a connection on the side, and accepts that it may have no rights on it
 * @param membership the sender's signed membership of a swarm; empty for none
 * @param info takes no bytes if it is {@link PeerInfo#NONE}
 */
public record Introduction(boolean isGuest, ByteBuffer membership, PeerInfo info) {
    public static final Introduction NONE = new Introduction(false, ByteBuffer.allocate(0), PeerInfo.NONE);

    private static final String GUEST = "guest";
    private static final int MAX_WORDS = 64;
    private static final int MAX_WORD_BYTES = 32;
    private static final int MAX_MEMBERSHIP_BYTES = 2048;

    public Introduction {
        Bounds.requireRange("membership size", membership.remaining(), 0, MAX_MEMBERSHIP_BYTES);
    }

    void write(ByteWriter out) {
        out.putVarint(isGuest ? 1 : 0);
        if (isGuest) {
            out.putText(GUEST);
        }
        out.putVarint(membership.remaining()).putBytes(membership);
        if (!info.equals(PeerInfo.NONE)) {
            info.write(out);
        }
    }

    static Introduction read(ByteCursor in) {
        List<String> words =
                FrameDecoder.readList(in, "words", MAX_WORDS, 1, () -> in.readText("word", MAX_WORD_BYTES));
        return new Introduction(
                words.contains(GUEST),
                ByteBuffer.wrap(in.readSizedBytes("membership", MAX_MEMBERSHIP_BYTES)),
                in.remaining() == 0 ? PeerInfo.NONE : PeerInfo.read(in));
    }
}
