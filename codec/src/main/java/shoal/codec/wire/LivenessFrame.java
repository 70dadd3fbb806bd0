package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;

/** A frame of heartbeats, leases or Wake-on-LAN. */
public sealed interface LivenessFrame extends Frame {
    /**
     * A heartbeat: a coordinator asks a machine whether it is alive.
     *
     * @param epoch the newest that the asker gave out; a node does not obey an asker whose epoch is older than another's
     * @param number counts the questions on this stream
     */
    record Beat(Epoch epoch, int number) implements LivenessFrame {
        public Beat {
            requireRange("number", number, 0, Integer.MAX_VALUE);
        }
    }

    /**
     * The answer, or, unasked, the news that the machine's availability has changed.
     *
     * @param number of the beat that it answers; that of the last one if it was not asked for
     * @param epoch the newest that the machine heard of, from whomever
     * @param wirePort TCP port that takes connections for as long as the process lives, 0 for none
     */
    record BeatBack(int number, Epoch epoch, Availability availability, int wirePort) implements LivenessFrame {
        public BeatBack {
            requireRange("number", number, 0, Integer.MAX_VALUE);
            requireRange("wire port", wirePort, 0, 65_535);
        }
    }

    /**
     * Asks a node which coordinator of a model it backs.
     *
     * @param claim null unless the sender leads; a leader that sends none has stepped down
     */
    record AskLease(Hash256 model, @Nullable LeaseClaim claim) implements LivenessFrame {}

    /**
     * The answer to {@link AskLease}.
     *
     * @param holder the coordinator that the node backs, or null; seniority and settled are from its last claim
     * @param silenceMillis since that claim
     * @param fence the latest term in which the node has backed another than the asker, or an earlier process of it
     */
    record Lease(@Nullable NodeId holder, int seniority, boolean settled, long silenceMillis, int fence)
            implements LivenessFrame {
        public Lease {
            requireRange("seniority", seniority, 0, Integer.MAX_VALUE);
            requireRange("silence", silenceMillis, 0, Varint.MAX);
            requireRange("fence", fence, 0, Integer.MAX_VALUE);
        }
    }

    /** To a machine that wants to leave or to rest: nothing is computed on it any more. */
    record Relieved(Epoch epoch) implements LivenessFrame {}

    /** A machine's owner wants it for something else, or gives it back. */
    record Rest(boolean rest) implements LivenessFrame {}

    /**
     * To the owner: it is so.
     *
     * @param relieved whether its coordinators have taken their work back; false if none answered in time
     */
    record Rested(Availability availability, boolean relieved) implements LivenessFrame {}

    /** A coordinator asks whether a node may be woken. The answer is a {@link WakeOffer}, or a {@link WakeDone} that says no. */
    record AskWakeOffer() implements LivenessFrame {}

    /** The MAC address that a magic packet must name, and the IPv4 subnet in which it must be sent. */
    record WakeOffer(long mac, int network, int prefixLength) implements LivenessFrame {
        public static final int MIN_PREFIX = 8;
        public static final int MAX_PREFIX = 30;

        public WakeOffer {
            requireRange("MAC address", mac, 0, (1L << 48) - 1);
            requireRange("prefix length", prefixLength, MIN_PREFIX, MAX_PREFIX);
        }

        public String macText() {
            return HexFormat.ofDelimiter(":")
                    .formatHex(ByteBuffer.allocate(8).putLong(mac).array(), 2, 8);
        }
    }

    /** A coordinator asks for a magic packet, which the receiver sends only if it is in that subnet. */
    record WakeNeighbour(WakeOffer sleeper) implements LivenessFrame {}

    /** The last frame of an answer: whether the packet was sent, or whether woken nodes have made the swarm ready. */
    record WakeDone(boolean succeeded) implements LivenessFrame {}

    /** A request needs the nodes of this coordinator. */
    record NeedNodes() implements LivenessFrame {}

    /** Why a {@link NeedNodes} waits. */
    record WakingNodes(String reason) implements LivenessFrame {
        public WakingNodes {
            requireText("reason", reason, MAX_TEXT_BYTES);
        }
    }
}
