package shoal.verticles.coordinator.groups;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.core.group.LinkRates;
import shoal.core.member.Roster;

/**
 * The links' bandwidths that one machine's coordinators have had measured. They outlast a model's load and a node's absence, but not
 * its address. One event loop.
 */
public final class LinkBandwidthCache {
    final LinkRates rates = new LinkRates();

    private final SequencedMap<NodeId, List<String>> addresses = new LinkedHashMap<>();

    void met(Contact node) {
        List<String> now = node.endpoints().stream().map(Endpoint::host).toList();
        if (!now.equals(addresses.remove(node.id()))) {
            if (addresses.size() >= Roster.MAX_MEMBERS) {
                addresses.pollFirstEntry();
            }
            rates.retain(addresses.keySet());
        }
        addresses.put(node.id(), now);
    }
}
