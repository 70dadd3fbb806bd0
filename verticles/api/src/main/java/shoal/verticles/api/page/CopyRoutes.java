package shoal.verticles.api.page;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteRange;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Urgency;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.sending.FileResponses;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import tools.jackson.databind.node.ObjectNode;

/**
 * Lets a page copy a small model to its device. This machine is the page's web seed, and first fetches from the other machines what it
 * lacks itself. Every request shows a key like any other, so a copy needs no tracker and no port of its own.
 */
public final class CopyRoutes {
    /** The largest file that wllama loads. */
    static final long MAX_BYTES = 2_000_000_000L;

    private static final String PATH = "/v1/shoal/copies/:digest";

    private final CommandBus bus;
    private final @Nullable ModelFileStore store;
    private final Supplier<ModelList> models;
    private final ClusterStateView clusterView;
    private final FileResponses responses;
    private final boolean hasWebRtc;

    /** @param store null where the list of models is always empty */
    public CopyRoutes(
            CommandBus bus,
            @Nullable ModelFileStore store,
            Supplier<ModelList> models,
            ClusterStateView clusterView,
            Profile profile) {
        this.bus = bus;
        this.store = store;
        this.models = models;
        this.clusterView = clusterView;
        responses = new FileResponses(bus, profile.upload());
        hasWebRtc = profile.webrtc().enabled();
    }

    /** @param hasTabs whether tabs are introduced to each other, and so learn each other's addresses */
    record Copy(FileEntry file, boolean hasTabs) {}

    public void mount(Router router, PeerRoute peers, JsonBodyParser bodies) {
        var lobby = new TabLobby();
        router.get(PATH).handler(admitted((request, copy) -> invite(request, copy, peers)));
        router.get(PATH + "/torrent").handler(admitted(this::sendTorrent));
        router.get(PATH + "/file").handler(admitted(this::sendFile));
        router.get(PATH + "/tabs").handler(admitted((request, copy) -> {
            lobby.enter(request, roomOf(copy));
            return Future.succeededFuture();
        }));
        router.post(PATH + "/tabs")
                .handler(admitted((request, copy) -> bodies.read(request)
                        .map(signal -> JsonResponses.object().put("passed", lobby.pass(roomOf(copy), signal)))
                        .onSuccess(json -> JsonResponses.write(request, 200, json))));
    }

    private Handler<RoutingContext> admitted(BiFunction<RoutingContext, Copy, Future<?>> answer) {
        return request -> clusterView
                .whole(false)
                .map(swarm -> allowed(request, swarm.inventory().isPrivate()))
                .compose(copy -> answer.apply(request, copy).mapEmpty())
                .onFailure(request::fail);
    }

    private Future<?> invite(RoutingContext request, Copy copy, PeerRoute peers) {
        return metainfo(request, copy.file).onSuccess(file -> {
            ObjectNode json = JsonResponses.object()
                    .put("magnet", file.magnetLink().toString())
                    .put("tabs", copy.hasTabs);
            request.response().putHeader("Cache-Control", "no-store");
            JsonResponses.write(request, 200, copy.hasTabs ? peers.withIce(json) : json);
        });
    }

    private Future<?> sendTorrent(RoutingContext request, Copy copy) {
        return metainfo(request, copy.file)
                .onSuccess(file -> FileResponses.sendBytes(
                        request.vertx(), request.request(), "application/x-bittorrent", file.toTorrent()));
    }

    private Future<?> sendFile(RoutingContext request, Copy copy) {
        return responses.sendFile(
                request.request(),
                copy.file.piecesRoot(),
                copy.file.size(),
                range -> locate(request, copy.file, range));
    }

    private Copy allowed(RoutingContext request, boolean isPrivate) {
        if (!PageFiles.HAS_WLLAMA) {
            throw ApiException.of(
                    501, "not_implemented", "this Shoal was built without wllama. Build it on a machine that has npm");
        }
        requireRights(ApiKeyAuthenticator.personOf(request), isPrivate);
        Stream<ModelFiles> listed = models.get().listed().stream().flatMap(entry -> Stream.ofNullable(entry.files()));
        return new Copy(weightsOf(listed, request.pathParam("digest")), hasWebRtc && !isPrivate);
    }

