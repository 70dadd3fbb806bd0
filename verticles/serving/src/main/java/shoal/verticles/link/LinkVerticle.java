package shoal.verticles.link;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;

/** Opens links until that succeeds, so that their torrent clients are sources. It may also fetch their files whole. One event loop. */
public final class LinkVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(LinkVerticle.class);
    private static final long RETRY_MILLIS = 5_000;

    private final CommandBus bus;
    private final List<TorrentLink> links;
    private final @Nullable Completion completion;
    private boolean stopped;

    /**
     * How the files are made whole.
     *
     * @param delay lets the layers that this process is to compute begin first
     * @param whole is called on a worker with each file that is whole
     */
    public record Completion(Duration delay, Consumer<TransferMessage.FileFetched> whole) {}

    /** @param completion null to fetch only what others ask for */
    public LinkVerticle(CommandBus bus, List<TorrentLink> links, @Nullable Completion completion) {
        this.bus = bus;
        this.links = List.copyOf(links);
        this.completion = completion;
    }

    @Override
    public Future<?> start() {
        for (TorrentLink link : links) {
            vertx.setTimer(completion == null ? 1 : 1 + completion.delay().toMillis(), _ -> open(link, ""));
        }
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        stopped = true;
        return Future.succeededFuture();
    }

    /** @param told the failure that was logged last */
    private void open(TorrentLink link, String told) {
        bus.ask(BusAddresses.OPEN_TORRENT, new TransferMessage.OpenTorrent(link, null))
                .compose(
                        opened -> Future.all(opened.stream().map(this::complete).toList()))
                .onFailure(failure -> {
                    String reason = String.valueOf(failure.getMessage());
                    if (stopped) {
                        return;
                    }
                    if (!reason.equals(told)) {
                        LOG.warn("{} It is tried again every {} s.", reason, RETRY_MILLIS / 1000);
                    }
                    vertx.setTimer(RETRY_MILLIS, _ -> open(link, reason));
                });
    }

    private Future<?> complete(Metainfo file) {
        Completion wanted = completion;
        if (wanted == null) {
            return Future.succeededFuture();
        }
        TransferMessage.Part part =
                file.isProvisional() ? new TransferMessage.Part.Whole() : new TransferMessage.Part.Rest();
        return bus.ask(
                        BusAddresses.FETCH,
                        new TransferMessage.FetchFile(file.piecesRoot(), file.name(), List.of(), part, 0, null))
                .compose(fetched -> vertx.executeBlocking(() -> {
                    wanted.whole().accept(fetched);
                    return fetched;
                }));
    }
}
