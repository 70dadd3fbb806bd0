package shoal.verticles.web;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * A file that is asked for range by range. The target of its redirects is used until it fails, because hubs sign such targets for an
 * hour and count each request for a new one against a rate limit. Thread-safe.
 */
public final class HttpRangeReader {
    private final HttpDownloadClient client;
    private final URI address;
    private final AtomicReference<URI> target;
    private final ReentrantLock resolving = new ReentrantLock();
    /** Whether the address has the content itself, as that of a mirror may. */
    private boolean isDirect;

    public HttpRangeReader(HttpDownloadClient client, URI address) {
        this.client = client;
        this.address = address;
        this.target = new AtomicReference<>(address);
    }

    /** As {@link HttpDownloadClient#get}. */
    public HttpDownloadResponse get(Map<String, String> headers, Duration timeout) throws IOException {
        URI known = Objects.requireNonNull(target.get());
        HttpDownloadResponse response = known.equals(address) ? null : askTarget(known, headers, timeout);
        if (response == null) {
            response = client.get(address, headers.containsKey("Range") ? resolve(timeout) : address, headers, timeout);
            target.set(response.address());
        }
        return response;
    }

    /**
     * Returns where to ask for a range. The hub binds a signed target to the range of the request that it answers, so it is asked without
     * one, and by one thread for all.
     */
    private URI resolve(Duration timeout) throws IOException {
        resolving.lock();
        try {
            URI known = Objects.requireNonNull(target.get());
            if (known.equals(address) && !isDirect) {
                known = client.redirect(address, HttpRangeReader::isOfHub, timeout);
                isDirect = known.equals(address);
                target.set(known);
            }
            return known;
        } finally {
            resolving.unlock();
        }
    }

    /** Any other server would begin to send the whole file, so it gets the range at once. */
    private static boolean isOfHub(URI address) {
        return String.valueOf(address.getRawPath()).contains("/resolve/");
    }

    /** Exactly these bytes. A server without ranges sends all before them too, so they should lie near the start. */
    public byte[] read(long first, int count, Duration timeout, RetryPolicy retries) throws IOException {
        var bytes = new byte[count];
        if (count == 0) {
            return bytes;
        }
        while (true) {
            try (HttpDownloadResponse response =
                    get(Map.of("Range", "bytes=" + first + "-" + (first + count - 1)), timeout)) {
                if (response.status() != 206) {
                    response.body().skipNBytes(first);
                } else if (!response.header("Content-Range").startsWith("bytes " + first + "-")) {
                    throw new IOException("the server sent another range than was asked for");
                }
                if (response.body().readNBytes(bytes, 0, count) < count) {
                    throw new IOException("the connection ended early");
                }
                return bytes;
            } catch (IOException failure) {
                retries.awaitNext(failure);
            }
        }
    }

    /** Null if the target has expired, which servers signal by 400, 401, 403, 404, 410 or a page. */
    private @Nullable HttpDownloadResponse askTarget(URI known, Map<String, String> headers, Duration timeout)
            throws IOException {
        try {
            HttpDownloadResponse response = client.get(address, known, headers, timeout);
            if (response.status() == 206 || !response.header("Content-Type").matches("(?i).*(text/|html|xml|json).*")) {
                return response;
            }
            response.close();
        } catch (HttpStatusException refusal) {
            if (refusal.status() == 429 || refusal.retryAfterSeconds() > 0) {
                throw refusal;
            }
        } catch (IOException failure) {
            if (!Thread.currentThread().isInterrupted()) { // A cancelled request says nothing about the target.
                target.compareAndSet(known, address);
            }
            throw failure;
        }
        target.compareAndSet(known, address);
        return null;
    }
}
