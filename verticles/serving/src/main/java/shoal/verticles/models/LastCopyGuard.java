package shoal.verticles.models;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.models.CopyPlan;
import shoal.core.models.MemberDisk;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.store.EvictionGuard;

/** Lets a model's file be evicted only if a machine that is on, or the model's hub, confirms at that moment that it has the file too. */
final class LastCopyGuard implements EvictionGuard {
    private final ModelsContext host;
    private final DiskReportCollector disks;
    private final SharedDiskSurvey shared;
    private final OwnDiskIntent intent;

    LastCopyGuard(ModelsContext host, DiskReportCollector disks, SharedDiskSurvey shared, OwnDiskIntent intent) {
        this.host = host;
        this.disks = disks;
        this.shared = shared;
        this.intent = intent;
    }

    @Override
    public boolean watches(Hash256 piecesRoot) {
        return CopyPlan.entriesWith(host.list(), piecesRoot).findAny().isPresent();
    }

    @Override
    public Map<Hash256, String> clear(List<Hash256> piecesRoots, Deletion deletion) throws IOException {
        var refusals = new HashMap<Hash256, String>();
        List<Hash256> listed = piecesRoots.stream().filter(this::watches).toList();
        for (Hash256 root : piecesRoots) {
            if (!listed.contains(root)) {
                ofFormerSwarms(root).findFirst().ifPresent(why -> refusals.put(root, why));
            }
        }
        intent.beginDeleting(listed);
        try {
            if (!listed.isEmpty()) {
                CopyPlan plan = host.plan(
                        disks.confirmed(witnesses(listed)::contains),
                        files -> listed.contains(files.root())
                                ? HubProbe.canFetchAgain(host.variables(), files)
                                : CopyPlan.hasOrigin(files));
                for (Hash256 root : listed) {
                    plan.lostByDeleting(host.book().machine(), root)
                            .ifPresent(model -> refusals.put(root, whyItStays(model, plan)));
                }
            }
            if (refusals.isEmpty()) {
                deletion.run();
            }
            return refusals;
        } finally {
            intent.endDeleting(listed);
        }
    }

    private Set<NodeId> witnesses(List<Hash256> roots) {
        CopyPlan known = shared.known();
        return roots.stream()
                .flatMap(root -> known.witnesses(host.book().machine(), root).stream())
                .collect(Collectors.toSet());
    }

    private static String whyItStays(ModelEntry model, CopyPlan plan) {
        String off = plan.disks().stream()
                .filter(disk -> disk.state() == MemberDisk.State.OFF
                        && model.files() instanceof ModelFiles files
                        && disk.hasWhole(files))
                .map(disk -> disk.member().name())
                .findFirst()
                .map(name -> "Start " + name + ", or remove")
                .orElse("Remove");
        return model.name() + " stays, since no other machine that is on has it, and it cannot be fetched again. " + off
                + " the model (shoal rm " + model.name() + ").";
    }

    /** No member of a swarm that this machine has left can be asked. */
    private Stream<String> ofFormerSwarms(Hash256 root) throws IOException {
        return new SwarmStore(host.book().store())
                .aside().stream()
                        .flatMap(swarm -> CopyPlan.entriesWith(swarm.models(), root))
                        .filter(model -> !(model.files() instanceof ModelFiles files
                                && files.root().equals(root)
                                && HubProbe.canFetchAgain(host.variables(), files)))
                        .map(model -> model.name()
                                + " stays, since it may be the last copy of a swarm that this machine has left. Delete it (shoal rm "
                                + root.toShortHex() + ").");
    }
}
