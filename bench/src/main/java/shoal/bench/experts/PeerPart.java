package shoal.bench.experts;

import java.util.List;
import shoal.bench.report.Report;
import shoal.codec.expert.ExpertId;
import shoal.core.holders.Source;

/** How long one expert takes from another process until it is verified here. */
final class PeerPart implements Part {
    private static final double AIM_MILLIS = 500;

    @Override
    public void measure(Setup setup, Report report) throws Exception {
        try (var rig = new HolderRig(setup.randomMixture(), setup.scratch())) {
            rig.start();
            try (HolderRig.Link link = rig.connect(rig.address())) {
                List<Integer> layers = rig.registry.layers();
                report.row(
                        "what",
                        "peer: an expert",
                        "value",
                        rig.registry.expertBytes(layers.getFirst()) / 1e6,
                        "unit",
                        "MB");
                var nanos = new long[2][setup.tiny() ? 3 : 300];
                // The two kinds take turns, and the first pass only warms both processes up.
                for (int i = 0; i < 4 * nanos[0].length; i++) {
                    boolean fromMemory = i % 2 == 0;
                    int choice = i / 2 / layers.size();
                    var id = new ExpertId(
                            layers.get(i / 2 % layers.size()),
                            fromMemory
                                    ? choice % rig.inMemory
                                    : rig.inMemory + choice % (rig.registry.expertsPerLayer() - rig.inMemory));
                    long begun = System.nanoTime();
                    Source.Tier came = rig.fetch(link, id);
                    nanos[i % 2][i / 2 % nanos[0].length] = System.nanoTime() - begun;
                    if (fromMemory != (came == Source.Tier.PEER_MEMORY) || !rig.isRight(id)) {
                        report.fail(id + " came wrong, or not from " + (fromMemory ? "memory." : "the disk."));
                    }
                }
                for (int kind = 0; kind < nanos.length; kind++) {
                    String what = "peer: an expert from its " + (kind == 0 ? "memory" : "disk") + ", p50";
                    double millis = HolderRig.medianMillis(nanos[kind]);
                    report.row("what", what, "value", millis, "unit", "ms");
                    report.ratio(what + ": 500 ms / that", AIM_MILLIS / millis, 1);
                }
                report.note("The peer is a node process on loopback. Its disk is read through the page cache.");
            }
        }
    }
}
