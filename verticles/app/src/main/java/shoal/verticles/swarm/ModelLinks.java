package shoal.verticles.swarm;

import io.vertx.core.Future;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;

/** Carries the torrents of the rendezvous' files to the coordinators of the same machine, each of which has a bus of its own. */
final class ModelLinks {
    private final Map<String, Hash256> seeded = new ConcurrentHashMap<>();
    private volatile @Nullable CommandBus rendezvous;

    /** Call it before the rendezvous seeds. */
    void learnFrom(CommandBus bus) {
        rendezvous = bus;
        bus.listen(Addresses.FILE_SEEDED, file -> seeded.put(file.name(), file.infoHash()));
    }

    void tell(CommandBus coordinator) {
        coordinator.answerLocally(Addresses.MODEL_LINK, this::linkOf);
    }

    private Future<TorrentLink> linkOf(String model) {
        CommandBus bus = rendezvous;
        Hash256 infoHash = seeded.get(model);
        return bus == null || infoHash == null
                ? Future.failedFuture(model + " is not seeded here")
                : bus.ask(Addresses.LINK_OF, infoHash);
    }
}
