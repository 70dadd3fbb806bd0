package shoal.verticles.experts;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.expert.ExpertId;
import shoal.core.holders.RangeProof;

/** The margins that prove experts in memory, within a bound. Safe for several threads. */
final class MarginCache {
    private final Map<ExpertId, List<RangeProof.Margins>> kept = new HashMap<>();
    private long leftBytes;

    MarginCache(long mostBytes) {
        leftBytes = mostBytes;
    }

    synchronized void put(ExpertId id, List<RangeProof.Margins> margins) {
        remove(id);
        if (size(margins) <= leftBytes) {
            leftBytes -= size(margins);
            kept.put(id, margins);
        }
    }

    synchronized @Nullable List<RangeProof.Margins> get(ExpertId id) {
        return kept.get(id);
    }

    synchronized void remove(ExpertId id) {
        leftBytes += size(Objects.requireNonNullElse(kept.remove(id), List.of()));
    }

    private static long size(List<RangeProof.Margins> margins) {
        return margins.stream().mapToLong(RangeProof.Margins::size).sum();
    }
}
