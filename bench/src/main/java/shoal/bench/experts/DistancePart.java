package shoal.bench.experts;

import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import shoal.bench.report.Report;
import shoal.codec.expert.ExpertId;
import shoal.engine.expert.DiskExperts;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;

/** What one layer of one token costs when all its experts are missing: from the own disk, moved from a holder, or computed there. */
final class DistancePart implements Part {
    private static final double[] ROUND_TRIP_MILLIS = {0, 0.5, 1, 2, 5, 10, 20, 50};

    private interface Layer {
        void run(List<ExpertId> experts) throws Exception;
    }

    @Override
    public void measure(Setup setup, Report report) throws Exception {
        try (var rig = new HolderRig(setup.randomMixture(), setup.scratch());
                var disk = new DiskExperts(rig.file, true)) {
            rig.start();
            float[] row = rig.row();
            int rounds = setup.tiny() ? 1 : 15;
            int warmUp = setup.tiny() ? 1 : 300;
            try (HolderRig.Link link = rig.connect(rig.address())) {
                millis(rig, 10 * warmUp, ids -> computeThere(rig, link, ids, row));
                millis(
                        rig,
                        rounds,
                        ids -> rig.together(ids, id -> {
                            rig.fetch(link, id);
                            if (!rig.isRight(id)
                                    || !Arrays.equals(
                                            rig.computeHere(id, row),
                                            rig.computeThere(link, id, row).join())) {
                                throw new IOException(id + " came wrong, or gives other bits at its holder");
                            }
                        }));
            }
            double resident = millis(rig, warmUp, ids -> rig.together(ids, id -> rig.computeHere(id, row)));
            double fromDisk = millis(
                    rig,
                    3 * rounds,
                    ids -> rig.together(ids, id -> {
                        disk.read(id, rig.buffer(id));
                        rig.computeHere(id, row);
                    }));
            report.row(
                    "what",
                    "distance: a layer's " + rig.inMemory + " experts in memory",
                    "value",
                    resident,
                    "unit",
                    "ms");
            report.row("what", "distance: from the own disk, past the page cache", "value", fromDisk, "unit", "ms");
            double[] trips = setup.tiny() ? new double[] {0, 2} : ROUND_TRIP_MILLIS;
            var overheads = new long[trips.length];
            for (int i = 0; i < trips.length; i++) {
                var conditions = new Conditions(0, Math.round(trips[i] * 1e6 / 2), 0, 0, 0);
                try (var path = new UdpPath(rig.address(), conditions, 1);
                        HolderRig.Link link = rig.connect(path.entrance())) {
                    double there = millis(rig, 3 * rounds, ids -> computeThere(rig, link, ids, row));
                    double moved = millis(
                            rig,
                            rounds,
                            ids -> rig.together(ids, id -> {
                                rig.fetch(link, id);
                                rig.computeHere(id, row);
                            }));
                    overheads[i] = Math.round((there - trips[i]) * 1e6);
                    String at = "distance: " + trips[i] + " ms round trip, ";
                    report.row("what", at + "computed there", "value", there, "unit", "ms");
                    report.row("what", at + "moved here", "value", moved, "unit", "ms");
                    report.row(
                            "what",
                            at + "uses after which moving has paid",
                            "value",
                            (moved - resident) / Math.max(0.001, there - resident),
                            "unit",
                            "uses");
                }
            }
            // Other work on the machine only adds time, so the least overhead counts.
            report.row(
                    "what",
                    "distance: break-even round trip of computing there against the own disk",
                    "value",
                    Math.max(0, fromDisk - Arrays.stream(overheads).min().orElseThrow() / 1e6),
                    "unit",
                    "ms");
            report.note(
                    "The paths of distance delay datagrams and do not bound the rate. Both sides share this machine's cores.");
        }
    }

    private static void computeThere(HolderRig rig, HolderRig.Link link, List<ExpertId> ids, float[] row) {
        ids.stream().map(id -> rig.computeThere(link, id, row)).toList().forEach(CompletableFuture::join);
    }

    /** The median over layers, taken in turn. */
    private static double millis(HolderRig rig, int rounds, Layer layer) throws Exception {
        var nanos = new long[rounds];
        for (int i = 0; i < rounds; i++) {
            int number = rig.registry.layers().get(i % rig.registry.layers().size());
            List<ExpertId> ids = IntStream.range(0, rig.inMemory)
                    .mapToObj(expert -> new ExpertId(number, expert))
                    .toList();
            long begun = System.nanoTime();
            layer.run(ids);
            nanos[i] = System.nanoTime() - begun;
        }
        return HolderRig.medianMillis(nanos);
    }
}
