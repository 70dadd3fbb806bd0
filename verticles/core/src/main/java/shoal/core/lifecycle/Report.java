package shoal.core.lifecycle;

import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;

/**
 * All that a machine tells the others, whole each time, so that any report makes up for the lost ones before it. Models go by their files.
 *
 * @param boot tells this process from any other; never 0
 * @param steward the boot of the machine whose plan it has, or 0
 * @param held the models of which layers are in its memory
 */
public record Report(
        long boot,
        long serial,
        long steward,
        long memoryBytes,
        List<Load> plan,
        Map<String, Demand> demands,
        Map<String, Runner> runners,
        Set<String> held) {
    private static final int MAX_ENTRIES = 1024;
    private static final int MAX_TEXT_BYTES = 1024;

    public Report {
        plan = List.copyOf(plan);
        demands = Collections.unmodifiableMap(new TreeMap<>(demands));
        runners = Collections.unmodifiableMap(new TreeMap<>(runners));
        held = Collections.unmodifiableSet(new TreeSet<>(held));
    }

    /** That load, as this machine last heard of it. */
    Optional<Load> echo(Load load) {
        return plan.stream().filter(each -> each.number() == load.number()).findFirst();
    }

    public MembershipFrame.ModelReport toFrame() {
        return toFrame(ClusterSummary.NONE);
    }

    public MembershipFrame.ModelReport toFrame(ClusterSummary summary) {
        var out = new ByteWriter()
                .putLong(boot)
                .putVarint(serial)
                .putLong(steward)
                .putVarint(memoryBytes);
        put(out, plan, load -> {
            out.putText(load.file()).putText(load.edition()).putLong(load.number());
            putId(out, load.starter());
            out.putByte(load.leaving() ? 1 : 0).putByte(load.lean() ? 1 : 0);
        });
        put(out, demands.entrySet(), each -> {
            Demand demand = each.getValue();
            out.putText(each.getKey()).putVarint(demand.running());
            out.putVarint(demand.waitedMillis() + 1)
                    .putVarint(demand.idleMillis() + 1)
                    .putVarint(demand.keepMillis() + 1);
        });
        put(out, runners.entrySet(), each -> put(out.putText(each.getKey()), each.getValue()));
        put(out, held, out::putText);
        if (!summary.equals(ClusterSummary.NONE)) {
            summary.write(out);
        }
        return new MembershipFrame.ModelReport(out.asBuffer());
    }

    private static void put(ByteWriter out, Runner runner) {
        out.putVarint(runner.state().ordinal()).putHash(Objects.requireNonNullElse(runner.weights(), Hash256.ZERO));
        putId(out, runner.leader()).putByte(runner.busy() ? 1 : 0);
        put(out, runner.nodes().placed(), id -> putId(out, id));
        put(out, runner.nodes().replicas(), id -> putId(out, id));
        out.putVarint(runner.nodes().pipelines()).putByte(runner.shortage() == null ? 0 : 1);
        if (runner.shortage() instanceof MachineShortage shortage) {
            put(out, shortage.working(), id -> putId(out, id));
        }
        out.putText(runner.why()).putByte(runner.card() == null ? 0 : 1);
        if (runner.card() instanceof CoordinatorStatus card) {
            card.write(out);
            out.putVarint(card.gpuBytes());
        }
    }

    private static <T> void put(ByteWriter out, Collection<T> all, Consumer<T> one) {
        out.putVarint(all.size());
        all.forEach(one);
    }

    private static ByteWriter putId(ByteWriter out, @Nullable NodeId id) {
        return out.putHash(id == null ? Hash256.ZERO : id.hash());
    }

    /**  @throws MalformedException if it is none */
    public static Report of(MembershipFrame.ModelReport frame) {
        return new Decoder(new ByteCursor(frame.report().duplicate())).report();
    }

    /** The summary that follows a report, or {@link ClusterSummary#NONE}. */
    public static ClusterSummary summaryOf(MembershipFrame.ModelReport frame) {
        var decoder = new Decoder(new ByteCursor(frame.report().duplicate()));
        decoder.report();
        return decoder.in.remaining() == 0 ? ClusterSummary.NONE : ClusterSummary.read(decoder.in);
    }

    /** Whether requests of that machine's clients run or wait. */
    boolean hasRequests() {
        return demands.values().stream().anyMatch(demand -> demand.running() > 0 || demand.waitedMillis() >= 0);
    }

    private record Decoder(ByteCursor in) {
        Report report() {
            return new Report(
                    in.readLong("boot"),
                    in.readVarint("serial", 0, Long.MAX_VALUE),
                    in.readLong("steward"),
                    in.readVarint("memory", 0, 1L << 50),
                    list(() -> new Load(text(), text(), in.readLong("load"), idOrNull(), flag(), flag())),
                    map(
                            this::text,
                            () -> new Demand((int) in.readVarint("requests", 0, 1 << 20), span(), span(), span())),
                    map(this::text, this::runner),
                    Set.copyOf(list(this::text)));
        }

        private Runner runner() {
            return new Runner(
                    Runner.State.values()[(int) in.readVarint("state", 0, Runner.State.values().length - 1)],
                    hashOrNull(),
                    idOrNull(),
                    flag(),
                    new ModelServingNodes(
                            list(this::id), list(this::id), (int) in.readVarint("pipelines", 1, MAX_ENTRIES)),
                    flag() ? new MachineShortage(list(this::id)) : null,
                    text(),
                    flag()
                            ? CoordinatorStatus.read(in).withGpuBytes(in.readVarint("bytes on GPUs", 0, Long.MAX_VALUE))
                            : null);
        }

        private <T> List<T> list(Supplier<T> one) {
            return Stream.generate(one)
                    .limit(in.readCount("entries", MAX_ENTRIES, 1))
                    .toList();
        }

        private <K, V> Map<K, V> map(Supplier<K> key, Supplier<V> value) {
            var all = new HashMap<K, V>();
            list(() -> Map.entry(key.get(), value.get())).forEach(each -> all.put(each.getKey(), each.getValue()));
            return all;
        }

        private String text() {
            return in.readText("name", MAX_TEXT_BYTES);
        }

        private boolean flag() {
            return in.readVarint("flag", 0, 1) == 1;
        }

        private long span() {
            return in.readVarint("milliseconds", 0, Demand.FOREVER + 1) - 1;
        }

        private NodeId id() {
            return new NodeId(in.readHash("machine"));
        }

        private @Nullable Hash256 hashOrNull() {
            Hash256 hash = in.readHash("hash");
            return hash.equals(Hash256.ZERO) ? null : hash;
        }

        private @Nullable NodeId idOrNull() {
            return hashOrNull() instanceof Hash256 hash ? new NodeId(hash) : null;
        }
    }
}
