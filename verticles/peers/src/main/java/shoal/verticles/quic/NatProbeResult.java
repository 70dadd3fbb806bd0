package shoal.verticles.quic;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;

/**
 * The result of a NAT probe: what a network allows, as a relay sees it from the outside.
 *
 * @param outer where the relay sees this machine's datagrams come from; null if UDP does not reach it
 * @param udpFailure why not, or why the relay made no further checks; else empty
 * @param tcpFailure why the relay is not reached over TCP; empty if it is
 * @param datagramBytes the largest datagram that QUIC's path MTU discovery got through; 0 if unknown
 */
public record NatProbeResult(
        @Nullable Endpoint outer,
        String udpFailure,
        String tcpFailure,
        Mapping mapping,
        Strangers strangers,
        int datagramBytes) {

    /** How a router chooses the outer port (RFC 4787, section 4.1). */
    public enum Mapping {
        UNKNOWN,
        /** The relay sees an address of this machine. */
        NONE,
        SAME_FOR_ALL,
        NEW_FOR_EACH
    }

    /** What happens to a datagram from a port that this machine has not written to. */
    public enum Strangers {
        UNKNOWN,
        GET_IN,
        DROPPED,
        /** It is refused, and this machine's own datagrams to that port then get another outer port. */
        SPOIL_THE_MAPPING
    }
}
