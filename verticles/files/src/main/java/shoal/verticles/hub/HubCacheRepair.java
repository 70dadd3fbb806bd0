package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import shoal.verticles.web.FileRepair;

/** Restores a damaged file of the hub's cache from the hub, and a converted one from its safetensors. All methods block. */
public final class HubCacheRepair {
    private final HubSettings settings;
    private final ResolveListener listener;

    public HubCacheRepair(Map<String, String> variables, ResolveListener listener) {
        settings = new HubSettings(variables);
        this.listener = listener;
    }

    /**
     * @param repair of a real path
     * @return false if the file is in neither cache
     */
    public boolean restore(FileRepair repair) throws IOException {
        Path file = repair.file();
        if (liesIn(settings.conversionCache(), file)) {
            return new ConversionCache(settings, listener).restore(repair);
        }
        if (!liesIn(settings.hubCache(), file)) {
            return false;
        }
        String folder =
                settings.hubCache().toRealPath().relativize(file).getName(0).toString();
        HubAddress address = HubAddress.ofFolder(folder);
        if (address == null) {
            return false;
        }
        var cache = new HubRepositoryCache(settings.hubCache(), address);
        HubRepositoryCache.Listed listed = cache.listing(file);
        if (listed == null) {
            return false;
        }
        var hub = new HubClient(settings, address, listener, Thread::sleep);
        CacheLock.holding(
                cache.lock(listed.file()), () -> {}, () -> hub.repair(listed.commit(), listed.file(), repair));
        return true;
    }

    private static boolean liesIn(Path cache, Path file) throws IOException {
        return Files.isDirectory(cache) && file.startsWith(cache.toRealPath());
    }
}
