package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** One commit of a repository. Its files are downloaded into the cache when they are asked for. */
final class HubSnapshot implements ModelFileSource {
    private final HubAddress address;
    private final HubRepositoryCache cache;
    private final String commit;
    private final Map<String, HubFile> files = new TreeMap<>();
    private final @Nullable HubClient client;
    private final ResolveListener listener;
    private final ExternalFileReuse copies;

    /** @param client null to use the cache alone; a missing file is then a {@link NoSuchFileException} */
    HubSnapshot(
            HubAddress address,
            HubRepositoryCache cache,
            String commit,
            List<HubFile> listed,
            @Nullable HubClient client,
            ExternalFileReuse copies,
            ResolveListener listener) {
        this.copies = copies;
        this.address = address;
        this.cache = cache;
        this.commit = commit;
        this.client = client;
        this.listener = listener;
        listed.forEach(file -> files.put(file.path(), file));
    }

    @Override
    public String label() {
        return address.repository();
    }

    @Override
    public String modelName() {
        return address.modelName();
    }

    @Override
    public String cacheName() {
        return address.folderName();
    }

    @Override
    public boolean isMutable() {
        return false;
    }

    @Override
    public Path root() {
        return cache.snapshot(commit);
    }

    @Override
    public Collection<String> paths() {
        return files.keySet();
    }

    @Override
    public long size(String path) {
        return file(path).size();
    }

    @Override
    public String version(String path) {
        return file(path).hash();
    }

    @Override
    public void fetch(List<String> paths, DiskSpaceCheck later) throws IOException {
        var missing = new ArrayList<HubFile>();
        long bytes = 0;
        for (String path : paths) {
            HubFile file = file(path);
            if (!cache.linkIfCached(commit, file)) {
                missing.add(file);
                bytes += Math.max(0, file.size() - cache.partial(file).toFile().length());
            }
        }
        if (missing.isEmpty()) {
            later.require(label());
            return;
        }
        HubClient hub = client;
        if (hub == null) {
            throw new NoSuchFileException(missing.getFirst().path());
        }
        later.add(root(), bytes).require(label());
        listener.note("downloading " + (missing.size() == 1 ? missing.getFirst().path() : missing.size() + " files")
                + " of " + label() + " (" + DiskSpaceCheck.format(bytes) + ")");
        Files.createDirectories(root());
        for (HubFile file : missing) {
            CacheLock.holding(
                    cache.lock(file),
                    () -> listener.note("waiting for another process that downloads " + file.path()),
                    () -> download(hub, file));
        }
    }

    @Override
    public @Nullable Path elsewhere(List<String> parts) throws IOException {
        return !files.keySet().containsAll(parts) || cache.linkIfCached(commit, file(parts.getFirst()))
                ? null
                : copies.find(parts.stream().map(this::file).toList());
    }

    @Override
    public byte[] read(String path, long first, int count) throws IOException {
        if (cache.linkIfCached(commit, file(path))) {
            return ModelFileSource.super.read(path, first, count);
        }
        if (client == null) {
            throw new NoSuchFileException(path);
        }
        return client.read(commit, file(path), first, count);
    }

    @Override
    public List<ModelPreview.Download> downloads(List<String> paths) throws IOException {
        var downloads = new ArrayList<ModelPreview.Download>();
        for (String path : paths) {
            HubFile file = file(path);
            downloads.add(new ModelPreview.Download(
                    address.url(copies.settings().endpoint(), commit, path),
                    file.size(),
                    file.sha256(),
                    root().resolve(path),
                    cache.linkIfCached(commit, file)));
        }
        return downloads;
    }

    private void download(HubClient hub, HubFile file) throws IOException {
        if (!cache.linkIfCached(commit, file)) { // The lock's last holder may have downloaded it.
            Files.createDirectories(Objects.requireNonNull(cache.partial(file).getParent()));
            listener.writes(cache.partial(file));
            Path earlier = GgufFileSelector.isGguf(file.path()) ? copies.earlierVersion(address, file) : null;
            if (earlier != null) {
                hub.reuse(earlier, commit, file, cache.partial(file));
            }
            hub.download(commit, file, cache.partial(file));
            cache.publish(commit, file);
            Path written = root().resolve(file.path()).toRealPath();
            new DownloadOwnership(copies.settings(), null).mark(written);
            listener.writes(written);
        }
    }

    private HubFile file(String path) {
        return Objects.requireNonNull(files.get(path), path);
    }
}
