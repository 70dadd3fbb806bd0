package shoal.verticles.models;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.function.Consumer;
import shoal.codec.base.ModelName;
import shoal.verticles.hub.DiskSpaceCheck;
import shoal.verticles.hub.EarlyHeaderCheck;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.ResumableDownload;
import shoal.verticles.web.RetryPolicy;

/** Downloads one file of a {@link WebSource}. */
final class UrlPull implements ResumableDownload.Target {
    private final PullHandle pull;
    private final Path partial;
    private final long roomBytes;
    private final EarlyHeaderCheck header;
    private final long laterBytes;
    private PulledSource.Version version = PulledSource.Version.UNKNOWN;

    /** @param laterBytes of the parts that follow */
    UrlPull(PullHandle pull, Path partial, long roomBytes, EarlyHeaderCheck header, long laterBytes) {
        this.pull = pull;
        this.partial = partial;
        this.roomBytes = roomBytes;
        this.header = header;
        this.laterBytes = laterBytes;
    }

    PulledSource.Version run(HttpDownloadClient web, URI address, Path target) throws IOException {
        if (Files.exists(target)) { // Its name has this pull's stamp, so the last process has ended after the download.
            return version;
        }
        List.of(partial, validator(), target).forEach(pull::writes);
        try {
            new ResumableDownload(web, address, WebSource.TIMEOUT, 0, this)
                    .run(new RetryPolicy(ResumableDownload.ATTEMPTS, Thread::sleep, pull));
        } catch (IOException failure) {
            throw new IOException(
                    pull.note().name().shown() + " cannot be downloaded: " + HttpDownloadClient.reason(failure),
                    failure);
        }
        Files.move(partial, target, StandardCopyOption.REPLACE_EXISTING);
        Files.delete(validator());
        return new PulledSource.Version(version.tag(), version.date(), Files.size(target));
    }

    @Override
    public Path partial() {
        return partial;
    }

    private Path validator() {
        return partial.resolveSibling(partial.getFileName() + ".version");
    }

    @Override
    public ResumableDownload.Resume resume() throws IOException {
        String tag = Files.exists(validator()) ? Files.readString(validator()) : "";
        return new ResumableDownload.Resume(
                tag.isEmpty() ? 0 : Math.max(0, partial.toFile().length() - 1), tag);
    }

    @Override
    public void inspect(HttpDownloadResponse response) throws IOException {
        WebSource.requireFile(response);
        version = PulledSource.Version.of(response);
    }

    @Override
    public long accept(long offset, long size, String tag) throws IOException {
        long needed = Math.max(0, size) + laterBytes;
        requireRoom(needed);
        pull.promise(needed);
        pull.host().disk().setAside(pull, partial, needed);
        if (offset == 0) {
            Files.deleteIfExists(partial);
            Files.writeString(validator(), tag);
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
