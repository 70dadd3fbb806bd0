package shoal.core.serving;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Slice;
import shoal.core.prefix.PageHashes;
import shoal.core.scheduling.PrefillProgress;

/** A pipeline of sections that only prefills, and how much of one prompt each section holds. They keep that for the conversation's next turn. */
final class PrefillPipeline {
    private static final int PAGE = PageHashes.PAGE_POSITIONS;

    final List<ParallelPrefillPlanner.Section> cut;
    final ActivePipeline stages;
    private final long number;
    private final long session;
    private final Pipeline answering;

    /** For each section the first positions that it holds or has been sent. */
    private final int[] held;

    private final Map<Integer, Slice> underWay = new HashMap<>();
    private List<Integer> tokens = List.of();
    private String scope = "";
    private int nextNumber = 1;

    /** Gives the nodes their tasks. */
    PrefillPipeline(
            long number,
            long session,
            Epoch epoch,
            List<ParallelPrefillPlanner.Section> cut,
            Pipeline answering,
            ActivePipeline stages) {
        this.number = number;
        this.session = session;
        this.cut = cut;
        this.answering = answering;
        this.stages = stages;
        held = new int[cut.size()];
        stages.move(new Pipeline(epoch, cut.stream().map(this::hop).toList()));
    }

    private Pipeline.Hop hop(ParallelPrefillPlanner.Section section) {
        ModelManifest.Shard file = answering.hopOf(section.layers().first()).shard();
        return new Pipeline.Hop(
                new ModelManifest.Shard(
                        file.index(), file.name(), section.layers(), file.piecesRoot(), file.infoHash(), file.size()),
                section.node(),
                "");
    }

    /** Turns to a prompt. The sections keep what it has in common with the last one. */
    void turnTo(PrefillProgress prompt) {
        List<Integer> next = prompt.request().tokens();
        String nextScope = Users.scope(prompt.request().user());
        int most = nextScope.equals(scope) ? Math.min(tokens.size(), prompt.computed() - 1) : 0;
        int common = IntStream.range(0, most)
                .filter(at -> !tokens.get(at).equals(next.get(at)))
                .findFirst()
                .orElse(most);
        Arrays.setAll(
                held, stage -> held[stage] <= common ? held[stage] : prompt.hasStates() ? 0 : common / PAGE * PAGE);
        tokens = next;
        scope = nextScope;
    }

    /** The sections on nodes that do not answer. */
    IntStream remote() {
        return all().filter(stage -> !isLocal(stage));
    }

    IntStream all() {
        return IntStream.range(0, held.length);
    }

    private boolean isLocal(int stage) {
        return answering.runsOn(node(stage));
    }

    NodeId node(int stage) {
        return cut.get(stage).node().id();
    }

    int held(int stage) {
        return held[stage];
    }

    void holds(int stage, int positions) {
        held[stage] = positions;
    }

    /** The least that a section on another node holds. */
    int heldRemotely() {
        return remote().map(this::held).min().orElse(Integer.MAX_VALUE);
    }

    KvMover.StageSession place(int stage) {
        return new KvMover.StageSession(cut.get(stage).node(), cut.get(stage).layers(), number, stage, session);
    }

    /** The memory on another pipeline's nodes, in its positions, once each section holds at least so many. */
    int positionsIn(Pipeline other, int least) {
        return (int) other.nodes().stream()
                .mapToLong(host -> all().filter(stage -> node(stage).equals(host))
                                .mapToLong(stage -> (long) Math.max(least, held[stage])
                                        * cut.get(stage).layers().count())
                                .sum()
                        / other.rangesOf(host).mapToInt(LayerRange::count).sum())
                .max()
                .orElse(0);
    }

    int inFlight() {
        return underWay.size();
    }

    /** Sends the next chunk. All sections must hold the same. */
    void prefill(int end, List<Integer> snapshots) {
        Slice chunk = new Slice(session, held[0], end - held[0], false).withSnapshots(snapshots);
        underWay.put(nextNumber, chunk);
        stages.sendWork(new BatchFrame.TokenBatch(
                new BatchHead(number, stages.pipeline().epoch(), nextNumber++, 0, held.length - 1, List.of(chunk)),
                tokens.subList(chunk.firstPosition(), end)));
        Arrays.fill(held, end);
    }

    /** The chunk that has passed all sections; null for any other result. */
    @Nullable Slice passed(BatchFrame.TokensSampled result) {
        return stages.isAt(result.epoch()) && result.busyMicros().size() == held.length
                ? underWay.remove(result.microBatch())
                : null;
    }

    /** An answering node needs its memory for other requests, and can copy its own pages again in a moment. */
    void releaseLocal() {
        all().filter(stage -> isLocal(stage) && held[stage] > 0).forEach(stage -> {
            stages.send(stage, new BatchFrame.Release(number, nextNumber, List.of(session)));
            held[stage] = 0;
        });
    }
}
