package shoal.verticles.api.entrance;

import io.vertx.core.Future;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.lifecycle.ClusterState;
import shoal.core.people.People;
import shoal.core.people.Secrets;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.OriginPolicy;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.PeopleRecord;
import tools.jackson.databind.node.ObjectNode;

/** Tells a device the swarm's addresses and which authority it needs, and a page where else it can ask. */
record EntranceRoutes(
        CommandBus bus,
        Profile.Api api,
        Supplier<SwarmOrigins> known,
        @Nullable LocalSwarmRecords book) {
    void mount(Router router) {
        router.get("/v1/shoal/entrance").handler(this::entrance);
        router.get("/authority.crt").handler(this::authority);
        router.get("/v1/shoal/origins").handler(this::origins);
    }

    private void entrance(RoutingContext request) {
        PageAccessMessage.Entrance now = known.get().entrance();
        PeopleRecord people = book == null ? null : book.people();
        request.response().putHeader("Cache-Control", "no-store");
        boolean offers =
                !new OriginPolicy(api).isFromProxy(request.request()); // A proxy has its own name and certificate.
        ObjectNode json = JsonResponses.object()
                .put("lasting", offers ? now.lasting() : null)
                .put("secure", offers ? now.secure() : null)
                .put("fingerprint", offers ? now.fingerprint() : null);
        if (people != null
                && request.request().getParam("link") instanceof String hash
                && hash.matches("[0-9a-f]{64}")) {
            json.put("link_is_open", people.all().isOpenLink(Hash256.parse(hash), people.nowSeconds()));
        }
        if (people != null
                && request.request().getParam("challenge") instanceof String challenge
                && challenge.matches("[0-9a-f]{24}")) {
            proofs(people.all(), challenge).forEach(json.putArray("proofs")::add);
        }
        JsonResponses.write(request, 200, json);
    }

    /**
     * Shows a device that this machine has the hash of its ticket or key, before the device stores anything under a name that anybody could
     * answer for. Neither side gives that hash away.
     *
     * @param challenge the last 8 digits of that hash, and 16 random ones
     */
    static Stream<String> proofs(People all, String challenge) {
        return all.devices().values().stream()
                .map(device -> device.hash().toHex())
                .filter(hash -> hash.endsWith(challenge.substring(0, 8)))
                .map(hash -> Secrets.hash(challenge.substring(8) + hash.substring(0, 32))
                        .toHex());
    }

    /** By this type iOS offers to install it. */
    private void authority(RoutingContext request) {
        if (!(known.get().root() instanceof String root)) {
            throw ApiException.notFound(
                    "this machine has no certificate of the swarm's authority. Add a person first: shoal people add NAME");
        }
        request.response()
                .putHeader("Content-Type", "application/x-x509-ca-cert")
                .putHeader("Cache-Control", "no-store")
                .end(root);
    }

    private void origins(RoutingContext request) {
        SwarmOrigins now = known.get();
        HttpServerRequest http = request.request();
        request.response().putHeader("Cache-Control", "no-store");
        if (new OriginPolicy(api).isFromProxy(http)) {
            // Its client may be in another network, where the home's addresses are somebody else's.
            JsonResponses.write(
                    request,
                    200,
                    JsonResponses.object().set("origins", JsonResponses.object().arrayNode()));
            return;
        }
        // The address of this request is known to work, but the shared name may mean another machine next time.
        Stream<String> asked = Stream.ofNullable(http.authority())
                .filter(host -> now.names() == null
                        || !host.host().equalsIgnoreCase(now.names().shared()))
                .map(host -> (http.isSSL() ? "https://" : "http://") + host);
        Future<Predicate<NodeId>> living = now.others().isEmpty()
                ? Future.succeededFuture(_ -> true)
                : bus.clusterState(false).map(swarm -> id -> swarm.presence(id) != ClusterState.Presence.OFF);
        living.onFailure(request::fail).onSuccess(isOn -> {
            ObjectNode json = JsonResponses.object();
            Stream.concat(asked, now.origins(http.isSSL(), isOn)).distinct().forEach(json.putArray("origins")::add);
            now.origins(http.isSSL(), _ -> true).distinct().forEach(json.putArray("members")::add);
            Stream.of(
                            now.origins(false, _ -> true),
                            Stream.ofNullable(now.entrance().lasting()),
                            Stream.ofNullable(http.getParam("from"))
                                    .filter(from -> from.startsWith("http://") && now.hasOrigin(from)))
                    .flatMap(each -> each)
                    .distinct()
                    .forEach(json.putArray("plain")::add);
            JsonResponses.write(request, 200, json);
        });
    }
}
