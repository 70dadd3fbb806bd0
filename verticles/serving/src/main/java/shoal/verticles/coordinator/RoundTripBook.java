package shoal.verticles.coordinator;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.verticles.peer.Peers;
import shoal.verticles.peer.RoundTrips;

/** Has round trips measured: between this machine and each node, and, while these are not too many, between all of them. One event loop. */
final class RoundTripBook {
    private static final Logger LOG = LoggerFactory.getLogger(RoundTripBook.class);
    private static final Duration PING_TIMEOUT = Duration.ofSeconds(5);
    private static final int MAX_PAIRWISE = 16;

    private final Peers endpoint;
    private final Commands commands;
    private final int samples;
    private final Duration fresh;
    private final Map<Set<NodeId>, Deque<Long>> trips = new HashMap<>();
    private final Map<Set<NodeId>, Long> measuredAt = new HashMap<>();

    /**
     * @param samples of so many last measurements the fastest counts
     * @param fresh for how long a way with that many is not measured again
     */
    RoundTripBook(Peers endpoint, Commands commands, int samples, Duration fresh) {
        this.endpoint = endpoint;
        this.commands = commands;
        this.samples = samples;
        this.fresh = fresh;
    }

    /** In nanoseconds, for the pairs that have been measured. */
    Map<Set<NodeId>, Long> known() {
        var fastest = new HashMap<Set<NodeId>, Long>();
        trips.forEach((pair, last) -> fastest.put(pair, Collections.min(last)));
        return fastest;
    }

    /** Measures the ways that are due. The future never fails. */
    Future<?> measure(List<Result.Capabilities> nodes) {
        long now = System.nanoTime();
        var contacts = nodes.stream().map(Result.Capabilities::contact).toList();
        boolean pairwise = contacts.size() <= MAX_PAIRWISE;
        var asking = new ArrayList<Future<?>>();
        var mine = contacts.stream()
                .filter(contact -> !isFresh(endpoint.nodeId(), contact.id(), now))
                .toList();
        if (!mine.isEmpty()) {
            asking.add(RoundTrips.measure(endpoint, mine)
                    .onSuccess(found -> found.forEach((node, nanos) -> learn(endpoint.nodeId(), node, nanos))));
        }
        for (int i = 0; pairwise && i < contacts.size(); i++) {
            NodeId node = contacts.get(i).id();
            List<Contact> others = contacts.subList(i + 1, contacts.size()).stream()
                    .filter(contact -> !isFresh(node, contact.id(), now))
                    .toList();
            if (!others.isEmpty()) {
                asking.add(commands.ask(node, new Command.PingPeers(others), Result.RoundTrips.class, PING_TIMEOUT)
                        .onSuccess(found -> found.peers()
                                .forEach(
                                        trip -> learn(node, trip.node(), TimeUnit.MICROSECONDS.toNanos(trip.micros()))))
                        .onFailure(failure -> LOG.debug("no round found: {}", failure.getMessage())));
            }
        }
        return Future.join(asking).otherwiseEmpty();
    }

    private boolean isFresh(NodeId a, NodeId b, long now) {
        if (a.equals(b)) {
            return true;
        }
        Set<NodeId> pair = Set.of(a, b);
        Deque<Long> last = trips.get(pair);
        return last != null && last.size() == samples && now - measuredAt.getOrDefault(pair, now) < fresh.toNanos();
    }

    private void learn(NodeId from, NodeId to, long nanos) {
        if (!from.equals(to)) {
            Deque<Long> last = trips.computeIfAbsent(Set.of(from, to), _ -> new ArrayDeque<>());
            last.addLast(nanos);
            if (last.size() > samples) {
                last.removeFirst();
            }
            measuredAt.put(Set.of(from, to), System.nanoTime());
        }
    }
}