    /** @param person null for a client that needs no key, or has the machine's own */
    static void requireRights(@Nullable Person person, boolean isPrivate) {
        if (person != null && person.dailyTokens() > 0) {
            throw forbidden(
                    "a model on this device would answer beyond your daily limit", person, "--daily-tokens none");
        }
        if (person != null && isPrivate && !person.mayManage()) {
            throw forbidden("a private swarm gives its models only to those who manage them", person, "--manage");
        }
    }

    /** Only a listed model is found, and none of the store's other files. */
    static FileEntry weightsOf(Stream<ModelFiles> listed, String digest) {
        ModelFiles model = listed.filter(files -> files.identity().toHex().equals(digest))
                .findFirst()
                .orElseThrow(() -> ApiException.of(
                        404, "model_not_found", "the swarm does not have this model any more. Keep another"));
        if (model.overlays().adapter() != null) {
            throw ApiException.refused("this model has an adapter, which a browser cannot run. Keep its base model");
        }
        if (model.weights().size() > MAX_BYTES) {
            throw ApiException.refused("this model has over 2 GB, which a browser cannot run. Keep a smaller one");
        }
        return model.weights();
    }

    private static ApiException forbidden(String why, Person person, String option) {
        return ApiException.of(
                403,
                "permission_error",
                why + ". The swarm's owner can allow it: shoal people set " + person.name() + " " + option);
    }

    private static String roomOf(Copy copy) {
        if (!copy.hasTabs) {
            throw ApiException.of(
                    403, "permission_error", "no tabs are introduced in a private swarm, or with webrtc.enabled off");
        }
        return copy.file.piecesRoot().toHex();
    }

    /** Under the swarm's name for the file, so that every machine gives the same info-hash. */
    private Future<Metainfo> metainfo(RoutingContext request, FileEntry file) {
        Supplier<Future<Metainfo>> look = () -> request.vertx()
                .executeBlocking(() -> stored(file).metainfo().plain().named(file.name()), false);
        return look.get()
                .recover(_ ->
                        fetch(request, file, new TransferMessage.Part.Header()).compose(_ -> look.get()));
    }

    private Future<Path> locate(RoutingContext request, FileEntry file, ByteRange range) {
        return request.vertx()
                .executeBlocking(() -> intact(file, range), false)
                .recover(_ -> fetch(request, file, new TransferMessage.Part.Ranges(List.of(range))));
    }

    /** A page asks no source again that has sent it a damaged piece, so the store checks them first. */
    private Path intact(FileEntry file, ByteRange range) throws IOException {
        long first = range.offset() / Pieces.BLOCK_SIZE;
        Objects.requireNonNull(store).pieces().read(file.piecesRoot(), first, (int)
                (Math.ceilDiv(range.end(), Pieces.BLOCK_SIZE) - first));
        return stored(file).path();
    }

    private StoredFile stored(FileEntry file) {
        return Objects.requireNonNull(store).find(file.piecesRoot()).orElseThrow();
    }

    private Future<Path> fetch(RoutingContext request, FileEntry file, TransferMessage.Part part) {
        var wish = TransferMessage.FetchFile.of(file, part).as(Urgency.SOON);
        request.addEndHandler(ended -> {
            if (ended.failed()
                    && part instanceof TransferMessage.Part.Ranges) { // Other pages may wait for the same header.
                bus.tell(BusAddresses.FETCH_WITHDRAWN, wish);
            }
        });
        return bus.ask(BusAddresses.FETCH, wish)
                .map(TransferMessage.FileFetched::path)
                .recover(failure -> Future.failedFuture(ApiException.of(
                        502,
                        "pieces_missing",
                        "this machine cannot get all of the model: "
                                + clusterView.spell(String.valueOf(failure.getMessage())))));
    }
}
