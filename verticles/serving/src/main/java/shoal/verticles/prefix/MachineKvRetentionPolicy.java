package shoal.verticles.prefix;

import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.Right;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.membership.CacheOwners;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.store.KvDiskQuota;

/** The rules that follow from a swarm's records, and from a machine's disk and loaded layers. */
final class MachineKvRetentionPolicy implements KvRetentionPolicy {
    private final @Nullable LocalSwarmRecords book;
    private final KvDiskQuota space;
    private final Supplier<List<StageMessage.LoadedShard>> loaded;
    private final ToIntFunction<StageMessage.LoadedShard> contextLength;
    private final Set<Hash256> everListed = ConcurrentHashMap.newKeySet();
    private final Map<Hash256, BitSet> settled = new ConcurrentHashMap<>();
    private Map<Hash256, BitSet> lastLoaded = Map.of();
    private volatile Map<Hash256, Integer> listed = Map.of();
    private volatile boolean isListComplete;

    /** @param book null for a role, which has no records */
    MachineKvRetentionPolicy(
            @Nullable LocalSwarmRecords book,
            KvDiskQuota space,
            Supplier<List<StageMessage.LoadedShard>> loaded,
            ToIntFunction<StageMessage.LoadedShard> contextLength) {
        this.book = book;
        this.space = space;
        this.loaded = loaded;
        this.contextLength = contextLength;
        readModels();
    }

    /** Follows a change of the list. Until a named model is hashed, any file may be of that one. */
    synchronized void readModels() {
        if (book != null) {
            List<ModelEntry> entries = book.models().list().listed();
            isListComplete = false;
            listed = entries.stream()
                    .flatMap(entry -> Stream.ofNullable(entry.files()))
                    .collect(Collectors.toMap(
                            ModelFiles::identity, files -> files.facts().contextLength(), Math::max));
            everListed.addAll(listed.keySet());
            isListComplete = entries.stream().allMatch(entry -> entry.files() != null)
                    && book.models().all().stream().allMatch(model -> model.facts() != null);
        }
    }

    /** The models that the swarm has had since this process began. */
    Set<Hash256> everListed() {
        return Set.copyOf(everListed);
    }

    /** A role's coordinator may have a model loaded here that no list names. */
    boolean hasModel(Hash256 model) {
        return !isListComplete
                || listed.containsKey(model)
                || !everListed.contains(model) && loadedLayers().containsKey(model);
    }

    /** Call it at intervals. Layers count as given up once they were missing twice, so that their next machine can first borrow their caches. */
    synchronized void noteLayers() {
        Map<Hash256, BitSet> now = loadedLayers();
        now.forEach((model, layers) -> {
            if (layers.equals(lastLoaded.get(model))) {
                settled.put(model, layers);
            }
        });
        lastLoaded = now;
    }

    private Map<Hash256, BitSet> loadedLayers() {
        var all = new HashMap<Hash256, BitSet>();
        loaded.get()
                .forEach(shard -> all.computeIfAbsent(shard.piecesRoot(), _ -> new BitSet())
                        .set(shard.layers().first(), shard.layers().last() + 1));
        return all;
    }

    private static boolean covers(@Nullable BitSet held, LayerRange layers) {
        return held != null && held.nextClearBit(layers.first()) > layers.last();
    }

    @Override
    public CacheOwners owners() {
        return book == null ? CacheOwners.NONE : book.clearings().owners();
    }

    @Override
    public boolean admits(Hash256 model, LayerRange layers) {
        return serves(model)
                && (book == null
                        || book.right() == Right.COORDINATE
                        || covers(loadedLayers().get(model), layers));
    }

    /** A model that is unloaded leaves the files of the layers that this machine had last. */
    @Override
    public boolean retains(Hash256 model, LayerRange layers) {
        return admits(model, layers)
                || serves(model) && (!settled.containsKey(model) || covers(settled.get(model), layers));
    }

    private boolean serves(Hash256 model) {
        return (book == null || book.right().includes(Right.COMPUTE)) && hasModel(model);
    }

    /** A shard that is a file of its own does not name its model, so the longest of all counts for a model that is not listed. */
    @Override
    public int contextLength(Hash256 model) {
        return listed.get(model) instanceof Integer known
                ? known
                : loaded.get().stream().mapToInt(contextLength).max().orElse(0);
    }

    @Override
    public long diskBytes() {
        return space.limitBytes();
    }
}
