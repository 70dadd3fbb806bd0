package shoal.bridge.kernel.host;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.DryRun;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.group.GroupSchedule;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.group.MeshException;
import shoal.bridge.kernel.group.Step;
import shoal.codec.base.Hash256;
import shoal.codec.group.Balance;
import shoal.codec.group.Division;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;

/**
 * Runs a stage's batches together with the helpers on a mesh. The stage keeps all rows and the whole cache, so it stands by for every helper,
 * and its callers notice nothing but the speed. Any thread may call the public methods; none of them waits for a batch.
 */
public final class GroupLeader implements AutoCloseable {
    /** A token with the longest draft. Larger batches count as prefill. */
    private static final int MOST_DECODED = 17;

    /** From so many tokens on, a batch's time grows with them. */
    private static final int LEAST_COMPARED = 32;

    /** C2 compiles a method after some 15,000 calls, and its callers later. */
    private static final int WARM_EXCHANGES = 30_000;

    private static final long LONGEST_WARM_UP_NANOS = 20_000_000_000L;

    /** A stage of a pipeline waits for the others between two batches. It counts as idle only after so many times its last one. */
    private static final int QUIET_TO_BATCH = 16;

    private final HostStage stage;
    private final boolean forced;
    private final Serves serves;
    private final RowShares deal;
    private final List<Step> steps;
    private final Hash256 schedule;
    private final int exchanges;
    private final List<OwnPart> parts;
    private final Balance decoding;
    private final Balance prefill;
    private final Outbox outbox = new Outbox();
    private final RecentTimes tokenTimes = new RecentTimes(32);
    private final RecentTimes exchangeTimes = new RecentTimes(4096);
    private volatile @Nullable Team team;
    private volatile Division latest;

    /** By rank. It is replaced once for each batch, so no reader sees a batch counted for some members only. */
    private volatile List<Long> tokens;

    private volatile double gain;

    /** Only the computing thread writes these three. */
    private volatile long batchesTogether;

    private volatile long warmingNanos;
    private volatile long quietNanos = System.nanoTime();

    /** The helpers of one mesh, by rank. */
    private record Team(
            Mesh mesh, Map<Integer, CacheMirror> mirrors, Consumer<Division> begins, Consumer<MeshException> lost) {}

    private GroupLeader(HostStage stage, RowShares deal, boolean forced, Serves serves) {
        this.stage = stage;
        this.forced = forced;
        this.serves = serves;
        this.deal = deal;
        HostInterpreter own = stage.interpreter();
        steps = GroupSchedule.of(own.program);
        schedule = GroupSchedule.fingerprint(steps);
        exchanges = (int) steps.stream().filter(Step.Exchange.class::isInstance).count();
        parts = List.of(
                new OwnPart(own, 0, null),
                new OwnPart(
                        new HostInterpreter(own.program, stage.cache(), own.operations, own.pool, Offload.NONE),
                        0,
                        null));
        decoding = new Balance(deal, Balance.Tempo.DECODING, forced);
        prefill = new Balance(deal, Balance.Tempo.PREFILL, forced);
        tokens = Collections.nCopies(deal.members(), 0L);
        latest = Division.alone(deal);
    }

    /** Whether a stage runs on the CPU with all its experts mapped. */
    public static boolean canLead(CompiledStage stage) {
        return stage instanceof HostStage host
                && host.interpreter().program.body().stream()
                        .map(ExpertLayer::of)
                        .allMatch(layer -> layer == null || layer.paged() == null);
    }

    /**
     * Prepares to lead a stage for which {@link #canLead} holds. The stage runs alone until this {@link #use}s a mesh.
     *
     * @param forced as in {@link Balance}
     */
    public static GroupLeader of(CompiledStage stage, RowShares deal, boolean forced, Serves serves) {
        return new GroupLeader((HostStage) stage, deal, forced, serves);
    }

    /**
     * Replaces the mesh, which it owns from now on. The helpers' caches must be empty.
     *
     * @param begins is called on the computing thread before each batch that helpers take part in
     * @param lost is called on the computing thread if the mesh breaks during a batch
     */
    public synchronized void use(Mesh mesh, Consumer<Division> begins, Consumer<MeshException> lost) {
        var mirrors = new HashMap<Integer, CacheMirror>();
        for (int rank = 1; rank < deal.members(); rank++) {
            if (mesh.has(rank)) {
                mirrors.put(rank, new CacheMirror(new HeadPages(stage.interpreter().program, deal, rank)));
            }
        }
        disband(team);
        stage.cache().mirroredBy(List.copyOf(mirrors.values()));
        team = new Team(mesh, mirrors, begins, lost);
        stage.ledBy(this);
    }

