package shoal.verticles.api.openai;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.ext.web.RoutingContext;
import java.util.Iterator;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.driver.FairWorkerQueue;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.util.RawValue;

/**
 * Lets a conversation go on with another model, whose coordinator fetches what the first one has kept. One event loop.
 *
 * @param fetches gives each user one at a time, so that a crowd that names one large response fetches it once
 */
record ResponseStoreSharing(ResponseStore.View store, ModelRouter models, FairWorkerQueue fetches) {
    static final String PATH = "/v1/shoal/responses/";

    /** Ids are drawn at random. Among those who are no person, to know one is the right to read it. */
    private static final Pattern ID = Pattern.compile("[a-z]{2,4}_[0-9a-f-]{24,36}");

    void tell(RoutingContext request) {
        String json = store.find(request.pathParam("id"));
        if (json == null) {
            throw ApiException.notFound("this coordinator keeps no such response or item");
        }
        JsonResponses.write(request, 200, JsonResponses.object().putRawValue("kept", new RawValue(json)));
    }

    /** Completes when the store has what the body refers to, or lacks something that no coordinator has. */
    Future<Void> fetch(ObjectNode body) {
        List<String> missing = Stream.concat(
                        Stream.of(body.path("previous_response_id")),
                        body.path("input")
                                .valueStream()
                                .filter(ResponsesApiRequest::isReference)
                                .map(item -> item.path("id")))
                .map(id -> id.asString(""))
                .filter(id -> ID.matcher(id).matches() && store.find(id) == null)
                .distinct()
                .toList();
        return missing.isEmpty()
                ? Future.succeededFuture()
                : fetches.run(store.user, () -> {
                    Promise<Void> done = Promise.promise();
                    fetch(missing.stream().filter(id -> store.find(id) == null).iterator(), done);
                    return done.future();
                });
    }

    private void fetch(Iterator<String> missing, Promise<Void> done) {
        if (!missing.hasNext()) {
            done.complete();
            return;
        }
        String id = missing.next();
        models.proxy()
                .askOthers(PATH + id, store.user, JsonBodyParser.MAX_WITH_IMAGES)
                .onFailure(done::fail)
                .onSuccess(pages -> {
                    JsonNode page = pages.stream()
                            .filter(each -> each.has("kept"))
                            .findFirst()
                            .orElse(null);
                    if (page == null) {
                        done.complete();
                    } else {
                        store.put(id, page.path("kept").toString());
                        fetch(missing, done);
                    }
                });
    }
}
