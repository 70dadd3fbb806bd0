package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.Varint;

/** A frame of envelopes, orders or a swarm's records. */
public sealed interface MembershipFrame extends Frame {
    /** A request, its reply, or a broadcast, as the event bus would carry it. */
    record Envelope(String json) implements MembershipFrame {
        public static final int MAX_BYTES = 64 * 1024;

        public Envelope {
            requireText("envelope", json, MAX_BYTES);
        }
    }

    /**
     * Asks the owner for a membership of the connection's key.
     *
     * @param ticket the secret of an invitation code
     * @param standbyBytes how large a model the machine would keep whole in order to stand by; 0 for none
     * @param addresses where the machine's node will listen
     */
    record Redeem(ByteBuffer ticket, String name, long standbyBytes, boolean reachable, List<Endpoint> addresses)
            implements MembershipFrame {
        public static final int TICKET_BYTES = 10;
        public static final int MAX_NAME_BYTES = 128;

        public Redeem {
            requireRange("ticket size", ticket.remaining(), TICKET_BYTES, TICKET_BYTES);
            requireText("name", name, MAX_NAME_BYTES);
            requireRange("standby bytes", standbyBytes, 0, Varint.MAX);
            requireRange("endpoints", addresses.size(), 0, Contact.MAX_ENDPOINTS);
            addresses = List.copyOf(addresses);
        }
    }

    /** The answer to {@link Redeem}: the signed membership, and the roster that lists it. */
    record Admitted(ByteBuffer membership, RosterNews roster) implements MembershipFrame {
        public static final int MAX_MEMBERSHIP_BYTES = 1024;

        public Admitted {
            requireRange("membership size", membership.remaining(), 1, MAX_MEMBERSHIP_BYTES);
        }
    }

    /**
     * The newest signed roster that the sender has; the answer is the receiver's.
     *
     * @param epochSeconds the sender's clock
     */
    record RosterNews(ByteBuffer signed, long epochSeconds) implements MembershipFrame {
        public static final int MAX_BYTES = 1 << 20;

        /** The end of the year 9999. */
        public static final long MAX_SECONDS = 253_402_300_799L;

        public RosterNews {
            requireRange("roster size", signed.remaining(), 1, MAX_BYTES);
            requireRange("time", epochSeconds, 0, MAX_SECONDS);
        }
    }

    /** A machine's part in loading on demand, which is answered with the receiver's. */
    record ModelReport(ByteBuffer report) implements MembershipFrame {
        public static final int MAX_BYTES = 1 << 20;

        public ModelReport {
            requireRange("bytes of a report", report.remaining(), 1, MAX_BYTES);
        }
    }

    /** What a user asks of the process on the same machine, or a member of the owner, as one JSON object; and its answer. */
    record Order(String json) implements MembershipFrame {
        public static final int MAX_BYTES = 1 << 20;

        public Order {
            requireText("order", json, MAX_BYTES);
        }
    }

    /**
     * A question and its answer alike.
     *
     * @param digest the SHA-256 of the sender's list
     * @param disk the sender's {@code shoal.core.models.DiskMessage}
     */
    record Models(Hash256 digest, ByteBuffer disk) implements MembershipFrame {
        public static final int MAX_BYTES = 8 << 20;

        public Models {
            requireRange("bytes of a report", disk.remaining(), 0, MAX_BYTES);
        }
    }

    /** A step in the exchange of a swarm's records, which is answered in kind. */
    record Records(ByteBuffer message) implements MembershipFrame {
        public static final int MAX_BYTES = 16 << 20;

        public Records {
            requireRange("bytes of records", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** A question or an answer by which a pull brings layers to their machines, as {@code core.models.Delivery} writes it. */
    record Delivery(ByteBuffer message) implements MembershipFrame {
        public static final int MAX_BYTES = 1 << 18;

        public Delivery {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }
}
