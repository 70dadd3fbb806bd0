package shoal.verticles.holders;

import java.io.IOException;
import java.util.List;
import java.util.Objects;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.wire.Overlays;
import shoal.engine.arch.Architectures;
import shoal.engine.expert.PagedModel;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.experts.HeldStage;
import shoal.verticles.experts.NodeExperts;
import shoal.verticles.store.StoredFile;

/** A stage that runs no tokens. It keeps a share of a file's experts in memory and computes them for others; its trunk stays on the disk. */
record HolderStage(ModelFile file, Stage stage, HeldStage held) {
    /** It blocks. */
    static HolderStage open(NodeExperts node, StoredFile stored, LayerRange layers) throws IOException {
        ModelFile file = ModelFile.openSparse(stored.path(), stored::holds);
        HeldStage held = null;
        try {
            var wish = new StageMessage.OpenStage(
                    stored.path(),
                    stored.piecesRoot(),
                    stored.metainfo().infoHash().hash(),
                    layers,
                    null,
                    stored.isWhole() ? null : stored.heldRanges(),
                    null,
                    Overlays.NONE,
                    List.of(),
                    false);
            held = Objects.requireNonNull(node.open(
                    wish,
                    file,
                    node.holderLimits(ExpertRegistry.of(file.header()), node.shareOf(stored.piecesRoot()))));
            Stage stage = Architectures.open(
                    new PagedModel(file, Objects.requireNonNull(held.cache())),
                    layers,
                    StageSettings.of(node.kernels()));
            held.computeWith(stage);
            return new HolderStage(file, stage, held);
        } catch (IOException | RuntimeException failure) {
            if (held != null) {
                node.close(held);
            }
            file.close();
            throw failure;
        }
    }

    void close(NodeExperts node) {
        held.retire();
        stage.close();
        node.close(held);
        file.close();
    }
}
