package shoal.verticles.experts;

import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertBuffer;
import shoal.engine.model.Presence;

/** The experts in a stage's own file, which may be sparse and may still grow. Safe for several threads. */
final class OwnDisk implements AutoCloseable {
    private final DiskExperts reader;
    private final ExpertRegistry registry;
    private final Presence presence;
    private final Set<ExpertId> known = ConcurrentHashMap.newKeySet();

    OwnDisk(DiskExperts reader, ExpertRegistry registry, Presence presence) {
        this.reader = reader;
        this.registry = registry;
        this.presence = presence;
    }

    /** It may wait for the store. */
    boolean holds(ExpertId id) {
        if (!known.contains(id)
                && registry.ranges(id).stream().allMatch(range -> presence.holds(range.offset(), range.size()))) {
            known.add(id);
        }
        return known.contains(id);
    }

    /** What {@link #holds} last said. It does not block. */
    boolean isKnownToHold(ExpertId id) {
        return known.contains(id);
    }

    void read(ExpertId id, ExpertBuffer into) throws IOException {
        reader.read(id, into);
    }

    @Override
    public void close() {
        reader.close();
    }
}
