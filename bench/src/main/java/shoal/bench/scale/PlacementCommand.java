package shoal.bench.scale;

import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.gguf.LayerWeights;
import shoal.core.placement.ContextFitting;
import shoal.core.placement.CutCosts;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.PlacementPlan;
import shoal.core.placement.PlacementPlanner;

/** Times a model's first placement, as a coordinator makes it, among machines that all differ. */
@Command(
        name = "placement",
        description = "Time the placement of a model of 80 layers and 42 GB on many unlike machines.")
public final class PlacementCommand extends BenchCommand {
    private static final int LAYERS = 80;
    private static final long LAYER_BYTES = 525_000_000;
    private static final long POSITION_BYTES = 2048;

    @Option(
            names = "--machines",
            paramLabel = "N",
            split = ",",
            defaultValue = "256,30,12",
            description = "How many; default ${DEFAULT-VALUE}.")
    private List<Integer> machines = List.of();

    @Override
    protected Report measure() {
        if (machines.stream().anyMatch(count -> count < 8 || count > 1024)) {
            throw new IllegalArgumentException("--machines is " + machines + ", allowed are 8 to 1024.");
        }
        var report = new Report("placement", Machine.described());
        for (int count : machines) {
            for (int sequences : List.of(1, 16)) {
                ContextFitting fitting = ContextFitting.dense(List.of(cut(count, sequences)));
                long begun = System.nanoTime();
                PlacementPlan plan = fitting.roomy(fitting.placeFirst()).plan();
                report.row(
                        "machines",
                        count,
                        "requests",
                        sequences,
                        "seconds",
                        (System.nanoTime() - begun) / 1e9,
                        "stages",
                        plan.runs().size(),
                        "ms a token",
                        plan.tokenNanos() / 1e6);
            }
        }
        return report;
    }

    private static ContextFitting.Cut cut(int count, int sequences) {
        var random = new SplittableRandom(count);
        List<LayerRange> layers = IntStream.range(0, LAYERS)
                .mapToObj(layer -> new LayerRange(layer, layer))
                .toList();
        List<PlacementPlanner.Candidate> nodes = IntStream.range(0, count)
                .mapToObj(number -> new PlacementPlanner.Candidate(
                        new NodeId(Hash256.sha256(("pc" + number).getBytes(StandardCharsets.UTF_8))),
                        random.nextLong(6_000_000_000L, 14_000_000_000L),
                        Set.of(),
                        null,
                        Collections.nCopies(LAYERS, Math.round(LAYER_BYTES / random.nextDouble(15, 50))),
                        PlacementPlanner.Doubt.NONE))
                .toList();
        return new ContextFitting.Cut(
                layers.stream()
                        .map(layer -> new LayerWeights.Part(layer, LAYER_BYTES, LAYER_BYTES))
                        .toList(),
                new PlacementPlanner.Question(
                        Collections.nCopies(LAYERS, LAYER_BYTES),
                        nodes,
                        nodes.getFirst().id(),
                        LinkTimes.LOCAL,
                        sequences,
                        false,
                        CutCosts.even(layers, POSITION_BYTES, ContextLengths.USUAL)));
    }
}
