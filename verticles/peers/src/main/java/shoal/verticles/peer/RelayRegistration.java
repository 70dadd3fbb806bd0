package shoal.verticles.peer;

import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;

/**
 * This process's registration at a relay.
 *
 * @param relay as it was named
 * @param id the relay's node id; this process's own where the address leads to itself
 * @param observed where the relay sees this process's packets come from; over TCP its port is of no use to others
 */
public record RelayRegistration(Endpoint relay, NodeId id, Endpoint observed, boolean tcp) {}
