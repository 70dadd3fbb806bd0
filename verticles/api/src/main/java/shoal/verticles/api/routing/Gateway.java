package shoal.verticles.api.routing;

import io.vertx.core.Future;
import java.util.Comparator;
import java.util.List;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;

/** Stands in for a coordinator on a member that has none: it tells the swarm's state as the coordinators tell it. One event loop. */
public record Gateway(CommandBus bus, ProxyClient proxy) {
    public void start() {
        bus.answerLocally(Addresses.SWARM_STATE, _ -> proxy.models().map(Gateway::state));
        bus.answerLocally(Addresses.WORK, _ -> Future.succeededFuture(Local.Work.NONE));
    }

    /** It never accepts a request itself, so each one is forwarded. */
    private static Local.SwarmState state(List<ProxyClient.Served> served) {
        return served.stream()
                .map(ProxyClient.Served::card)
                .min(Comparator.comparing((ModelCard card) -> !card.ready())
                        .thenComparing(card -> !card.facts().capabilities().contains("completion"))
                        .thenComparing(ModelCard::file))
                .map(card -> new Local.SwarmState(
                        card.file(),
                        card.facts(),
                        card.ready(),
                        false,
                        card.ready() ? "" : "the swarm is not ready; shoal status says why.",
                        0,
                        List.of()))
                .orElse(new Local.SwarmState(
                        null,
                        null,
                        false,
                        false,
                        "no coordinator of the swarm answers. Is the owner's machine running?",
                        0,
                        List.of()));
    }
}
