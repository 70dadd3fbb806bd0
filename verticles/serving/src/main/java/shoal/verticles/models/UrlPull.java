package shoal.verticles.models;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.ModelName;
import shoal.codec.base.WebAddress;
import shoal.verticles.hub.DiskSpaceCheck;
import shoal.verticles.hub.EarlyHeaderCheck;
import shoal.verticles.hub.HubToken;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.ResumableDownload;
import shoal.verticles.web.RetryPolicy;

/** Downloads a model from another server than the hub. */
record UrlPull(PullHandle pull, Path partial, long roomBytes, EarlyHeaderCheck header)
        implements ResumableDownload.Target {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** @param origins bound the address and its redirects, unless the machine's user asks. Only that user's requests carry logins */
    void run(Map<String, String> variables, Set<String> origins, Path target) throws IOException {
        if (Files.exists(target)) { // Its name has this pull's stamp, so the last process has ended after the download.
            return;
        }
        PullTarget name = pull.note().name();
        HttpDownloadClient web = name.isLocal()
                ? new HttpDownloadClient(variables, new HubToken(variables))
                : HttpDownloadClient.anonymous(variables, address -> {
                    if (!HttpDownloadClient.isAmong(origins, address)) {
                        throw new MalformedException(
                                "this machine pulls nothing from " + WebAddress.shown(address.resolve("/"))
                                        + " for a client. Run shoal pull on it, or add that origin to api.pullOrigins.");
                    }
                });
        List.of(partial, validator(), target).forEach(pull::writes);
        try {
            new ResumableDownload(web, WebAddress.parse(LinkText.clean(name.typed())), TIMEOUT, 0, this)
                    .run(new RetryPolicy(ResumableDownload.ATTEMPTS, Thread::sleep, pull));
        } catch (IOException failure) {
            throw new IOException(
                    name.shown() + " cannot be downloaded: " + HttpDownloadClient.reason(failure), failure);
        }
        Files.move(partial, target, StandardCopyOption.REPLACE_EXISTING);
        Files.delete(validator());
    }

    private Path validator() {
        return partial.resolveSibling(partial.getFileName() + ".version");
    }

    @Override
    public ResumableDownload.Resume resume() throws IOException {
        String version = Files.exists(validator()) ? Files.readString(validator()) : "";
        return new ResumableDownload.Resume(
                version.isEmpty() ? 0 : Math.max(0, partial.toFile().length() - 1), version);
    }

    @Override
    public void inspect(HttpDownloadResponse response) throws IOException {
        if (response.status() == 200 && response.isPage()) {
            throw new PermanentFailureException("it is a web page. Give the file's download link.");
        }
    }

    @Override
    public long accept(long offset, long size, String version) throws IOException {
        requireRoom(size);
        pull.promise(Math.max(0, size));
        pull.host().disk().setAside(pull, partial, Math.max(0, size));
        if (offset == 0) {
            Files.deleteIfExists(partial);
            Files.writeString(validator(), version);
        }
        return size;
    }

    /** The server lists no hash to compare with. */
    @Override
    public Consumer<ByteBuffer> newHasher(long size) {
        return _ -> {};
    }

    @Override
    public void progress(long done, long size) throws IOException {
        requireRoom(done);
        try {
            header.arrived(Math.min(done, partial.toFile().length()));
        } catch (UncheckedIOException unusable) {
            throw unusable.getCause();
        }
        pull.progress(new Progress(ModelName.withoutFolders(pull.note().name().shown()), done, size));
    }

    private void requireRoom(long bytes) throws PermanentFailureException {
        if (bytes > roomBytes) {
            throw new PermanentFailureException(
                    "it needs " + DiskSpaceCheck.format(bytes) + ", and this machine has room for "
                            + DiskSpaceCheck.format(roomBytes) + ". Make room, or pull it on another machine.");
        }
    }
}
