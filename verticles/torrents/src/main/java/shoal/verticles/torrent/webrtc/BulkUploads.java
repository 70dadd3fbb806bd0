package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Base64;
import java.util.BitSet;
import java.util.LinkedHashSet;
import java.util.SequencedSet;
import java.util.function.Consumer;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.torrent.spi.SharedFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Sends the pieces of one file to one of Shoal's tabs, on its bulk channel. Each chunk follows its piece's index and
 * its offset.
 */
final class BulkUploads {
    private static final int MAX_PIECE = 4 << 20;
    private static final int MAX_PIECES = 1 << 20;
    private static final int MAX_RUN = 256;
    private static final int MAX_WANTED = 4096;
    private static final int MAX_HAVES = 4096;
    private static final int READ_AHEAD = 1 << 20;

    private final SharedFile file;
    private final String taker;
    private final Rtc.Channel bulk;
    private final Consumer<JsonNode> say;
    private final Consumer<String> fail;
    private final int readBytes;
    private final int count;
    private final int pieceLength;
    private final BitSet verified;
    private final BitSet untold = new BitSet();
    private final SequencedSet<Integer> wanted = new LinkedHashSet<>();
    private final Runnable stopListening;
    private long underWay;

    /** Pieces that are larger or more than these, or that its chunks do not divide, go by the classic wire. */
    static boolean canServe(SharedFile file) {
        Pieces pieces = file.metainfo().pieces();
        return pieces.pieceLength() <= MAX_PIECE
                && Integer.bitCount(pieces.pieceLength()) == 1
                && pieces.count() <= MAX_PIECES;
    }

    /** @param readBytes neighbouring pieces are read together up to this size */
    BulkUploads(
            SharedFile file,
            String taker,
            Rtc.Channel bulk,
            Consumer<JsonNode> say,
            Consumer<String> fail,
            int readBytes) {
        this.fail = fail;
        this.file = file;
        this.taker = taker;
        this.bulk = bulk;
        this.say = say;
        this.readBytes = readBytes;
        count = file.metainfo().pieces().count();
        pieceLength = file.metainfo().pieces().pieceLength();
        verified = file.verified();
        stopListening = file.onVerified(index -> {
            verified.set(index);
            untold.set(index);
        });
        var bits = new byte[Math.ceilDiv(count, Byte.SIZE)];
        verified.stream().forEach(index -> bits[index >> 3] |= (byte) (0x80 >> (index & 7)));
        say.accept(Json.message("bitfield")
                .put("count", count)
                .put("shardSize", sizeOf(0, 1))
                .put("bits", Base64.getEncoder().encodeToString(bits)));
    }

    /** Announces the pieces that were verified since the last call. */
    void tellNews() {
        while (!untold.isEmpty()) {
            int[] some = untold.stream().limit(MAX_HAVES).toArray();
            ObjectNode have = Json.message("have");
            var indices = have.putArray("shardIndices");
            for (int index : some) {
                indices.add(index);
                untold.clear(index);
            }
            say.accept(have);
        }
    }

    /** @throws MalformedException for pieces that the file lacks, or too many */
    void want(JsonNode message) {
        int first = Json.integer(message, "shardIndex", 0, count - 1);
        int run = message.has("count") ? Json.integer(message, "count", 1, Math.min(MAX_RUN, count - first)) : 1;
        for (int index = first; index < first + run; index++) {
            if (verified.get(index)) {
                wanted.add(index);
            } else {
                say.accept(Json.message("reject").put("shardIndex", index));
            }
        }
        if (wanted.size() > MAX_WANTED) {
            throw new MalformedException("it made more than " + MAX_WANTED + " requests at once");
        }
        pump();
    }

    void cancel(JsonNode message) {
        wanted.remove(Json.integer(message, "shardIndex", 0, count - 1));
    }

    void close() {
        wanted.clear();
        stopListening.run();
        file.left(taker);
    }

    private void pump() {
        while (underWay < READ_AHEAD && !wanted.isEmpty()) {
            int first = wanted.removeFirst();
            int end = first + 1;
            while ((long) (end + 1 - first) * pieceLength <= readBytes
                    && !wanted.isEmpty()
                    && wanted.getFirst() == end) {
                end = wanted.removeFirst() + 1;
            }
            upload(first, end);
        }
    }

    private void upload(int first, int end) {
        int size = sizeOf(first, end);
        underWay += size;
        file.upload(taker, (long) first * pieceLength, size, bytes -> send(first, bytes))
                .onComplete(done -> {
                    underWay -= size;
                    if (done.succeeded()) {
                        pump();
                    } else {
                        fail.accept(
                                "the file cannot be handed out: " + done.cause().getMessage());
                    }
                });
    }

    private Future<Void> send(int first, ByteBuffer bytes) {
        var sent = new ArrayList<Future<Void>>();
        int chunk = Math.min(Rtc.CHUNK, pieceLength);
        for (int at = 0; at < bytes.remaining(); at += chunk) {
            ByteBuffer head = ByteBuffer.allocate(2 * Integer.BYTES)
                    .putInt(first + at / pieceLength)
                    .putInt(at % pieceLength)
                    .flip();
            sent.add(bulk.send(head, bytes.slice(bytes.position() + at, Math.min(chunk, bytes.remaining() - at))));
        }
        return Future.join(sent).mapEmpty();
    }

    private int sizeOf(int first, int end) {
        return (int) (Math.min((long) end * pieceLength, file.metainfo().length()) - (long) first * pieceLength);
    }
}
