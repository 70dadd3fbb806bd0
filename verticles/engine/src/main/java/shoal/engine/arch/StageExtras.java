package shoal.engine.arch;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Stage;
import shoal.engine.model.StageArithmetic;
import shoal.engine.model.StageMemory;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.engine.model.Weights;

/** Finds what a file holds beside its layers. No result depends on it, so what cannot be used is ignored. */
record StageExtras(TensorSource source, ModelLayout layout, StageSettings settings) {
    private static final System.Logger LOG = System.getLogger(StageExtras.class.getName());

    /** Layers and draft blocks. */
    static int blocks(Gguf header) {
        return TensorPlaces.blockCount(header);
    }

    /** @param weights from which the range's program was built */
    Stage.Extras of(LayerRange range, Weights weights) {
        if (range.last() < layout.config().layers() - 1) {
            return Stage.Extras.NONE;
        }
        var places = new TensorPlaces(source.header());
        List<String> names =
                source.header().tensors().stream().map(TensorInfo::name).toList();
        List<String> notes = new ArrayList<>();
        List<String> unknown = names.stream()
                .filter(name -> places.layerOf(name) < 0
                        && places.isNeeded(name, range)
                        && !weights.isTaken(name)
                        && !name.startsWith("rope_")
                        && !name.equals("token_embd.weight"))
                .toList();
        if (!unknown.isEmpty()) {
            notes.add("passed over, since no layer reads it: tensor " + unknown.getFirst()
                    + (unknown.size() > 1 ? " and " + (unknown.size() - 1) + " more" : ""));
        }
        StageProgram draft = names.stream().anyMatch(places::isOfDraftBlock) ? draftProgram(notes) : null;
        return new Stage.Extras(() -> draft == null ? null : compile(draft), List.copyOf(notes));
    }

    private @Nullable StageProgram draftProgram(List<String> notes) {
        if (!layout.hasDraftBlock()) {
            notes.add(withoutDraft("that of " + layout.config().architecture() + " is not supported"));
            return null;
        }
        try {
            var weights = new Weights(source, settings.kernels());
            StageProgram program = Architectures.of(source.header())
                    .program(layout.config(), layout.draftRange(), weights, settings.maxContext());
            weights.requireAllTaken(layout.draftRange(), blocks(source.header()));
            return program.withCacheType(settings.cacheType());
        } catch (MalformedException unusable) {
            notes.add(withoutDraft(unusable.getMessage()));
            return null;
        }
    }

    private @Nullable Stage compile(StageProgram program) {
        try {
            return new Stage(
                    layout,
                    layout.draftRange(),
                    settings.kernels().compile(program),
                    settings.maxContext(),
                    new StageMemory(0, program.cache().bytesPerPosition()),
                    source,
                    null,
                    Stage.Extras.NONE,
                    StageArithmetic.of(settings.kernels())
                            .withCache(settings.cacheType().label()));
        } catch (IllegalArgumentException noRoom) {
            LOG.log(System.Logger.Level.WARNING, withoutDraft(noRoom.getMessage()));
            return null;
        }
    }

    private static String withoutDraft(@Nullable String reason) {
        return "the draft block is passed over, which changes no answer: " + reason;
    }
}
