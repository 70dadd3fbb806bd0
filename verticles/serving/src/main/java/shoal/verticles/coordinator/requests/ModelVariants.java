package shoal.verticles.coordinator.requests;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.coordinator.model.ServedModel;

/** Gives each job the coordinator's model as the job's own name has it: with that name's preset and template. One event loop. */
final class ModelVariants {
    /** Parsing a template takes milliseconds, and the parsed one kilobytes. */
    private static final int MOST_PARSED = 32;

    private final Vertx vertx;
    private final ModelPreset own;
    private final boolean keepsTemplate;
    private final Map<ModelPreset, Future<ServedModel>> parsed = new LinkedHashMap<>(16, 0.75f, true) {
        @Override
        protected boolean removeEldestEntry(Map.Entry<ModelPreset, Future<ServedModel>> eldest) {
            return size() > MOST_PARSED;
        }
    };

    /** @param keepsTemplate whether {@code coordinator.chatTemplate} has given the own preset its template, which holds for all names */
    ModelVariants(Vertx vertx, ModelPreset own, boolean keepsTemplate) {
        this.vertx = vertx;
        this.own = own;
        this.keepsTemplate = keepsTemplate;
    }

    ModelPreset preset(JobMessage.@Nullable Variant variant) {
        if (variant == null) {
            return own;
        }
        return keepsTemplate ? variant.preset().withChatTemplate(own.chatTemplate()) : variant.preset();
    }

    /** The result is for tokenizing and sampling. Its cut may be an earlier one. */
    Future<ServedModel> model(ServedModel loaded, JobMessage.@Nullable Variant variant) {
        return variant == null
                ? Future.succeededFuture(loaded)
                : parsed.computeIfAbsent(
                        preset(variant), preset -> vertx.executeBlocking(() -> loaded.with(preset), false));
    }
}
