package shoal.verticles.torrent.announce;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.net.URI;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.Discovery;
import shoal.verticles.torrent.spi.Swarm;

/** Announces a swarm to all of its HTTP, HTTPS and UDP trackers at once. */
public final class TrackerDiscovery implements Discovery {
    private final Context context;
    private final Map<String, TrackerTransport> transports;
    private final List<URI> ownTrackers;
    private final TrackerTransport direct;
    private final TrackerNews news = new TrackerNews();
    private final Set<Announcement> running = new HashSet<>();
    private final SecureRandom random = new SecureRandom();

    /**
     * @param variables names proxies and certificates; no token and no .netrc is used
     * @param ownTrackers those in this process, which are never asked through a proxy
     */
    public TrackerDiscovery(Context context, Map<String, String> variables, List<URI> ownTrackers) {
        this.context = context;
        this.ownTrackers = ownTrackers;
        direct = new HttpTrackers(context, Map.of());
        var http = new HttpTrackers(context, variables);
        transports = Map.of("http", http, "https", http, "udp", new UdpTrackers(context));
    }

    @Override
    public List<Announcement> announce(Swarm swarm) {
        var begun = new ArrayList<Announcement>();
        for (URI tracker : swarm.trackers()) {
            TrackerTransport transport = transports.get(tracker.getScheme());
            if (transport != null) {
                var announcement = new TrackerAnnouncement(
                        context.owner(),
                        swarm,
                        tracker,
                        ownTrackers.contains(tracker) ? direct : transport,
                        news,
                        random.nextInt());
                running.add(announcement);
                announcement.start().onComplete(_ -> running.remove(announcement));
                begun.add(announcement);
            }
        }
        return begun;
    }

    @Override
    public Future<Void> close() {
        return Future.join(List.copyOf(running).stream().map(Announcement::stop).toList())
                .andThen(_ -> {
                    transports.values().forEach(TrackerTransport::close);
                    direct.close();
                })
                .mapEmpty();
    }
}
