package shoal.verticles.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** The STUN and TURN servers of a profile, with their credentials. */
public final class IceServers {
    /** RFC 7064 and 7065. People also write two slashes, which browsers refuse. */
    private static final Pattern ADDRESS = Pattern.compile(
            "(stun|turns?):(?://)?((?:[\\w.-]+|\\[[\\p{XDigit}:.]+])(?::([1-9]\\d{0,4}))?)/?(\\?transport=(?:udp|tcp))?");

    private final Profile.WebRtc settings;
    private final List<String> urls;
    private final String secret;

    /** Both credentials are empty for a STUN server. */
    public record Server(String url, String username, String credential) {
        @Override
        public String toString() {
            return url;
        }
    }

    /** Reads the secret's file, so it blocks. @throws ProfileException for keys that do not fit together */
    public IceServers(Profile.WebRtc settings) {
        this.settings = settings;
        urls = settings.servers().stream().map(IceServers::url).distinct().toList();
        boolean hasTurn = urls.stream().anyMatch(IceServers::isTurn);
        if (settings.isRelayOnly() && !hasTurn) {
            throw new ProfileException(
                    "webrtc.ice is relay, but there is no TURN server. Add turn:HOST:PORT to webrtc.servers.");
        }
        secret = hasTurn ? readSecret(settings) : "";
    }

    private static String url(String text) {
        Matcher parts = ADDRESS.matcher(text.strip().toLowerCase(Locale.ROOT));
        if (!parts.matches() || parts.group(3) != null && Integer.parseInt(parts.group(3)) > 65_535) {
            throw new ProfileException("webrtc.servers: '" + text.replaceFirst(":.*@", ":…@")
                    + "' is no STUN or TURN server. Write it like stun:HOST:3478 or turn:HOST:3478?transport=tcp.");
        }
        return parts.group(1) + ":" + parts.group(2)
                + (parts.group(4) != null && isTurn(parts.group(1)) ? parts.group(4) : "");
    }

    private static boolean isTurn(String url) {
        return url.startsWith("turn");
    }

    private static String readSecret(Profile.WebRtc settings) {
        String file = settings.turnSecretFile();
        if (file == null) {
            throw new ProfileException(
                    "a TURN server needs credentials. Set webrtc.turnSecretFile to a file with its shared secret.");
        }
        try {
            String line = TextFile.read(Path.of(file)).strip();
            if (line.lines().count() == 1) {
                return line;
            }
        } catch (IOException unreadable) {
            throw new ProfileException("webrtc.turnSecretFile " + file
                    + " cannot be read. Name a file with the TURN server's shared secret.");
        }
        throw new ProfileException(
                "webrtc.turnSecretFile " + file + " must hold one line: the TURN server's shared secret.");
    }

    /** @param holder names their recipient in the server's log, and for its quotas */
    public List<Server> issue(String holder, Instant now) {
        String fixed = settings.turnUser();
        String username = fixed != null ? fixed : now.getEpochSecond() + settings.turnSeconds() + ":" + holder;
        return urls.stream()
                .map(url -> isTurn(url)
                        ? new Server(url, username, fixed != null ? secret : sign(username))
                        : new Server(url, "", ""))
                .toList();
    }

    /** As in "A REST API For Access To TURN Services" (draft-uberti-behave-turn-rest), section 2.2. */
    private String sign(String username) {
        try {
            Mac mac = Mac.getInstance("HmacSHA1");
            mac.init(new SecretKeySpec(secret.getBytes(StandardCharsets.UTF_8), "HmacSHA1"));
            return Base64.getEncoder().encodeToString(mac.doFinal(username.getBytes(StandardCharsets.UTF_8)));
        } catch (GeneralSecurityException missing) {
            throw new IllegalStateException("this JDK has no HMAC-SHA1", missing);
        }
    }
}
