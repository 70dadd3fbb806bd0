package shoal.verticles.hub;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.WebAddress;
import shoal.core.models.ModelFiles;
import shoal.verticles.identity.ResumableSha256;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.HttpRangeReader;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.ResumableDownload;
import shoal.verticles.web.RetryPolicy;

/** One file of a {@link RemoteGgufReader}. Reads that follow each other share a request, which is made again where it breaks off. */
final class RemoteModelFile implements AutoCloseable {
    /** The hub's storage refuses very long ranges. */
    private static final long RANGE_BYTES = 1L << 30;

    /** A gap of this size is read, which is cheaper than a request. */
    private static final int GAP_BYTES = 1 << 16;

    private final ModelFiles.Origin origin;
    private final HttpRangeReader remote;
    private final Duration timeout;

    private final RetryPolicy.Listener listener;
    private final RetryPolicy.Sleeper sleeper;
    private @Nullable ResumableSha256 digest;
    private @Nullable HttpDownloadResponse response;
    private long position;
    private long end;

    RemoteModelFile(
            HubSettings settings, ModelFiles.Origin origin, RetryPolicy.Listener listener, RetryPolicy.Sleeper sleeper)
            throws IOException {
        this.listener = listener;
        this.sleeper = sleeper;
        this.origin = origin;
        remote = new HttpRangeReader(settings.newClient(), origin.address());
        timeout = settings.downloadTimeout();
    }

    void beginHashing() {
        digest = new ResumableSha256(new byte[0]);
    }

    void endHashing() {
        digest = null;
    }

    void saveHashing(ByteWriter out) {
        out.putLong(position).putSizedBytes(Objects.requireNonNull(digest).state());
    }

    void resumeHashing(ByteCursor in) {
        close();
        position = in.readLong("position");
        digest = new ResumableSha256(in.readSizedBytes("hash state", in.remaining()));
    }

    void read(long offset, byte[] target, int at, int count) throws IOException {
        seek(offset);
        for (int done = 0; done < count; ) {
            done += readSome(target, at + done, count - done);
        }
    }

    private void seek(long offset) throws IOException {
        if (offset < position || digest == null && offset - position > GAP_BYTES) {
            close();
            position = offset;
        }
        while (position < offset) {
            var gap = new byte[(int) Math.min(GAP_BYTES, offset - position)];
            readSome(gap, 0, gap.length);
        }
    }

    private int readSome(byte[] target, int at, int most) throws IOException {
        var retries = new RetryPolicy(ResumableDownload.ATTEMPTS, sleeper, listener);
        while (true) {
            try {
                int count = open().body().read(target, at, (int) Math.min(most, end - position));
                if (count <= 0) {
                    throw new IOException("the connection ended early");
                }
                if (digest != null) {
                    digest.update(target, at, count);
                }
                position += count;
                return count;
            } catch (IOException failure) {
                close();
                try {
                    retries.awaitNext(failure);
                } catch (IOException last) {
                    throw new IOException(
                            WebAddress.shown(origin.address()) + " cannot be read: " + HttpDownloadClient.reason(last)
                                    + ". Check the connection and HF_TOKEN.",
                            last);
                }
            }
        }
    }

    private HttpDownloadResponse open() throws IOException {
        if (response != null && position < end) {
            return response;
        }
        close();
        end = Math.min(origin.size(), position + RANGE_BYTES);
        HttpDownloadResponse opened = remote.get(Map.of("Range", "bytes=" + position + "-" + (end - 1)), timeout);
        response = opened;
        if (!opened.header("Content-Range").startsWith("bytes " + position + "-")) {
            throw new PermanentFailureException("the server gives no ranges");
        }
        return opened;
    }

    void requireListedHash() throws IOException {
        seek(origin.size());
        String found = Objects.requireNonNull(digest).toHex();
        if (!found.equals(origin.sha256())) {
            throw new PermanentFailureException(WebAddress.shown(origin.address()) + " arrived with the hash " + found
                    + ", but the hub lists " + origin.sha256() + ". Use another mirror (HF_ENDPOINT) or revision.");
        }
    }

    @Override
    public void close() {
        if (response != null) {
            response.close();
            response = null;
        }
    }
}