    /** Whether a stage's time says something about other machines, and not about this one alone. */
    public static boolean isHelped(CompiledStage stage) {
        GroupLeader leader = stage instanceof HostStage host ? host.leader() : null;
        return leader != null && leader.team != null;
    }

    /** Whether throw-away tokens would help a stage's group: its members' JIT compilers have not seen enough exchanges yet, and no answer seems to need its helpers. */
    public static boolean needsWarmUp(CompiledStage stage) {
        GroupLeader leader = stage instanceof HostStage host ? host.leader() : null;
        return leader != null && leader.team != null && leader.isCold() && System.nanoTime() - leader.quietNanos >= 0;
    }

    private boolean isCold() {
        return batchesTogether * exchanges < WARM_EXCHANGES && warmingNanos < LONGEST_WARM_UP_NANOS;
    }

    /** As {@link GroupSchedule#fingerprint}. */
    public Hash256 schedule() {
        return schedule;
    }

    /** The format of the helpers' caches too. */
    public CacheType cacheType() {
        return stage.cache().shape().type();
    }

    /** Whether this helper is on a mesh that still works. */
    public boolean isLinked(int rank) {
        Team now = team;
        return now != null && now.mesh().isOpen() && now.mirrors().containsKey(rank);
    }

    /** Closes the mesh. A batch that is under way goes on alone. */
    public void disband() {
        disband(team);
    }

    private synchronized void disband(@Nullable Team ended) {
        if (ended == null) {
            return;
        }
        ended.mesh().close();
        if (team == ended) {
            team = null;
            latest = Division.alone(deal);
            stage.cache().mirroredBy(List.of());
        }
    }

    @Override
    public void close() {
        disband();
        if (stage.leader() == this) {
            stage.ledBy(null);
        }
    }

    public GroupFigures figures() {
        Division now = latest;
        return new GroupFigures(
                IntStream.range(0, deal.members()).mapToObj(now::share).toList(),
                tokens,
                tokenTimes.median(),
                exchangeTimes.median(),
                exchanges,
                (int) Math.round(100 * gain));
    }

    void run(StageBatch batch) {
        long begun = System.nanoTime();
        int count = batch.tokenCount();
        Balance balance = count <= MOST_DECODED ? decoding : prefill;
        int size = count == 1 || count >= LEAST_COMPARED ? count : 0;
        boolean served = balance == decoding ? serves.answers() : serves.prompts();
        // Throw-away tokens are not judged: nobody waits for them, and other leaders send theirs at the same time.
        boolean dry = DryRun.isUnderWay();
        boolean warms = dry && isCold();
        Team helpers = team;
        Division division = Division.alone(deal);
        if (helpers != null) {
            Division wished = division;
            if (warms || dry && forced) {
                wished = Division.asPlanned(deal);
            } else if (served) {
                wished = dry ? latest : balance.divide(begun, size > 0);
            }
            try {
                division = order(helpers, wished, batch);
            } catch (MeshException lost) {
                lose(helpers, lost);
            }
        }
        latest = balance == decoding && served && (!dry || warms) ? division : latest;
        long ordered = System.nanoTime();
        if (helpers == null || division.isAlone()) {
            stage.runAlone(batch);
            if (!dry) {
                balance.alone(System.nanoTime() - ordered, size);
            }
        } else {
            helpers.begins().accept(division);
            Balance.Sample sample = runTogether(helpers, division, batch, begun, size);
            if (sample == null) {
                division = Division.alone(deal);
            } else {
                batchesTogether = batchesTogether + 1;
                if (warms) {
                    decoding.warmed();
                    prefill.warmed();
                } else if (!dry) {
                    balance.together(sample, isCold(), System.nanoTime());
                    gain = decoding.gain();
                }
            }
        }
        count(division, count);
        long ended = System.nanoTime();
        if (helpers != null && warms || !division.isAlone()) {
            warmingNanos = warmingNanos + ended - begun;
        }
        if (!dry) {
            quietNanos = ended + QUIET_TO_BATCH * (ended - begun);
        }
    }

    private void count(Division computed, int more) {
        List<Long> before = tokens;
        tokens = IntStream.range(0, deal.members())
                .mapToObj(rank -> before.get(rank) + (computed.takesPart(rank) ? more : 0))
                .toList();
    }

