package shoal.verticles.coordinator.groups;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;
import shoal.codec.wire.StreamKind;
import shoal.core.group.Distances;
import shoal.core.group.LinkRates;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.peer.PeerNetwork;

/** Has the nodes measure the links that tensor-parallel groups would use. One event loop. */
final class LinkProber {
    private static final Logger LOG = LoggerFactory.getLogger(LinkProber.class);
    private static final Duration ANSWER = Duration.ofSeconds(5);

    private final PeerNetwork endpoint;
    private final NodeDiscovery members;
    private final Distances distances = new Distances();
    private final LinkBandwidthCache links;
    private final LinkRates rates;

    /** Rounds of measuring rates follow each other, since each would lower the other. */
    private Future<?> gauging = Future.succeededFuture();

    LinkProber(PeerNetwork endpoint, NodeDiscovery members, LinkBandwidthCache links) {
        this.links = links;
        rates = links.rates;
        this.endpoint = endpoint;
        this.members = members;
    }

    Distances distances() {
        return distances;
    }

    LinkRates rates() {
        return rates;
    }

    /** Times those of the ways that are due. The future never fails. */
    Future<?> measure(Set<Distances.Way> ways) {
        distances.retain(members.ids());
        var asked = new ArrayList<Future<?>>();
        for (Distances.Way way : ways) {
            Result.Capabilities from = members.get(way.from());
            Result.Capabilities to = members.get(way.to());
            if (from != null && to != null && distances.isDue(way, System.nanoTime())) {
                asked.add(ask(from.contact(), to.contact())
                        .onSuccess(found -> distances.timed(way, found, System.nanoTime()))
                        .onFailure(failure -> failed(way, Bounds.printable(String.valueOf(failure.getMessage())))));
            }
        }
        return Future.join(asked).otherwiseEmpty();
    }

    /**
     * Measures the rates of those ways that are due. Ways without a common end are measured at once. The future never fails.
     *
     * @param answering no measurement begins while this holds
     */
    Future<?> gauge(Set<Distances.Way> ways, BooleanSupplier answering) {
        gauging = gauging.transform(_ -> {
            members.working().forEach(node -> links.met(node.contact()));
            var free = new HashMap<NodeId, Future<?>>();
            for (Distances.Way way : ways) {
                Future<?> done = Future.join(
                                free.getOrDefault(way.from(), Future.succeededFuture()),
                                free.getOrDefault(way.to(), Future.succeededFuture()))
                        .transform(_ -> answering.getAsBoolean() ? Future.succeededFuture() : gauge(way));
                free.put(way.from(), done);
                free.put(way.to(), done);
            }
            return Future.join(List.copyOf(free.values())).otherwiseEmpty();
        });
        return gauging;
    }

    private Future<Void> gauge(Distances.Way way) {
        Result.Capabilities from = members.get(way.from());
        Result.Capabilities to = members.get(way.to());
        if (from == null || to == null || !rates.isDue(way, System.nanoTime())) {
            return Future.succeededFuture();
        }
        return endpoint.connect(from.contact())
                .compose(peer -> peer.ask(
                                StreamKind.GROUP, GroupCodec.write(new GroupMessage.Gauge(to.contact())), ANSWER)
                        .map(GroupCodec::read))
                .timeout(ANSWER.toMillis(), TimeUnit.MILLISECONDS)
                .compose(answer -> answer instanceof GroupMessage.Rate found
                        ? Future.succeededFuture(found)
                        : Future.failedFuture("it answered another question"))
                .onSuccess(found -> {
                    rates.measured(way, found, System.nanoTime());
                    LOG.info("{} carries {} Mbit/s", name(way), found.bitsPerSecond() / 1_000_000);
                })
                .onFailure(failure -> {
                    rates.failed(way, System.nanoTime());
                    LOG.info(
                            "{} was not measured: {}",
                            name(way),
                            Bounds.printable(String.valueOf(failure.getMessage())));
                })
                .mapEmpty();
    }

    private static String name(Distances.Way way) {
        return "the link from node " + way.from().toShortHex() + " to "
                + way.to().toShortHex();
    }

    private Future<GroupMessage.Distance> ask(Contact from, Contact to) {
        return endpoint.connect(from)
                .compose(peer -> peer.ask(StreamKind.GROUP, GroupCodec.write(new GroupMessage.Survey(to)), ANSWER))
                .timeout(ANSWER.toMillis(), TimeUnit.MILLISECONDS)
                .compose(frame -> GroupCodec.read(frame) instanceof GroupMessage.Distance found
                        ? Future.succeededFuture(found)
                        : Future.failedFuture("it answered another question"));
    }

    private void failed(Distances.Way way, String why) {
        int before = distances.unreachable().size();
        distances.failed(way, why, System.nanoTime());
        if (distances.unreachable().size() > before) {
            LOG.info(
                    "nodes {} and {} cannot compute together: {}",
                    way.from().toShortHex(),
                    way.to().toShortHex(),
                    why);
        }
    }
}
