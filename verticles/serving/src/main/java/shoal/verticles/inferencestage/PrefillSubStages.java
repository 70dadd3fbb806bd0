package shoal.verticles.inferencestage;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/**
 * Runs some layers of an open stage as a section: a stage of their own that only prefills. Both read the same weights, except with
 * ggml, which needs room for them twice. Sections are opened and closed on the computing thread, and any thread may ask about them.
 */
final class PrefillSubStages {
    private static final Logger LOG = LoggerFactory.getLogger(PrefillSubStages.class);

    private final Map<Stage, Stage> wholes = new ConcurrentHashMap<>();

    /** Null if these layers cannot run as they do in the whole stage. @param freeBytes for a second copy of their weights */
    @Nullable Stage open(StageRegistry.Open whole, LayerRange layers, StageSettings settings, long freeBytes) {
        Stage stage = whole.stage();
        if (whole.held() != null && whole.held().cache() != null
                || !stage.placement().isEmpty()
                || !settings.kernels().sharesMemoryWithSections()
                        && stage.memory().weightsBytes() / stage.range().count() * layers.count() > freeBytes) {
            return null;
        }
        try {
            Stage section = Architectures.open(stage.source(), layers, settings);
            if (section.placement().isEmpty()) {
                wholes.put(section, stage);
                return section;
            }
            section.close();
        } catch (RuntimeException full) {
            LOG.info("layers {} read no prompts for others: {}", layers, full.getMessage());
        }
        return null;
    }

    /** All layers of a stage with another type of KV cache. It is opened once, and closes with that stage. */
    Stage twin(Stage whole, StageSettings settings) {
        for (Map.Entry<Stage, Stage> known : wholes.entrySet()) {
            if (known.getValue() == whole && known.getKey().cacheType() == settings.cacheType()) {
                return known.getKey();
            }
        }
        Stage twin = Architectures.open(whole.source(), whole.range(), settings);
        wholes.put(twin, whole);
        return twin;
    }

    /** The stage that this is a section of, or else the stage itself. */
    Stage wholeOf(Stage stage) {
        return wholes.getOrDefault(stage, stage);
    }

    /** Fewer layers hold more positions in the whole stage's room. */
    KvCapacity room(Stage section, KvCapacity ofWhole) {
        long positions =
                ofWhole.contextLength() * Math.max(1, wholeOf(section).pageBytes()) / Math.max(1, section.pageBytes());
        return KvCapacity.of(section.memory(), 0, Math.clamp(positions, 1, section.contextLength()));
    }

    /** Closes a section, or all sections of a whole stage. */
    void close(Stage stage) {
        wholes.forEach((section, whole) -> {
            if ((section == stage || whole == stage) && wholes.remove(section) != null) {
                section.close();
            }
        });
    }
}
