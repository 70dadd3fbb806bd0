package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.verticles.web.RetryPolicy;

/** Chooses the commit that serves an address: the cached one if it has what is needed, else the one that the hub names now. */
final class HubRevisionResolver {
    private final HubSettings settings;
    private final HubAddress address;
    private final ResolveListener listener;
    private final RetryPolicy.Sleeper sleeper;
    private final HubRepositoryCache cache;
    private final @Nullable String cachedCommit;
    private final @Nullable List<HubFile> cachedList;

    HubRevisionResolver(HubSettings settings, HubAddress address, ResolveListener listener, RetryPolicy.Sleeper sleeper)
            throws IOException {
        this.settings = settings;
        this.address = address;
        this.listener = listener;
        this.sleeper = sleeper;
        cache = new HubRepositoryCache(settings.hubCache(), address);
        cachedCommit = cache.commit(address.revision());
        cachedList = cachedCommit == null ? null : cache.files(cachedCommit);
    }

    <T> T run(ModelFileSource.Use<T> use) throws IOException {
        MalformedException refusal = null;
        if (cachedCommit != null && cachedList != null && (settings.offlineVariable() != null || !settings.refresh())) {
            try {
                return at(cachedCommit, cachedList, null, use);
            } catch (NoSuchFileException notCached) {
                // The hub is asked below.
            } catch (MalformedException ofThisCommit) {
                refusal = ofThisCommit; // It stands unless there is a newer commit.
            }
        }
        HubClient client;
        String commit;
        List<HubFile> files;
        try {
            client = new HubClient(settings, address, listener, sleeper);
            commit = client.commit();
            files = cachedList != null && commit.equals(cachedCommit) ? cachedList : client.files(commit);
        } catch (IOException unavailable) {
            if (refusal != null) {
                throw refusal;
            }
            return withoutHub(use, unavailable);
        }
        if (refusal != null && commit.equals(cachedCommit)) {
            throw refusal;
        }
        return withHub(client, commit, files, use);
    }

    private <T> T withHub(HubClient client, String commit, List<HubFile> files, ModelFileSource.Use<T> use)
            throws IOException {
        boolean isUpdate = cachedCommit != null && !cachedCommit.equals(commit);
        if (!isUpdate) {
            cache.remember(address.revision(), commit, files);
        }
        T result = at(commit, files, client, use);
        if (isUpdate) { // The ref moves last, so that a failed update leaves the older commit in use.
            cache.remember(address.revision(), commit, files);
        }
        return result;
    }

    private <T> T at(String commit, List<HubFile> files, @Nullable HubClient client, ModelFileSource.Use<T> use)
            throws IOException {
        return use.of(
                new HubSnapshot(
                        address, cache, commit, files, client, new ExternalFileReuse(settings, listener), listener),
                address.path(),
                address.tag());
    }

    /** A cached model stays usable when the hub is away, and when its repository is gone or gated by now. */
    private <T> T withoutHub(ModelFileSource.Use<T> use, IOException unavailable) throws IOException {
        if (cachedCommit == null || !Files.isDirectory(cache.snapshot(cachedCommit))) {
            throw unavailable;
        }
        LocalModelFolder snapshot = LocalModelFolder.ofSnapshot(cache.snapshot(cachedCommit), address);
        var cached = new GgufFileSelector(snapshot.paths());
        String hint = cached.isEmpty() ? "" : " The cache has " + cached.tags() + ".";
        if (cachedList == null) { // Without a list, only trying shows whether the snapshot is enough.
            try {
                return use.of(snapshot, address.path(), address.tag());
            } catch (MalformedException incomplete) {
                hint = " As it is, " + incomplete.getMessage();
            }
        } else if (settings.refresh()) {
            try {
                T result = at(cachedCommit, cachedList, null, use);
                listener.note(unavailable.getMessage() + " The cached copy is used.");
                return result;
            } catch (NoSuchFileException notCached) {
                // The hub's failure is the cause to report.
            }
        }
        throw unavailable instanceof HubUnavailableException
                ? new HubUnavailableException(unavailable.getMessage() + hint)
                : unavailable;
    }
}
