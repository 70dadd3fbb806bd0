package shoal.codec.base;

import java.net.URI;
import java.net.URL;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads http and https URLs as people paste them, and shows them without their secrets. */
public final class WebAddress {
    private static final Pattern URL = Pattern.compile("(?is)(https?)://(?:([^/?#]*)@)?([^/?#]*)([^#]*).*");
    private static final Pattern SERVER_AND_REST = Pattern.compile("(?s)((?:\\w+:)?//[^/?#]*|)(.*)");
    private static final Pattern ILLEGAL = Pattern.compile("[^\\w.~:/?#@!$&'()*+,;=%-]+");
    private static final Pattern URL_IN_TEXT = Pattern.compile("(?i)(?:https?://|magnet:\\?\\w)[^\\s'\"]+");

    private WebAddress() {}

    /** Whether the text is meant as such a URL, be it valid or not. */
    public static boolean isMeant(String text) {
        return URL.matcher(LinkText.clean(text)).matches();
    }

    /** @throws MalformedException if it is no such URL */
    public static URI parse(String text) {
        // In a malformed URL there is no telling where a password ends.
        String label = text.contains("@")
                ? "the address with a login (write / ? # in it as %2F %3F %23)"
                : "'" + shown(LinkText.clean(text)) + "'";
        return tryParse(text)
                .orElseThrow(
                        () -> new MalformedException(label + " is no http or https URL with a valid host and port."));
    }

    /** The URL without its fragment, and with the characters encoded that a browser shows decoded. */
    public static Optional<URI> tryParse(String text) {
        Matcher url = URL.matcher(LinkText.clean(text));
        if (!url.matches()) {
            return Optional.empty();
        }
        String login = url.group(2) == null ? "" : escapeAll(url.group(2)).replace("@", "%40") + "@";
        try {
            return Optional.of(URI.create(url.group(1).toLowerCase(Locale.ROOT) + "://" + login + url.group(3)
                            + escapeAll(url.group(4))))
                    .filter(address -> address.getHost() != null && address.getPort() <= 65_535);
        } catch (IllegalArgumentException malformed) {
            return Optional.empty();
        }
    }

    /** Encodes the illegal characters in the path and query of an absolute or relative link. */
    public static String escape(String link) {
        return SERVER_AND_REST
                .matcher(link)
                .replaceFirst(parts -> Matcher.quoteReplacement(parts.group(1) + escapeAll(parts.group(2))));
    }

    private static String escapeAll(String text) {
        return ILLEGAL.matcher(LinkText.escapeStrayPercent(text)).replaceAll(found -> LinkText.encode(found.group()));
    }

    /** The address without login and query, which may be secret. */
    public static String shown(URI address) {
        return shown(address.toString());
    }

    public static String shown(String address) {
        return address.replaceFirst("(?s)[?#].*", "").replaceFirst("//[^/]*@", "//");
    }

    /** A library's message, with each link in it as it may be shown. */
    public static String redact(String message) {
        return URL_IN_TEXT.matcher(message).replaceAll(url -> Matcher.quoteReplacement(shown(url.group())));
    }
}
