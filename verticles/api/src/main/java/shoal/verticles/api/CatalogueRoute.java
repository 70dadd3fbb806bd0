package shoal.verticles.api;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.ext.web.RoutingContext;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.forecast.ModelRecommendation;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.forecast.PlacementForecast;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.hub.ModelCatalogue;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The short names that can be pulled: first those that fit this swarm, and the smallest first. One event loop. */
final class CatalogueRoute {
    private record Offer(
            ModelCatalogue.Entry entry, @Nullable PlacementForecast forecast) {}

    private final Vertx vertx;
    private final CommandBus bus;

    /** Requests that come while the machines are asked share that answer. */
    private @Nullable Future<ObjectNode> latest;

    CatalogueRoute(Vertx vertx, CommandBus bus) {
        this.vertx = vertx;
        this.bus = bus;
    }

    void answer(RoutingContext request) {
        if (latest == null || latest.isComplete()) {
            // The first use reads the catalogue from the jar.
            latest = vertx.executeBlocking(
                            () -> ModelCatalogue.entries().stream()
                                    .map(ModelRequirements::of)
                                    .toList(),
                            false)
                    .compose(this::survey)
                    .compose(swarm -> vertx.executeBlocking(() -> list(swarm.orElse(null)), false));
        }
        latest.onFailure(request::fail).onSuccess(json -> JsonResponses.write(request, 200, json));
    }

    /** A role knows no members, and a machine that is still starting takes no orders. The names are of use all the same. */
    private Future<Optional<SwarmCapacity>> survey(List<ModelRequirements> models) {
        return bus.give(SwarmCapacity.order(models))
                .map(told -> Optional.of(SwarmCapacity.of(told)))
                .otherwise(Optional.empty());
    }

    private static ObjectNode list(@Nullable SwarmCapacity swarm) {
        ObjectNode json = JsonResponses.object();
        ArrayNode models = json.putArray("models");
        if (swarm != null) {
            ModelRecommendation.of(swarm).stream()
                    .map(ModelRecommendation::toJson)
                    .forEach(json.putArray("picks")::add);
        }
        ModelCatalogue.entries().stream()
                .map(entry -> new Offer(entry, swarm == null ? null : swarm.forecast(ModelRequirements.of(entry))))
                .sorted(Comparator.comparing(
                                (Offer offer) -> offer.forecast() instanceof PlacementForecast known && !known.fits())
                        .thenComparingLong(offer -> offer.entry().size()))
                .forEach(offer -> {
                    ObjectNode model = models.addObject()
                            .put("name", offer.entry().name())
                            .put("size", offer.entry().size())
                            .put("licence", offer.entry().licence())
                            .put("embeds", offer.entry().embeds());
                    offer.entry().capabilities().forEach(model.putArray("capabilities")::add);
                    if (offer.forecast() instanceof PlacementForecast forecast) {
                        model.put("fit", forecast.where())
                                .put("speed", forecast.speed())
                                .setAll(forecast.toJson());
                    }
                });
        return json;
    }
}
