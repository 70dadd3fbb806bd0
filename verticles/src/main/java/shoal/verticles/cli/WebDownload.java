package shoal.verticles.cli;

import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.store.FileWriter;
import shoal.verticles.store.WebPart;
import shoal.verticles.web.HttpStatusException;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.ResumableDownload;
import shoal.verticles.web.Retries;
import shoal.verticles.web.WebClient;

/**
 * A file from a plain web server, of which nothing is known but the address: one stream, hashed as it comes, taken up where it
 * stopped (If-Range, RFC 9110 section 13.1.5). What it is, nobody but the server says; its hash tells others.
 */
final class WebDownload {
    /** With a server that sends nothing. */
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private final URI address;
    private final Path place;
    private final Path store;
    private final TransferProgress progress;
    private final long bytesPerSecond;

    /**
     * What came.
     *
     * @param http bytes that travelled
     * @param local bytes that an earlier attempt had left
     */
    record Done(Metainfo metainfo, long http, long local) {}

    /**
     * @param store the directory of a store, which has the unfinished file
     * @param bytesPerSecond at most; 0 for no limit
     */
    WebDownload(URI address, Path place, Path store, long bytesPerSecond, TransferProgress progress) {
        this.bytesPerSecond = bytesPerSecond;
        this.address = address;
        this.place = place;
        this.progress = progress;
        this.store = store;
    }

    /** The last part of the address' path. @throws IOException if there is none */
    static String nameOf(URI address) throws IOException {
        String path = address.getPath() == null ? "" : address.getPath();
        String name = path.substring(path.lastIndexOf('/') + 1);
        if (name.isEmpty()) {
            throw new IOException(address + " names no file. Give the whole address of one.");
        }
        return Metainfo.checkName(name);
    }

    /** Blocks until the file is at its place. @throws IOException with one line; what has come is kept for the next time */
    Done run() throws IOException {
        return run(System.getenv());
    }

    /** @param environment names proxies and trusted certificates */
    Done run(Map<String, String> environment) throws IOException {
        try (WebPart part = WebPart.take(store, address, place)) {
            if (Files.exists(place)) {
                throw new IOException(place + " exists. Move it aside, or choose another directory with --out.");
            }
            return run(new WebClient(environment, null), part);
        }
    }

    private Done run(WebClient client, WebPart part) throws IOException {
        var target = new PartTarget(part);
        long received;
        try {
            received = new ResumableDownload(client, address, PATIENCE, bytesPerSecond, target)
                    .run(new Retries(ResumableDownload.ATTEMPTS, Thread::sleep, line -> {
                        progress.endLine();
                        progress.remark(line);
                    }));
        } catch (PermanentFailureException | FileSystemException explained) {
            throw explained;
        } catch (IOException failure) {
            throw new IOException(address + explain(failure), failure);
        }
        if (Files.exists(place)) {
            throw new IOException(place + " exists, so the file stays at " + part.path()
                    + ". Move it aside, or choose another --out.");
        }
        Files.move(part.path(), place);
        Metainfo metainfo =
                Metainfo.of(target.name, Objects.requireNonNull(target.tree).finish());
        return new Done(metainfo, received, Math.max(0, metainfo.length() - received));
    }

    private static String explain(IOException failure) {
        if (failure instanceof HttpStatusException refusal && !refusal.isTransient()) {
            int status = refusal.status();
            return " answers " + status + ". Check the address"
                    + (status == 401 || status == 403 ? "; it may ask for a login." : ".");
        }
        return " cannot be fetched: " + WebClient.reason(failure) + ". What is here is kept; start it again.";
    }

    private final class PartTarget implements ResumableDownload.Target {
        private final WebPart part;
        private final String name = String.valueOf(place.getFileName());
        private @Nullable MerkleTree tree;

        PartTarget(WebPart part) {
            this.part = part;
        }

        @Override
        public Path partial() {
            return part.path();
        }

        @Override
        public ResumableDownload.Resume resume() throws IOException {
            WebPart.Left left = part.left();
            // Without a validator the server cannot say whether it still has the same file.
            return left == null || left.mark().isEmpty()
                    ? new ResumableDownload.Resume(0, "")
                    : new ResumableDownload.Resume(Math.min(left.heldBytes(), left.size() - 1), left.mark());
        }

        @Override
        public long accept(long offset, long size, String validator) throws IOException {
            if (size < 0) {
                throw new PermanentFailureException(address + " does not say how long the file is.");
            }
            if (offset == 0) {
                part.begin(address, size, validator);
            }
            if (size < 1 || size > Pieces.MAX_LENGTH) {
                throw new PermanentFailureException(
                        address + " has " + size + " bytes, allowed 1.." + Pieces.MAX_LENGTH + ".");
            }
            try {
                FileWriter.requireSpace(store, size - offset, name);
            } catch (IOException full) {
                throw new PermanentFailureException(String.valueOf(full.getMessage()));
            }
            return size;
        }

        @Override
        public Consumer<ByteBuffer> newHasher(long size) {
            var started = new MerkleTree(Pieces.of(size));
            tree = started;
            return bytes -> started.add(bytes, BlockHashers.best());
        }

        @Override
        public void progress(long done, long size) {
            progress.tell(name, done, size, Map.of());
        }
    }

    /** The address, if a text is one of a web server. */
    static @Nullable URI address(String text) {
        try {
            return text.matches("(?i)https?://.*") ? new URI(text) : null;
        } catch (URISyntaxException wrong) {
            throw new MalformedException("'" + text + "' is no address of a web server: " + wrong.getReason(), wrong);
        }
    }
}
