package shoal.verticles.api;

import io.vertx.ext.web.Router;
import java.util.Comparator;
import shoal.verticles.hub.Catalogue;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The short names that can be pulled, the smallest model first. */
final class CatalogueRoute {
    private CatalogueRoute() {}

    static void mount(Router router) {
        // The first use reads the catalogue from the jar.
        router.get("/v1/shoal/catalogue")
                .blockingHandler(
                        request -> {
                            ObjectNode json = JsonMapper.shared().createObjectNode();
                            ArrayNode models = json.putArray("models");
                            Catalogue.entries().stream()
                                    .sorted(Comparator.comparingLong(Catalogue.Entry::size))
                                    .forEach(entry -> models.addObject()
                                            .put("name", entry.name())
                                            .put("size", entry.size())
                                            .put("licence", entry.licence()));
                            request.response()
                                    .putHeader("Content-Type", "application/json")
                                    .end(json.toString());
                        },
                        false);
    }
}
