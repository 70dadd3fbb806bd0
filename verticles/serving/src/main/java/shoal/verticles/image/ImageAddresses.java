package shoal.verticles.image;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.Base64;
import java.util.Map;
import java.util.Set;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.verticles.environment.Environment;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;

/** Gets the bytes behind the URL of an image: a data URL, or a web address of an allowed origin. Blocking. */
public final class ImageAddresses {
    private static final Duration SILENCE = Duration.ofSeconds(10);
    private static final Duration ALL_DOWNLOADS = Duration.ofSeconds(30);
    private static final int MAX_WEB_BYTES = 32 << 20;

    private final Environment environment;
    private final Set<String> origins;
    private final long deadlineNanos = System.nanoTime() + ALL_DOWNLOADS.toNanos();
    private long webBytes;

    /** For one request, whose downloads share a limit of time and bytes. @param origins may hold {@code *} */
    public ImageAddresses(Environment environment, Set<String> origins) {
        this.environment = environment;
        this.origins = origins;
    }

    /** @throws MalformedException with a message that can follow the image's name */
    public byte[] read(String url) {
        String text = url.strip();
        if (text.regionMatches(true, 0, "data:", 0, 5)) {
            return base64(text.substring(text.indexOf(',') + 1));
        }
        if (!text.regionMatches(true, 0, "http", 0, 4)) {
            return base64(text);
        }
        try {
            return download(WebAddress.parse(text));
        } catch (IOException failure) {
            throw new MalformedException(
                    HttpDownloadClient.reason(failure) + "; send the picture as a data URL", failure);
        }
    }

    /** Takes line breaks, percent signs and the URL-safe alphabet, as clients write them. */
    private static byte[] base64(String text) {
        String digits = (text.contains("%") ? LinkText.decode(text) : text).replaceAll("\\s+", "");
        ImageFile.requireBytes(digits.length() / 4 * 3L - 2);
        try {
            return Base64.getDecoder().decode(digits.replace('-', '+').replace('_', '/'));
        } catch (IllegalArgumentException other) {
            throw new MalformedException(
                    "it is neither base64 nor an http address; send data:image/png;base64,…", other);
        }
    }

    private byte[] download(URI address) throws IOException {
        try (HttpDownloadResponse response = HttpDownloadClient.anonymous(environment.variables(), this::requireAllowed)
                .get(address, Map.of("Accept", "image/png, image/jpeg, */*;q=0.5"), SILENCE)) {
            ImageFile.requireBytes(response.length());
            var file = new ByteArrayOutputStream();
            var buffer = new byte[1 << 16];
            for (int count = 0; count >= 0; count = response.body().read(buffer)) {
                file.write(buffer, 0, count);
                webBytes += count;
                ImageFile.requireBytes(file.size());
                requireBudget();
            }
            return file.toByteArray();
        }
    }

    private void requireAllowed(URI address) {
        requireBudget();
        if (!HttpDownloadClient.isAmong(origins, address)) {
            throw new MalformedException("this coordinator fetches no pictures from " + address.getScheme() + "://"
                    + address.getHost() + (address.getPort() < 0 ? "" : ":" + address.getPort())
                    + "; send a data URL, or add that origin to api.pictureOrigins");
        }
    }

    private void requireBudget() {
        if (webBytes > MAX_WEB_BYTES || System.nanoTime() - deadlineNanos > 0) {
            throw new MalformedException("a request may download " + (MAX_WEB_BYTES >> 20) + " MiB within "
                    + ALL_DOWNLOADS.toSeconds() + " s; send fewer or smaller pictures");
        }
    }
}
