package shoal.verticles.cli.model;

import java.io.IOException;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertBuffer;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.ExpertSource;
import shoal.engine.model.ArrivingBytes;
import shoal.engine.model.ModelFile;
import shoal.verticles.inferencestage.StageRegistry;

/** Pages the experts of a model that runs in this process. */
final class LocalExperts {
    private LocalExperts() {}

    /** @param arrival null if the file is whole */
    static ExpertCache open(ModelFile file, @Nullable ArrivingBytes arrival, long limitBytes) throws IOException {
        ExpertRegistry registry = ExpertRegistry.of(file.header());
        var disk = new DiskExperts(
                file, DiskExperts.outgrowsPageCache(file.sizeBytes(), limitBytes, StageRegistry.machineMemoryBytes()));
        if (arrival == null) {
            return new ExpertCache(registry, limitBytes, disk);
        }
        return new ExpertCache(registry, limitBytes, new ExpertSource() {
            @Override
            public void read(ExpertId id, ExpertBuffer into) throws IOException {
                arrival.await(registry.ranges(id));
                disk.read(id, into);
            }

            @Override
            public void close() {
                disk.close();
            }
        });
    }

    static String plan(ExpertCache cache) {
        long all = cache.registry().totalBytes();
        return String.format(
                Locale.ROOT,
                "experts: %,d of %,d MB stay in memory (%.0f %%); the others come from the disk when a token needs them",
                cache.limitBytes() / 1_000_000,
                all / 1_000_000,
                100.0 * cache.limitBytes() / all);
    }

    static Map<String, Long> json(ExpertCounts counts) {
        return new TreeMap<>(Map.of(
                "hits",
                counts.hits(),
                "late",
                counts.late(),
                "misses",
                counts.misses(),
                "loaded_bytes",
                counts.loadedBytes(),
                "wasted_bytes",
                counts.wastedBytes()));
    }

    static String summary(ExpertCounts counts) {
        return String.format(
                Locale.ROOT,
                "experts: %,d uses, %.1f %% in memory, %.1f %% on their way, %.1f %% missed; %,d MB read, %,d MB of them in vain",
                counts.uses(),
                100.0 * counts.hits() / counts.uses(),
                100.0 * counts.late() / counts.uses(),
                100.0 * counts.misses() / counts.uses(),
                counts.loadedBytes() / 1_000_000,
                counts.wastedBytes() / 1_000_000);
    }
}
