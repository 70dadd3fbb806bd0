package shoal.verticles.models;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.models.ModelEntry;
import shoal.codec.models.ModelFiles;
import shoal.codec.models.SwarmModel;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Stands in for the list of models that an owner of 0.2 does not keep. Its members make the entries up, from the roster and the
 * files that it seeds. It blocks.
 */
record LegacyModelList(ModelsContext host, PeerNetwork peers) {
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);

    /** Returns false while that owner has not hashed all of its models. */
    boolean listModels() throws IOException {
        PeerConnection owner = host.bus().await(peers.connected()).stream()
                .filter(peer -> peer.id().equals(host.book().owner())
                        && peer.role() == Role.RENDEZVOUS
                        && !peer.has(Feature.MODELS))
                .findFirst()
                .orElse(null);
        if (owner == null || host.book().right() == Right.ASK) {
            return true;
        }
        Map<String, Frame.FileEntry> seeded = ((Frame.FileList)
                        host.bus().await(owner.ask(StreamKind.PIECES, new Frame.ListFiles(), ASK_TIMEOUT)))
                .files().stream().collect(Collectors.toMap(Frame.FileEntry::name, file -> file, (first, _) -> first));
        boolean hasAll = true;
        for (SwarmModel model : host.book().models().all()) {
            Frame.FileEntry weights = seeded.get(model.servedFile());
            hasAll &= !model.kept() || weights != null;
            if (model.kept() && weights != null && !weights.equals(model.weights())) {
                list(model, weights, seeded.get(ProjectorNames.forModel(model.file())));
            }
        }
        return hasAll;
    }

    private void list(SwarmModel model, Frame.FileEntry weights, Frame.@Nullable FileEntry projector)
            throws IOException {
        Path header = host.bus()
                .await(host.bus()
                        .ask(
                                BusAddresses.FETCH,
                                TransferMessage.FetchFile.of(weights, new TransferMessage.Part.Header())))
                .path();
        ModelFiles files = LocalModelFiles.whole(
                header,
                weights,
                projector,
                List.of(),
                host.book().roster().owner().id());
        ModelEntry entry = host.list()
                .resuming(Map.of(model.file(), model.preset()))
                .find(model.name())
                .orElseThrow();
        host.book().models().put(entry.withFiles(files));
    }
}
