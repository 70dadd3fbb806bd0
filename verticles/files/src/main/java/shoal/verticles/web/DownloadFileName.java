package shoal.verticles.web;

import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Pattern;

/** The file name that an address or a server suggests. It never leads out of a folder, and is empty if there is no usable one. */
public final class DownloadFileName {
    private static final int MAX_BYTES = 255;
    private static final Pattern PARAMETER =
            Pattern.compile("(?:^|;)\\s*+([\\w*-]++)\\s*=\\s*(?:\"((?:[^\"\\\\]|\\\\.)*+)\"|([^;]*))");

    private DownloadFileName() {}

    public static String of(URI address) {
        return lastSegment(Objects.requireNonNullElse(address.getPath(), ""));
    }

    /** Reads Content-Disposition (RFC 6266). A server cannot choose a hidden name, such as that of a shell's start-up file. */
    public static String ofDisposition(String header) {
        var parameters = new HashMap<String, String>();
        PARAMETER
                .matcher(header)
                .results()
                .forEach(found -> parameters.putIfAbsent(
                        found.group(1).toLowerCase(Locale.ROOT),
                        found.group(2) == null ? found.group(3) : found.group(2).replaceAll("\\\\([\"\\\\])", "$1")));
        String extended = decodeExtended(parameters.getOrDefault("filename*", ""));
        String name = lastSegment(extended.isEmpty() ? parameters.getOrDefault("filename", "") : extended);
        return name.startsWith(".") ? "" : name;
    }

    /** {@code charset'language'text} of RFC 8187. */
    private static String decodeExtended(String value) {
        String[] parts = value.split("'", 3);
        try {
            return parts.length < 3 ? "" : URLDecoder.decode(parts[2].replace("+", "%2B"), Charset.forName(parts[0]));
        } catch (IllegalArgumentException malformed) {
            return "";
        }
    }

    private static String lastSegment(String path) {
        String name = path.substring(Math.max(path.lastIndexOf('/'), path.lastIndexOf('\\')) + 1)
                .strip()
                .replaceAll("[:\\p{Cc}]", "-");
        return name.matches("\\.\\.?") || name.getBytes(StandardCharsets.UTF_8).length > MAX_BYTES ? "" : name;
    }
}
