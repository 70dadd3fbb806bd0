package shoal.verticles.torrent.webrtc;

import io.vertx.core.Vertx;
import java.net.URI;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Throttle;
import shoal.verticles.config.IceServers;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.RateLimitedLog;
import shoal.verticles.driver.StateMachineDriver;

/** The WebRTC connections of all swarms, and the limits that they share. */
final class Tabs {
    private static final long TICK_MILLIS = 100;

    /** Each connection that is being set up holds sockets, and perhaps a place at a TURN server. */
    private static final int MAX_OFFERS = 16;

    private static final int MAX_UNCONNECTED = 64;
    private static final int READ_BYTES = 256 << 10;

    final RateLimitedLog log = new RateLimitedLog(Tabs.class);
    private final Vertx vertx;
    private final Rtc rtc;
    private final Profile profile;
    private final IceServers servers;
    private final RelayBudget budget;
    private final TabGenerations.@Nullable Offer offer;
    private final Set<TabLink> links = new HashSet<>();
    private final Throttle<String> warnings = new Throttle<>(1 / 60.0, 1);
    private long timer = -1;

    Tabs(Vertx vertx, Rtc rtc, Profile profile, IceServers servers, @Nullable TabGenerator generator) {
        this.vertx = vertx;
        this.rtc = rtc;
        this.profile = profile;
        this.servers = servers;
        Profile.WebRtc settings = profile.webrtc();
        budget = new RelayBudget(settings.relayBytes(), settings.relayBytesPerPeer());
        offer = settings.generate() && generator != null ? new TabGenerations.Offer(generator, settings) : null;
    }

    Rtc.Connection connect(TabLink link) {
        if (links.isEmpty()) {
            timer = vertx.setPeriodic(
                    TICK_MILLIS, _ -> log.forEach(links, each -> each.tick(StateMachineDriver.nowNanos())));
        }
        links.add(link);
        return rtc.connect(
                servers.issue("node", Instant.now()), profile.webrtc().isRelayOnly(), link);
    }

    void closed(TabLink link) {
        if (links.remove(link) && links.isEmpty()) {
            vertx.cancelTimer(timer);
        }
    }

    /** How many more connections may be set up now. */
    int room() {
        long unconnected = links.stream().filter(link -> !link.isOpen()).count();
        return (int) Math.min(profile.torrent().connections() - links.size(), MAX_UNCONNECTED - unconnected);
    }

    int roomForOffers() {
        return (int) Math.min(
                room(),
                MAX_OFFERS - links.stream().filter(TabLink::awaitsAnswer).count());
    }

    /** Whether the user has named the tracker, and not only a link. */
    boolean isChosen(URI tracker) {
        return profile.torrent().trackerAddresses().contains(tracker);
    }

    RelayBudget budget() {
        return budget;
    }

    TabGenerations.@Nullable Offer offer() {
        return offer;
    }

    /** Under an upload limit each piece waits for its own turn, or a tab would hear nothing for too long. */
    int readBytes() {
        Profile.Upload limits = profile.upload();
        return limits.bytesPerSecond() == 0 && limits.bytesPerSecondPerPeer() == 0 ? READ_BYTES : 0;
    }

    /** Logs the same line at most once a minute. */
    void warn(String line) {
        if (warnings.allows(line, StateMachineDriver.nowNanos())) {
            log.warn("{}", line);
        }
    }

    void closeAll() {
        List.copyOf(links).forEach(TabLink::abort);
    }
}
