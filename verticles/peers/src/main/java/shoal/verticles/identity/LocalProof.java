package shoal.verticles.identity;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/** Shows a machine's HTTP API that a request comes from the user who runs it. The methods may block the first time. */
public final class LocalProof {
    public static final String HEADER = "X-Shoal-Local";

    /** Beside the proof, it has the hub's token from the user's shell, which the running machine may lack. */
    public static final String TOKEN_HEADER = "X-Shoal-Hub-Token";

    /** No key has this id, so the proof is of no use in a hello. */
    private static final NodeId PURPOSE = new NodeId(Hash256.sha256(HEADER.getBytes(StandardCharsets.US_ASCII)));

    /** A browser keeps this one, so it ends with the process: another account may listen on the page's port afterwards. */
    private static final class OfPage {
        static final String VALUE = HexFormat.of().formatHex(random());

        private static byte[] random() {
            var bytes = new byte[12];
            new SecureRandom().nextBytes(bytes);
            return bytes;
        }
    }

    private LocalProof() {}

    /** The header's value. Send it only to the user's own machine. */
    public static String value(LocalSecret secret) {
        return secret.findOrMake().proof(PURPOSE, PURPOSE).toHex();
    }

    public static boolean isValid(LocalSecret secret, @Nullable String sent) {
        return matches(value(secret), sent);
    }

    /** The address under which the page of this process may invite. A browser sends no fragment to any server. */
    public static String ownPage(String page) {
        return page + "/#own=" + OfPage.VALUE;
    }

    /** It never blocks, since a machine has read its user's secret at its start. */
    public static boolean isOfUserOrPage(LocalSecret secret, @Nullable String sent) {
        return sent != null && (matches(OfPage.VALUE, sent) || secret.known() != null && isValid(secret, sent));
    }

    private static boolean matches(String right, @Nullable String sent) {
        return sent != null
                && MessageDigest.isEqual(right.getBytes(StandardCharsets.UTF_8), sent.getBytes(StandardCharsets.UTF_8));
    }
}
