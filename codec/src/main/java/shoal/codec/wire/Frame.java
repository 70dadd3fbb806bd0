package shoal.codec.wire;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * One message on a stream. The record's components stand on the wire in this order. A text is its UTF-8 size and bytes, a
 * list its count and elements, a hash 32 bytes, an address its host (text) and port, a contact its id and addresses.
 */
public sealed interface Frame
        permits BatchFrame,
                ConnectionFrame,
                DhtFrame,
                EmbeddingFrame,
                ExpertFrame,
                GenerationFrame,
                JournalFrame,
                KvCacheFrame,
                LivenessFrame,
                MembershipFrame,
                PieceFrame,
                ProxyFrame {
    /** A text that a person reads: a name, a reason. */
    int MAX_TEXT_BYTES = 1024;

    /** A message of so many characters fits a frame's text in any script, with room for some words before it. */
    int MAX_MESSAGE_CHARACTERS = 300;

    int MAX_CONTACTS = 64;
    int MAX_RECORDS = 64;

    /** The kind of message. */
    default FrameType type() {
        return FrameType.of(this);
    }

    /** What remains in one of a frame's buffers, as an array of the caller's; the buffer's position stays. */
    static byte[] copy(ByteBuffer buffer) {
        var bytes = new byte[buffer.remaining()];
        buffer.get(buffer.position(), bytes);
        return bytes;
    }

    /** Values as a frame carries them: little-endian F32. */
    static ByteBuffer floats(float[] values, int from, int count) {
        ByteBuffer bytes = ByteBuffer.allocate(count * Float.BYTES);
        bytes.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer().put(values, from, count);
        return bytes;
    }

    /** The reverse of {@link #floats(float[], int, int)}. */
    static float[] toFloats(ByteBuffer bytes) {
        var values = new float[bytes.remaining() / Float.BYTES];
        bytes.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer().get(values);
        return values;
    }
}
