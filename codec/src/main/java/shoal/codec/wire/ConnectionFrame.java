package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.util.List;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;

/** A frame of the handshake, of relays or of hole punching. */
public sealed interface ConnectionFrame extends Frame {
    /**
     * The first frame of a connection, from the side that opened it.
     *
     * @param software name and version, for the reader of a log
     * @param cluster the cluster it belongs to; empty for a tool that belongs to none
     * @param endpoints where it takes connections, none if it doesn't
     * @param secretProof HMAC-SHA256 of the cluster's secret over both node ids; {@link Hash256#ZERO} without a secret
     */
    record Hello(
            String software,
            Role role,
            String cluster,
            List<Endpoint> endpoints,
            Hash256 secretProof,
            Introduction introduction)
            implements ConnectionFrame {
        public Hello {
            requireText("software", software, MAX_TEXT_BYTES);
            requireText("cluster", cluster, MAX_TEXT_BYTES);
            requireRange("endpoints", endpoints.size(), 0, Contact.MAX_ENDPOINTS);
            endpoints = List.copyOf(endpoints);
        }
    }

    /**
     * The answer to {@link Hello}.
     *
     * @param observed the address that the connection came from
     * @param busMembers TCP addresses through which the cluster's event bus is joined; empty for a stranger to the cluster
     * @param secretProof as in {@link Hello}, with the ids in the other order
     */
    record Welcome(
            String software,
            Role role,
            String cluster,
            List<Endpoint> endpoints,
            Endpoint observed,
            List<Endpoint> busMembers,
            Hash256 secretProof,
            Introduction introduction)
            implements ConnectionFrame {
        public static final int MAX_BUS_MEMBERS = 32;

        public Welcome {
            requireText("software", software, MAX_TEXT_BYTES);
            requireText("cluster", cluster, MAX_TEXT_BYTES);
            requireRange("endpoints", endpoints.size(), 0, Contact.MAX_ENDPOINTS);
            requireRange("bus members", busMembers.size(), 0, MAX_BUS_MEMBERS);
            endpoints = List.copyOf(endpoints);
            busMembers = List.copyOf(busMembers);
        }
    }

    /** The answer to any question that can't be answered; the last frame of its stream where the stream is one question. */
    record Refused(ErrorCode code, String message) implements ConnectionFrame {
        public Refused {
            requireText("message", message, MAX_TEXT_BYTES);
        }
    }

    /**
     * Asks a relay to pass packets on for the sender, as long as this stream stays open.
     *
     * @param salt {@link Hash256#ZERO} to be found by the node id. A process that takes no connections sends random bytes, so that it
     *     does not take the place of another one with the same key.
     */
    record RelayRegister(Hash256 salt) implements ConnectionFrame {}

    /**
     * The relay agrees.
     *
     * @param ticket names the registration in datagrams
     * @param key authenticates the datagrams that bind the ticket to an address
     */
    record RelayRegistered(long ticket, Hash256 key) implements ConnectionFrame {}

    /**
     * Asks a relay to open a second UDP port, and to wait there for a datagram with the nonce.
     *
     * @param knock whether the relay first sends that datagram from there to the address that this connection comes from
     */
    record RelayCheck(long nonce, boolean knock) implements ConnectionFrame {}

    /** The relay waits on this port, and has knocked from it if it was asked to. */
    record RelayChecking(int port) implements ConnectionFrame {
        public RelayChecking {
            requireRange("port", port, 1, 65_535);
        }
    }

    /** The address from which the nonce came to the relay's second port. */
    record RelayChecked(Endpoint observed) implements ConnectionFrame {}

    /**
     * Tells the peer of a link where direct paths may lead. It is sent again when the addresses change.
     *
     * @param key authenticates the sender's probes and answers
     * @param salt as in the sender's {@link RelayRegister}
     * @param own the addresses of the sender's network interfaces
     * @param outer the addresses that routers give the sender
     */
    record PathOffer(Hash256 key, Hash256 salt, List<Endpoint> own, List<Endpoint> outer) implements ConnectionFrame {
        public PathOffer {
            requireRange("own addresses", own.size(), 0, Contact.MAX_ENDPOINTS);
            requireRange("outer addresses", outer.size(), 0, Contact.MAX_ENDPOINTS);
            own = List.copyOf(own);
            outer = List.copyOf(outer);
        }
    }

    /** Both sides of a link begin to probe the other's outer addresses at this time of the receiver's clock. */
    record PunchAt(long nanos) implements ConnectionFrame {}

    /** Asks the peer to open a TCP connection to an address of the sender. */
    record DialBack(Endpoint address) implements ConnectionFrame {}

    /**
     * @param failure why the connection was not made; empty if it was
     * @param bus the address of the answering machine's own event bus
     */
    record DialedBack(String failure, Endpoint bus) implements ConnectionFrame {
        public DialedBack {
            requireText("failure", failure, MAX_TEXT_BYTES);
        }
    }
}
