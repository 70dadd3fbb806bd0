package shoal.core.mainline;

import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.random.RandomGenerator;
import java.util.zip.CRC32C;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;

/**
 * Distances between ids (BEP 5), and ids that follow from an address, so that no node can choose its place in the DHT
 * (BEP 42).
 */
final class NodeIds {
    static final int BITS = 160;

    private static final int[] V4_MASK = {0x03, 0x0f, 0x3f, 0xff};
    private static final int[] V6_MASK = {0x01, 0x03, 0x07, 0x0f, 0x1f, 0x3f, 0x7f, 0xff};
    private static final int BOUND_BITS = 21;

    private NodeIds() {}

    static Comparator<Hash160> byDistanceTo(Hash160 target) {
        return (one, other) -> {
            for (int i = 0; i < Hash160.SIZE_BYTES; i++) {
                int order = (one.byteAt(i) ^ target.byteAt(i)) - (other.byteAt(i) ^ target.byteAt(i));
                if (order != 0) {
                    return order;
                }
            }
            return 0;
        };
    }

    /** How many leading bits are the same. */
    static int sharedBits(Hash160 one, Hash160 other) {
        for (int i = 0; i < Hash160.SIZE_BYTES; i++) {
            int differs = one.byteAt(i) ^ other.byteAt(i);
            if (differs != 0) {
                return 8 * i + Integer.numberOfLeadingZeros(differs) - 24;
            }
        }
        return BITS;
    }

    static Hash160 random(RandomGenerator random) {
        return withPrefix(new byte[0], 0, random);
    }

    /** A random id that begins with the first bits of prefix. */
    static Hash160 withPrefix(byte[] prefix, int bits, RandomGenerator random) {
        var id = new byte[Hash160.SIZE_BYTES];
        random.nextBytes(id);
        for (int i = 0; 8 * i < bits; i++) {
            int kept = 0xff00 >> Math.min(8, bits - 8 * i);
            id[i] = (byte) (prefix[i] & kept | id[i] & ~kept);
        }
        return Hash160.of(id, 0);
    }

    static Hash160 derive(PeerAddress address, RandomGenerator random) {
        int last = random.nextInt(256);
        byte[] id = withPrefix(checksum(address, last), BOUND_BITS, random).toBytes();
        id[Hash160.SIZE_BYTES - 1] = (byte) last;
        return Hash160.of(id, 0);
    }

    /** Any id fits an address of a local network. */
    static boolean fits(Hash160 id, PeerAddress address) {
        return address.isLocal()
                || sharedBits(id, Hash160.of(checksum(address, id.byteAt(Hash160.SIZE_BYTES - 1)), 0)) >= BOUND_BITS;
    }

    /** The CRC in the first 4 of 20 bytes. */
    private static byte[] checksum(PeerAddress address, int lastByte) {
        int[] mask = address.isV6() ? V6_MASK : V4_MASK;
        byte[] ip = address.ip();
        var crc = new CRC32C();
        for (int i = 0; i < mask.length; i++) {
            crc.update(ip[i] & mask[i] | (i == 0 ? (lastByte & 7) << 5 : 0));
        }
        return ByteBuffer.allocate(Hash160.SIZE_BYTES)
                .putInt((int) crc.getValue())
                .array();
    }
}
