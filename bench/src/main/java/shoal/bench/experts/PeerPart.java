package shoal.bench.experts;

import java.util.List;
import shoal.bench.report.Report;
import shoal.codec.expert.ExpertId;
import shoal.codec.holders.Source;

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
                for (Source.Tier tier : List.of(Source.Tier.PEER_MEMORY, Source.Tier.PEER_DISK)) {
                    boolean fromMemory = tier == Source.Tier.PEER_MEMORY;
                    var nanos = new long[setup.tiny() ? 3 : 200];
                    for (int i = 0; i < nanos.length; i++) {
                        int choice = i / layers.size();
                        var id = new ExpertId(
                                layers.get(i % layers.size()),
                                fromMemory
                                        ? choice % rig.inMemory
                                        : rig.inMemory + choice % (rig.registry.expertsPerLayer() - rig.inMemory));
                        long begun = System.nanoTime();
                        Source.Tier came = rig.fetch(link, id);
                        nanos[i] = System.nanoTime() - begun;
                        if (came != tier || !rig.isRight(id)) {
                            report.fail(id + " came wrong, or from " + came + " and not from " + tier + ".");
                        }
                    }
                    String what = "peer: an expert from its " + (fromMemory ? "memory" : "disk") + ", p50";
                    report.row("what", what, "value", HolderRig.medianMillis(nanos), "unit", "ms");
                    report.ratio(what + ": 500 ms / that", AIM_MILLIS / HolderRig.medianMillis(nanos), 1);
                }
                report.note("The peer is a node process on loopback. Its disk is read through the page cache.");
            }
        }
    }
}
