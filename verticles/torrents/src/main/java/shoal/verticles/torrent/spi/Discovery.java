package shoal.verticles.torrent.spi;

import io.vertx.core.Future;
import java.util.List;

/** A way to find the peers of torrents and to be found by them: trackers of one kind, or the DHT. */
public interface Discovery {
    /** Announces a swarm wherever this way applies to it, and continues until each announcement is stopped. */
    List<Announcement> announce(Swarm swarm);

    Future<Void> close();
}
