package shoal.verticles.shardloader;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteRange;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.ModelFile;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.experts.NodeExperts;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/** Fetches only the trunk of layers whose experts will be paged, so that the node answers before it has them. */
final class DenseWeightsFetch {
    private final Vertx vertx;
    private final CommandBus bus;
    private final ModelFileStore store;
    private final NodeExperts experts;

    DenseWeightsFetch(Vertx vertx, CommandBus bus, ModelFileStore store, NodeExperts experts) {
        this.vertx = vertx;
        this.bus = bus;
        this.store = store;
        this.experts = experts;
    }

    /**
     * The part to fetch; null if these layers are not paged. It may fetch the header, and fails if the node's limit is too low.
     *
     * @param file asks for the file's header
     */
    Future<TransferMessage.@Nullable Part> part(TransferMessage.FetchFile file, @Nullable LayerRange wanted) {
        boolean isTold = experts.isToldToPage(file.hash());
        if (!isTold && (experts.orderFor(file.hash()) == null || !experts.lacksRoomFor(file.size()))) {
            return Future.succeededFuture();
        }
        return bus.ask(BusAddresses.FETCH, file)
                .compose(header -> vertx.executeBlocking(
                        () -> {
                            StoredFile here = store.find(header.piecesRoot()).orElseThrow();
                            try (ModelFile model = ModelFile.openSparse(here.path(), here::holds)) {
                                LayerRange all = TensorPlaces.layersIn(model.header());
                                LayerRange layers = wanted == null ? all : wanted;
                                ExpertRegistry mixture =
                                        ExpertRegistry.of(model.header()).within(layers);
                                experts.requireRoom(mixture);
                                long bytes =
                                        ExpertRegistry.of(model.header()).rangesWith(ExpertShare.ALL, layers).stream()
                                                .mapToLong(ByteRange::size)
                                                .sum();
                                return mixture.isEmpty()
                                                || !all.contains(layers)
                                                || !isTold && !experts.lacksRoomFor(bytes)
                                        ? null
                                        : new TransferMessage.Part.Trunk(layers);
                            }
                        },
                        false));
    }
}
