package shoal.verticles.hub;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.WebAddress;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.ResumableDownload;

/** The partial download of a file whose size and hash the hub has listed. */
final class PartialBlob implements ResumableDownload.Target {
    /** A smaller file arrives before its progress bar could be read. */
    private static final long SHOWN_FROM_BYTES = 1 << 20;

    private final HubFile file;
    private final Path partial;
    private final ResolveListener listener;
    private final EarlyHeaderCheck header;
    private @Nullable MessageDigest digest;

    PartialBlob(HubFile file, Path partial, ResolveListener listener) {
        this.file = file;
        this.partial = partial;
        this.listener = listener;
        this.header = new EarlyHeaderCheck(file.path(), partial, listener::note, EarlyHeaderCheck::requireRunnable);
    }

    @Override
    public Path partial() {
        return partial;
    }

    @Override
    public long listedSize() {
        return file.size();
    }

    @Override
    public ResumableDownload.Resume resume() {
        return new ResumableDownload.Resume(
                Math.clamp(file.size() - 1, 0, partial.toFile().length()), "");
    }

    @Override
    public void inspect(HttpDownloadResponse response) throws IOException {
        if (response.length() != file.size() && response.isPage()) {
            throw new PermanentFailureException(WebAddress.shown(response.address()) + " sends a web page in place of "
                    + file.path() + ". Check the proxy or mirror, and whether the network asks for a login.");
        }
    }

    @Override
    public long accept(long offset, long size, String validator) throws PermanentFailureException {
        if (size >= 0 && size != file.size()) {
            throw new PermanentFailureException(String.format(
                    Locale.ROOT,
                    "the hub lists %s with %,d bytes, but the server offers %,d. Check the proxy or mirror.",
                    file.path(),
                    file.size(),
                    size));
        }
        return file.size();
    }

    @Override
    public Consumer<ByteBuffer> newHasher(long size) {
        digest = file.newDigest();
        return digest::update;
    }

    @Override
    public void progress(long done, long size) throws IOException {
        header.arrived(done);
        if (size >= SHOWN_FROM_BYTES) {
            listener.progress(new Progress(file.path(), done, size));
        }
    }

    @Override
    public void hashing(long done, long size) {
        listener.hashing(new Progress(file.path(), done, size));
    }

    /** The hash of what arrived. It can be asked once, after the download. */
    String hash() {
        return HexFormat.of().formatHex(Objects.requireNonNull(digest).digest());
    }
}
