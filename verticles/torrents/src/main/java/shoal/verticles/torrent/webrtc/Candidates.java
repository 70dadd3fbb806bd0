package shoal.verticles.torrent.webrtc;

import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.codec.base.Endpoint;
import shoal.codec.base.PeerAddress;
import shoal.verticles.torrent.spi.Hearsay;

/** The library sends packets to each candidate in a stranger's session description (RFC 8839, section 5.1). */
final class Candidates {
    private static final int MAX_CANDIDATES = 64;
    private static final Pattern LINE =
            Pattern.compile("a=candidate:\\S+ \\d+ \\w+ \\d+ ([\\w.:-]{1,253}) \\d+ typ .*");

    private Candidates() {}

    /** The description without the candidates at which no peer can be, such as this machine's loopback, and without those beyond a bound. */
    static String pruned(String sdp) {
        var kept = new StringBuilder();
        int count = 0;
        for (String line : sdp.lines().toList()) {
            if (!line.toLowerCase(Locale.ROOT).contains("candidate:") || isUsable(line) && ++count <= MAX_CANDIDATES) {
                kept.append(line).append("\r\n");
            }
        }
        return kept.toString();
    }

    /** Browsers hide their local addresses behind names of multicast DNS. Any other name could lead anywhere. */
    private static boolean isUsable(String line) {
        Matcher candidate = LINE.matcher(line);
        if (!candidate.matches()) {
            return false;
        }
        PeerAddress address = Hearsay.literal(new Endpoint(candidate.group(1), 1));
        return address == null ? candidate.group(1).endsWith(".local") : address.isUnicast() && !address.isLoopback();
    }
}
