package shoal.verticles.torrent.announce;

import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import shoal.codec.base.Bounds;
import shoal.verticles.driver.RateLimitedLog;

/** Logs what happens to trackers once, however many torrents name them, and keeps passkeys out of it. */
final class TrackerNews {
    private static final int SHORTEST_SECRET = 6;

    private final RateLimitedLog log = new RateLimitedLog(TrackerNews.class);

    /** The number of announcements that fail, by tracker. */
    private final Map<String, Integer> failing = new HashMap<>();

    /** Scheme, host and port alone, since private trackers put the passkey in the path as often as in the query. */
    static String shown(URI tracker) {
        return tracker.getScheme() + "://" + tracker.getHost() + (tracker.getPort() < 0 ? "" : ":" + tracker.getPort());
    }

    /** A tracker's or a library's words, which may quote the address. */
    static String redact(URI tracker, String words) {
        String secrets = tracker.getRawUserInfo() + "/" + tracker.getRawPath() + "/"
                + String.valueOf(tracker.getRawQuery()).replaceAll("[^&=]*=", "");
        String safe = words;
        for (String part : secrets.split("[/&:]", -1)) {
            if (part.length() >= SHORTEST_SECRET && !part.startsWith("announce")) {
                safe = safe.replaceAll("(?i)" + Pattern.quote(part), "…");
            }
        }
        return Bounds.printable(safe);
    }

    void lost(URI tracker, String reason) {
        if (failing.merge(shown(tracker), 1, Integer::sum) == 1) {
            log.warn(
                    "the tracker {} cannot be used: {}. Transfers go on, and it is tried again.",
                    shown(tracker),
                    reason);
        }
    }

    /** An announcement fails no longer. @param answered false if it was stopped */
    void settled(URI tracker, boolean answered) {
        if (failing.compute(shown(tracker), (_, count) -> count == null || count == 1 ? null : count - 1) == null
                && answered) {
            log.info("the tracker {} answers again", shown(tracker));
        }
    }

    void remark(URI tracker, String torrent, String words) {
        log.warn("the tracker {} says about {}: {}", shown(tracker), torrent, words);
    }
}
