package shoal.core.people;

import java.nio.charset.StandardCharsets;
import java.util.random.RandomGenerator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import shoal.codec.base.Hash256;

/** Makes keys and tickets. They are too long to guess, so a plain hash protects them. */
public final class Secrets {
    private static final String KEY_PREFIX = "shoal-";
    private static final int KEY_LETTERS = 32;

    /** With these 100 bits, a link's QR code still fits a terminal of 24 rows. */
    private static final int TICKET_LETTERS = 20;

    private static final String LETTERS = "0123456789abcdefghjkmnpqrstvwxyz";
    private static final Pattern KEY = Pattern.compile(KEY_PREFIX + "[" + LETTERS + "]{" + KEY_LETTERS + "}");

    private Secrets() {}

    public static String key(RandomGenerator random) {
        return KEY_PREFIX + letters(random, KEY_LETTERS);
    }

    public static String ticket(RandomGenerator random) {
        return letters(random, TICKET_LETTERS);
    }

    /** Tells a person's key from the placeholder that many clients send where no key is needed. */
    public static boolean looksLikeKey(String sent) {
        return KEY.matcher(sent).matches();
    }

    public static Hash256 hash(String secret) {
        return Hash256.sha256(secret.getBytes(StandardCharsets.UTF_8));
    }

    private static String letters(RandomGenerator random, int count) {
        return random.ints(count, 0, LETTERS.length())
                .mapToObj(at -> LETTERS.substring(at, at + 1))
                .collect(Collectors.joining());
    }
}
