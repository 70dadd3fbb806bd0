package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.Coverage;
import shoal.core.prefix.KvDiskEviction;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PrefixChain;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.PrefixMessage;

/** A machine's files of one model's prefixes, which outlast its process. Chains and eviction are the real ones. */
final class SimKvDisk {
    private static final class File {
        final List<Long> entries;
        final long bytes;
        boolean isMirror;
        long usedNanos;

        File(List<Long> entries, long bytes) {
            this.entries = List.copyOf(entries);
            this.bytes = bytes;
        }
    }

    /** When a file was last evicted. */
    long evictedNanos = -1;

    private final SimHost host;
    private final SimDimensions sizes;
    private final long quotaBytes;
    private final Map<File, PrefixHeader> files = new LinkedHashMap<>();

    /** Evicted files stay in it. */
    private final Map<Hash256, List<File>> byFirstPage = new HashMap<>();

    /** Every third disk of real size has room for about its part of one conversation. */
    SimKvDisk(SimHost host, SimDimensions sizes) {
        this.host = host;
        this.sizes = sizes;
        RandomGenerator random = host.cluster.simulation.random("quota", host.number);
        double part = (double) sizes.positionBytes()
                * sizes.layers()
                * sizes.longestPrompt()
                / sizes.machines().size();
        quotaBytes = sizes.isReal() && !host.cluster.scenario.faults().isEmpty() && random.nextInt(3) == 0
                ? (long) (part * SimDimensions.between(random, 0.3, 4))
                : Long.MAX_VALUE;
    }

    private List<PrefixChain<File>> chains(PrefixMessage.Subject subject) {
        var ofKind = new LinkedHashMap<File, PrefixHeader>();
        for (Hash256 page : subject.pages().hashes()) {
            for (File file : byFirstPage.getOrDefault(page, List.of())) {
                if (files.get(file) instanceof PrefixHeader header
                        && header.kind().order().equals(subject.order())) {
                    ofKind.put(file, header);
                }
            }
        }
        return PrefixChain.of(ofKind, subject.pages()).stream()
                .sorted(Comparator.comparingInt(chain -> -chain.positions()))
                .toList();
    }

    List<Coverage> coverages(PrefixMessage.Subject subject) {
        var longest = new LinkedHashMap<LayerRange, Coverage>();
        chains(subject).forEach(chain -> longest.putIfAbsent(chain.layers(), Objects.requireNonNull(chain.coverage())));
        return List.copyOf(longest.values());
    }

    int longest(PrefixMessage.Subject subject, LayerRange layers) {
        return PrefixChoice.longest(
                coverages(subject).stream()
                        .map(each -> new PrefixChoice.Source<>(host, each))
                        .toList(),
                layers,
                subject.pages().positions());
    }

    private Optional<PrefixChain<File>> chain(PrefixMessage.Subject subject, LayerRange layers, int least) {
        return chains(subject).stream()
                .filter(chain -> chain.layers().contains(layers) && chain.positions() >= least)
                .findFirst();
    }

    int continuation(PrefixMessage.Subject subject, LayerRange layers) {
        return chain(subject, layers, KvTransferPlanner.LEAST_CONTINUED)
                .map(PrefixChain::positions)
                .orElse(0);
    }

    /** Null unless the files have all of the subject in these layers. */
    @Nullable List<Long> read(PrefixMessage.Subject subject, LayerRange layers) {
        int positions = subject.pages().positions();
        if (longest(subject, layers) < positions) {
            return null;
        }
        var entries = new ArrayList<Long>();
        for (var link : chain(subject, new LayerRange(layers.first(), layers.first()), positions)
                .orElseThrow()
                .links()) {
            entries.subList(link.first(), entries.size()).clear();
            entries.addAll(link.file().entries);
        }
        return entries.subList(0, positions);
    }

    private List<File> before(PrefixMessage.Subject subject, LayerRange layers, int from) {
        return chain(subject, layers, from).stream()
                .flatMap(chain -> chain.links().stream())
                .filter(link -> link.first() < from)
                .map(PrefixChain.Link::file)
                .toList();
    }

    /** Evicts for a file from this position on. Returns false if it is declined. */
    boolean makeRoom(PrefixMessage.Subject subject, LayerRange layers, int from, boolean isMirror) {
        var related = new HashMap<File, KvDiskEviction.Relation>();
        chains(subject).stream()
                .filter(chain -> chain.positions() >= KvTransferPlanner.LEAST_CONTINUED)
                .forEach(chain ->
                        related.put(chain.links().getLast().file(), KvDiskEviction.Relation.SAME_CONVERSATION));
        List<File> before = before(subject, layers, from);
        before.forEach(file -> related.put(file, KvDiskEviction.Relation.CONTINUED));
        if (host.fullDisks > 0 || from > 0 && before.isEmpty()) {
            return false;
        }
        long now = host.cluster.simulation.nowNanos();
        Optional<List<File>> going = KvDiskEviction.admit(
                files.keySet().stream()
                        .map(file -> new KvDiskEviction.Held<>(
                                file,
                                file.bytes,
                                file.usedNanos,
                                file.isMirror,
                                related.getOrDefault(file, KvDiskEviction.Relation.OTHER_CONVERSATION)))
                        .toList(),
                sizes.kvBytes(layers, subject.pages().positions() - from),
                isMirror,
                quotaBytes,
                now);
        for (File file : going.orElse(List.of())) {
            files.remove(file);
            evictedNanos = now;
        }
        host.cluster.reach(going.isPresent() ? KvCounts.Event.WRITTEN : KvCounts.Event.DECLINED);
        return going.isPresent();
    }

    /** Writes the subject's last entries. Returns false if they are declined. */
    boolean write(PrefixMessage.Subject subject, LayerRange layers, List<Long> entries, boolean isMirror) {
        int from = subject.pages().positions() - entries.size();
        if (!makeRoom(subject, layers, from, isMirror)) {
            return false;
        }
        host.cluster.kv.written(subject, host.spec.cache(), entries);
        var file = new File(entries, sizes.kvBytes(layers, entries.size()));
        file.isMirror = isMirror;
        file.usedNanos = host.cluster.simulation.nowNanos();
        long used = file.usedNanos;
        for (File earlier : before(subject, layers, from).reversed()) {
            earlier.usedNanos = ++used;
            earlier.isMirror &= isMirror;
        }
        byFirstPage
                .computeIfAbsent(subject.pages().from(from).hashes().getFirst(), _ -> new ArrayList<>())
                .add(file);
        files.put(
                file,
                new PrefixHeader(
                        subject.kind(host.spec.cache()),
                        layers,
                        subject.pages().from(from),
                        List.of(),
                        List.of(),
                        List.of(),
                        Hash256.ZERO));
        return true;
    }
}