    /** Brings the helpers' caches up to date, and starts the batch on those that are ready. Returns its division. */
    private Division order(Team helpers, Division wished, StageBatch batch) {
        Mesh mesh = helpers.mesh();
        Division division = wished;
        for (int rank = 1; rank < deal.members(); rank++) {
            CacheMirror mirror = helpers.mirrors().get(rank);
            boolean ready = false;
            if (mirror != null) {
                mirror.tell(outbox.clear());
                ready = mesh.isDrained(rank) && wished.takesPart(rank) && mirror.catchUp(batch.slices(), outbox);
                if (outbox.size() > 0) {
                    mesh.send(rank, outbox.message());
                }
            }
            division = ready ? division : division.without(rank);
        }
        for (Map.Entry<Integer, CacheMirror> helper : helpers.mirrors().entrySet()) {
            if (division.takesPart(helper.getKey())) {
                mesh.send(helper.getKey(), batchOrder(helper.getValue(), division, batch));
            }
        }
        return division;
    }

    private ByteBuffer batchOrder(CacheMirror mirror, Division division, StageBatch batch) {
        // Another thread may have forked a sequence meanwhile, whose pages this batch overwrites.
        mirror.tell(outbox.clear());
        outbox.putInt(Order.BATCH.ordinal());
        division.used().forEach(outbox::putInt);
        outbox.putInt(batch.slices().size());
        for (StageBatch.Slice slice : batch.slices()) {
            outbox.putLong(mirror.idOf((HostSequence) slice.sequence()))
                    .putInt(slice.firstPosition())
                    .putInt(slice.tokenCount());
        }
        outbox.putInt(batch.logitRows().length);
        Arrays.stream(batch.logitRows()).forEach(outbox::putInt);
        outbox.putInt(batch.finalStates() == null ? 0 : 1);
        return outbox.putInt(Chunks.firstTokens(batch, stage.interpreter().program))
                .message();
    }

    /** Returns null if the mesh broke. The batch is computed all the same. */
    private Balance.@Nullable Sample runTogether(
            Team helpers, Division division, StageBatch batch, long begun, int size) {
        var program = stage.interpreter().program;
        var pass = new GroupPass(steps, division, helpers.mesh(), outbox, size == 1 ? exchangeTimes::add : _ -> {});
        parts.forEach(part -> {
            part.ownBytes = 0;
            part.allBytes = 0;
        });
        long ordered = System.nanoTime();
        List<Long> memberNanos;
        try {
            pass.run(Chunks.of(batch, Chunks.firstTokens(batch, program), program), parts);
            MeshException failure = pass.failure();
            if (failure != null) {
                throw failure;
            }
            memberNanos = awaitEnd(helpers, division, batch, pass);
        } catch (MeshException lost) {
            lose(helpers, lost);
            return null;
        } catch (RuntimeException | Error own) {
            // The helpers are in the middle of this batch.
            lose(helpers, new MeshException("a batch failed: " + own.getMessage(), own));
            throw own;
        }
        long nanos = System.nanoTime() - begun;
        if (size == 1) {
            tokenTimes.add(nanos);
        }
        double all = parts.stream().mapToLong(part -> part.allBytes).sum();
        double own = Math.max(1, parts.stream().mapToLong(part -> part.ownBytes).sum());
        long alone =
                nanos - (ordered - begun) - pass.exchangeNanos() + Math.round(pass.dividedNanos() * (all / own - 1));
        return new Balance.Sample(pass.meanDivision(), memberNanos, nanos, alone, size);
    }

    /** Returns the time that each member has computed. */
    private List<Long> awaitEnd(Team helpers, Division division, StageBatch batch, GroupPass pass) {
        var nanos = new ArrayList<>(List.of(pass.dividedNanos()));
        for (int rank = 1; rank < deal.members(); rank++) {
            CacheMirror mirror = helpers.mirrors().get(rank);
            if (mirror == null || !division.takesPart(rank)) {
                nanos.add(0L);
                continue;
            }
            ByteBuffer end = helpers.mesh().receive(rank, pass.patienceNanos(), () -> {});
            if (end.remaining() != Long.BYTES) {
                throw new MeshException("member " + rank + " did not end the batch");
            }
            nanos.add(end.getLong());
            mirror.computed(batch.slices());
        }
        return nanos;
    }

    private void lose(Team helpers, MeshException why) {
        boolean current = team == helpers;
        disband(helpers);
        if (current) {
            helpers.lost().accept(why);
        }
    }
}
