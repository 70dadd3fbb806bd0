package shoal.core.relay;

import shoal.codec.base.Endpoint;

/** One way for datagrams to a peer. */
public sealed interface Route {
    /** @param address an IP address, never a name */
    record Direct(Endpoint address) implements Route {}

    /**
     * @param relay the caller's number for one of its relays
     * @param tcp whether this side reaches the relay over TCP
     */
    record Relayed(int relay, boolean tcp) implements Route {}
}
