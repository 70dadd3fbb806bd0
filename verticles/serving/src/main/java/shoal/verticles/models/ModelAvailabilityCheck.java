package shoal.verticles.models;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.Supply;
import shoal.core.swarm.Bitfield;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.parts.RequiredPieces;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.StoredFile;

/** Checks whether the files of a model that requests wait for can be fetched. It is thread-safe, and blocks. */
final class ModelAvailabilityCheck {
    /** The hub is asked again after this time without a new piece. */
    private static final long FRESH_NANOS = Duration.ofSeconds(2).toNanos();

    /** So long after a piece, a hub that is late may only share a slow line with the next one. */
    private static final long BUSY_NANOS = Duration.ofSeconds(30).toNanos();

    private final ModelsContext host;
    private final PeerNetwork peers;
    private final DiskReportCollector disks;
    private final Map<Hash256, Probe> probes = new ConcurrentHashMap<>();

    /** @param pieces that the members had together */
    private record Probe(long nanos, long pieces, long busyUntilNanos, String trouble) {}

    ModelAvailabilityCheck(ModelsContext host, PeerNetwork peers, DiskReportCollector disks) {
        this.host = host;
        this.peers = peers;
        this.disks = disks;
    }

    private @Nullable ModelFiles filesOf(String servedFile, DiskSurvey survey) {
        return host.book()
                .inventory()
                .model(servedFile)
                .flatMap(model -> survey.list().find(model.name()))
                .map(ModelEntry::files)
                .orElse(null);
    }

    Supply of(String servedFile) {
        DiskSurvey survey = disks.surveyUntil(some -> !(filesOf(servedFile, some) instanceof ModelFiles listed)
                || some.standing(listed).state() == DiskSurvey.State.READY);
        ModelFiles files = filesOf(servedFile, survey);
        List<NodeId> connected = host.bus().await(peers.connected()).stream()
                .filter(peer -> peer.role() != Role.CLIENT && peer.right() != Right.GUEST)
                .map(PeerConnection::id)
                .toList();
        // The owner is hashing a file that is not listed yet, and a role with a profile does not tell what it has.
        if (files == null
                || survey.standing(files).state() == DiskSurvey.State.READY
                || connected.stream()
                        .anyMatch(id -> host.book().roster().member(id).isEmpty())) {
            return Supply.AT_HAND;
        }
        Supply found = survey.supply(files, unused(files), () -> hubTrouble(files, survey));
        return survey.machines().stream()
                .filter(seen -> found.kind() == Supply.Kind.AWAY
                        && !seen.isOn()
                        && connected.contains(seen.member().id()))
                .map(seen -> new Supply(
                        Supply.Kind.UNHEARD,
                        seen.member().name() + " does not answer. Check that machine, or pull the model again."))
                .findFirst()
                .orElse(found);
    }

    private Bitfield unused(ModelFiles files) {
        try {
            if (host.store().find(files.root()).orElse(null) instanceof StoredFile here
                    && RequiredPieces.of(
                                    here,
                                    new TransferMessage.Part.Layers(
                                            new LayerRange(0, files.facts().layers() - 1)))
                            instanceof RequiredPieces.Need need
                    && need.isLast()) {
                return Bitfield.all(need.pieces().size()).minus(need.pieces());
            }
        } catch (IOException | MalformedException unreadable) {
            // Then all pieces count.
        }
        return Bitfield.none(1);
    }

    /** Another member may reach a hub that this one does not, so arriving pieces count for more than the own attempt. */
    private String hubTrouble(ModelFiles files, DiskSurvey survey) {
        long pieces = survey.machines().stream()
                .flatMap(seen -> seen.report().of(files.root()).stream())
                .mapToLong(held -> held.pieces().count())
                .sum();
        long now = System.nanoTime();
        Probe last = probes.getOrDefault(files.root(), new Probe(now - FRESH_NANOS, pieces, now, ""));
        if (pieces > last.pieces && now - last.nanos < BUSY_NANOS) {
            last = new Probe(now, pieces, now + BUSY_NANOS, "");
        } else if (now - last.nanos >= FRESH_NANOS && host.book().right().includes(Right.COMPUTE)) {
            String trouble = HubProbe.trouble(
                    host.variables(),
                    files,
                    now - last.busyUntilNanos < 0 ? "" : "it does not answer. Check the network.");
            last = new Probe(System.nanoTime(), pieces, last.busyUntilNanos, trouble);
        }
        probes.put(files.root(), last);
        return last.trouble;
    }
}
