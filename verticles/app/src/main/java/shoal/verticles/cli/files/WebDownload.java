package shoal.verticles.cli.files;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.WebAddress;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.EarlyHeaderCheck;
import shoal.verticles.progress.Progress;
import shoal.verticles.store.GgufListing;
import shoal.verticles.store.GgufTruncationCheck;
import shoal.verticles.store.PartialHttpDownload;
import shoal.verticles.store.StoreFileMover;
import shoal.verticles.web.DownloadFileName;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.HttpStatusException;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.ResumableDownload;
import shoal.verticles.web.RetryPolicy;

/**
 * Downloads a file from a plain web server, given only its address. It uses one stream, hashes it as it arrives, and
 * resumes with If-Range (RFC 9110 section 13.1.5). No hash is known beforehand, so the server is trusted.
 */
final class WebDownload {
    /** A server that sends nothing for this long is given up. */
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final Pattern HUB_VIEW = Pattern.compile("/(blob|raw)/");

    private final Environment environment;
    private final URI address;
    private final Path folder;
    private final Path store;
    private final ProgressDisplay progress;
    private final long bytesPerSecond;

    /**
     * The result of a download.
     *
     * @param http the bytes that were downloaded
     * @param local the bytes that an earlier attempt had left
     */
    record Done(Path path, Metainfo metainfo, long http, long local) {}

    /**
     * @param store the directory of a store, which has the unfinished file
     * @param bytesPerSecond at most; 0 for no limit
     */
    WebDownload(
            Environment environment,
            URI address,
            Path folder,
            Path store,
            long bytesPerSecond,
            ProgressDisplay progress) {
        this.environment = environment;
        this.bytesPerSecond = bytesPerSecond;
        this.address = address;
        this.folder = folder;
        this.progress = progress;
        this.store = store;
    }

    /** Blocks until the file is in the folder. @throws IOException with one line; what has come is kept for the next time */
    Done run(HttpDownloadClient client) throws IOException {
        return run(client, Thread::sleep);
    }

    Done run(HttpDownloadClient client, RetryPolicy.Sleeper sleeper) throws IOException {
        return run(client, sleeper, this::note);
    }

    Done run(HttpDownloadClient client, RetryPolicy.Sleeper sleeper, RetryPolicy.Listener waiting) throws IOException {
        String name = DownloadFileName.of(address);
        try (PartialHttpDownload part = PartialHttpDownload.take(store, address, folder.resolve(name))) {
            if (namesModel()) {
                requireFree(name);
            }
            return run(client, new RetryPolicy(ResumableDownload.ATTEMPTS, sleeper, waiting), part);
        }
    }

    private Done run(HttpDownloadClient client, RetryPolicy retries, PartialHttpDownload part) throws IOException {
        var target = new PartTarget(part);
        long received;
        try {
            received = new ResumableDownload(client, address, TIMEOUT, bytesPerSecond, target).run(retries);
        } catch (PermanentFailureException | FileSystemException explained) {
            throw explained;
        } catch (IOException failure) {
            throw new IOException(WebAddress.shown(address) + explain(failure), failure);
        }
        Path place = folder.resolve(target.name);
        if (Files.exists(place)) {
            throw new IOException(place + " exists, so the file stays at " + part.path()
                    + ". Move it aside, or choose another --out.");
        }
        Files.move(part.path(), place);
        Metainfo metainfo =
                Metainfo.of(target.name, Objects.requireNonNull(target.tree).finish());
        return new Done(place, metainfo, received, Math.max(0, metainfo.length() - received));
    }

    /** A model that the address names keeps that name whatever the server offers, so that a script knows where it will be. */
    private boolean namesModel() {
        return GgufListing.isGgufName(DownloadFileName.of(address));
    }

    private void note(String line) {
        progress.endLine();
        environment.note(ErrorLine.printable(line));
    }

    private void requireFree(String name) throws PermanentFailureException {
        if (Files.exists(folder.resolve(name))) {
            throw new PermanentFailureException(
                    folder.resolve(name) + " exists. Move it aside, or choose another directory with --out.");
        }
    }

    private PermanentFailureException refusal(String predicate) {
        return new PermanentFailureException(WebAddress.shown(address) + " " + predicate);
    }

    private String explain(IOException failure) {
        if (failure instanceof HttpStatusException refusal && !refusal.isTransient()) {
            int status = refusal.status();
            boolean mayHaveExpired = address.getRawQuery() != null && status != 401 && status != 404;
            return " answers " + status + ". "
                    + (status == 401 || status == 403
                            ? "It needs a valid login: give one by --token-file, ~/.netrc or, on the hub, HF_TOKEN."
                            : "Check the address.")
                    + (mayHaveExpired ? " If the link has expired, a new one resumes the download." : "");
        }
        return " cannot be fetched: " + HttpDownloadClient.reason(failure)
                + (HttpDownloadClient.isUntrusted(failure)
                        ? "."
                        : ". What is here is kept; start it again when that has changed.");
    }

