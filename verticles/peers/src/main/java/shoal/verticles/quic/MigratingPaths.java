package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import org.jspecify.annotations.Nullable;
import shoal.core.relay.Mark;
import shoal.core.relay.Route;

/**
 * The paths of one endpoint, by their numbers. The dialler draws an even number, the other side has the next odd one, and a datagram
 * bears its receiver's. On the endpoint's event loop.
 */
final class MigratingPaths {
    /** Any host can begin a link, so those whose hello is not done are bounded; the oldest gives way. */
    private static final int MAX_UNPROVEN = 1024;

    /** A client pads its first packet to this size (RFC 9000, section 14.1). */
    private static final int FIRST_PACKET_BYTES = 1200;

    private final NatTraversal routing;
    private final boolean accepts;
    private final Map<Long, MigratingPath> links = new HashMap<>();
    private final SequencedSet<MigratingPath> unproven = new LinkedHashSet<>();

    MigratingPaths(NatTraversal routing, boolean accepts) {
        this.routing = routing;
        this.accepts = accepts;
    }

    MigratingPath dial(Mark peer, Route route) {
        var link = new MigratingPath(routing, DatagramMac.RANDOM.nextLong() & ~1L, peer, route);
        links.put(link.number(), link);
        return link;
    }

    /** @param sender null on a direct route, where the sender's offer tells it later */
    void received(ByteBuf datagram, Route route, @Nullable Mark sender) {
        long number = NatDatagramCodec.link(datagram);
        ByteBuf payload = NatDatagramCodec.payload(datagram);
        MigratingPath link = links.get(number);
        if (link == null
                && accepts
                && (number & 1) == 1
                && payload.readableBytes() >= FIRST_PACKET_BYTES
                && payload.getByte(0) < 0) {
            if (unproven.size() >= MAX_UNPROVEN) {
                unproven.getFirst().close();
            }
            link = new MigratingPath(routing, number, sender == null ? MigratingPath.NOBODY : sender, route);
            links.put(number, link);
            unproven.add(link);
        }
        if (link != null && payload.isReadable()) {
            link.received(payload, route);
        }
    }

    /** A relay knows no recipient for the datagram that this one answers. */
    void unknown(ByteBuf datagram) {
        MigratingPath link = links.get(NatDatagramCodec.link(datagram) ^ 1);
        if (link != null) {
            link.unknown();
        }
    }

    void proven(MigratingPath link) {
        unproven.remove(link);
    }

    void remove(MigratingPath link) {
        links.remove(link.number(), link);
        unproven.remove(link);
    }

    List<MigratingPath> all() {
        return List.copyOf(links.values());
    }
}