    /** Refuses a page in place of any other file, and any text in place of a model. */
    private void requireFile(HttpDownloadResponse response, String name) throws IOException {
        String text = response.leadingText();
        boolean isPage = response.isPage() && !name.matches("(?i).*\\.(x?html?|xml|svg|md|txt|jinja)");
        if (!isPage && (text.isEmpty() || !name.matches("(?i).*\\.(gguf|safetensors)"))) {
            return;
        }
        String found = isPage
                ? "a web page"
                : text.startsWith("version https://git-lfs.") ? "a Git LFS pointer" : "a page of text";
        Matcher view = HUB_VIEW.matcher(address.getPath());
        throw refusal(
                "sends " + found + ", not the file. "
                        + (view.find()
                                ? "Use its download link; on the hub that has /resolve/ in place of " + view.group()
                                        + "."
                                : "Open it in a browser to see whether it asks for a login, and copy the download link there."));
    }

    private final class PartTarget implements ResumableDownload.Target {
        private final PartialHttpDownload part;
        private String name = "";
        private boolean sizeIsStated;
        private @Nullable EarlyHeaderCheck header;
        private @Nullable MerkleTree tree;

        PartTarget(PartialHttpDownload part) {
            this.part = part;
        }

        @Override
        public Path partial() {
            return part.path();
        }

        @Override
        public ResumableDownload.Resume resume() throws IOException {
            PartialHttpDownload.Left left = part.left();
            // Without a validator the server cannot say whether it still has the same file.
            if (left == null || left.mark().isEmpty() || left.heldBytes() == 0) {
                return new ResumableDownload.Resume(0, "");
            }
            long lastByte = (left.size() < 0 ? left.heldBytes() : left.size()) - 1;
            return new ResumableDownload.Resume(Math.min(left.heldBytes(), lastByte), left.mark());
        }

        @Override
        public void inspect(HttpDownloadResponse response) throws IOException {
            PartialHttpDownload.Left left = part.left();
            if (response.status() == 206 && left != null) {
                name = Metainfo.checkName(left.name());
            } else {
                name = nameOf(response);
                requireFile(response, name);
            }
            if (name.isEmpty()) {
                throw refusal("names no file. Give the whole address of one.");
            }
            if (!namesModel()) {
                requireFree(name);
            }
            if (left == null && !response.strongTag().isEmpty()) {
                try {
                    part.takeOver(address, response.length(), response.strongTag(), name);
                } catch (IOException inUse) {
                    throw new PermanentFailureException(String.valueOf(inUse.getMessage()));
                }
            }
        }

        private String nameOf(HttpDownloadResponse response) {
            String offered = DownloadFileName.ofDisposition(response.header("Content-Disposition"));
            return offered.isEmpty() || namesModel() ? DownloadFileName.of(address) : offered;
        }

        @Override
        public long accept(long offset, long size, String validator) throws IOException {
            if (offset == 0) {
                part.begin(address, size, validator, name);
            }
            if (header == null) {
                header = new EarlyHeaderCheck(
                        name, part.path(), WebDownload.this::note, EarlyHeaderCheck::requireRunnable);
            }
            PartialHttpDownload.Left left = part.left();
            long whole = size < 0 && left != null ? left.size() : size;
            sizeIsStated = whole >= 0;
            if (sizeIsStated) {
                requireAllowed(whole);
                try {
                    StoreFileMover.requireSpace(store, whole - offset, name);
                } catch (IOException full) {
                    throw new PermanentFailureException(String.valueOf(full.getMessage()));
                }
            }
            return whole;
        }

        private void requireAllowed(long size) throws PermanentFailureException {
            if (size < 1 || size > Pieces.MAX_LENGTH) {
                throw refusal("has " + size + " bytes, allowed 1.." + Pieces.MAX_LENGTH + ".");
            }
        }

        /** Without a stated length a closed connection looks like the end, but a model's header tells where that is. */
        private void requireWholeModel(long size) throws PermanentFailureException {
            try {
                GgufTruncationCheck.requireAll(part.path(), size);
            } catch (IOException cut) {
                throw refusal(
                        "states no length and ended after " + size + " bytes, before the model's end. Either the"
                                + " connection broke, or the server's copy is cut short: if it ends there twice, use another server.");
            }
        }

        @Override
        public Consumer<ByteBuffer> newHasher(long size) throws IOException {
            requireAllowed(size);
            if (!sizeIsStated && GgufListing.isGgufName(name)) {
                requireWholeModel(size);
            }
            var started = new MerkleTree(Pieces.of(size));
            tree = started;
            return bytes -> started.add(bytes, BlockHashers.best());
        }

        @Override
        public void progress(long done, long size) throws IOException {
            Objects.requireNonNull(header).arrived(done);
            progress.tell(new Progress(name, done, size));
        }
    }
}
