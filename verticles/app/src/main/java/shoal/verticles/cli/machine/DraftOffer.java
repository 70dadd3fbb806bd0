package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteSize;
import shoal.codec.base.MalformedException;
import shoal.codec.base.ModelName;
import shoal.core.draft.SiblingSize;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ModelCatalogue;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;
import tools.jackson.databind.JsonNode;

/** What can draft for a model that has just been pulled: its publisher's draft file, or the catalogue's draft model. */
record DraftOffer(String name, long size, String command) {
    /**
     * Null if there is none, or if the swarm has it in a type that will do.
     *
     * @param pulled one of {@code all}, the entries of {@code /v1/shoal/models}
     * @param options that lead a command to this swarm
     */
    static @Nullable DraftOffer of(JsonNode pulled, List<JsonNode> all, List<String> options) {
        long size = pulled.path("size").asLong(0);
        ModelCatalogue.Entry draft =
                ModelCatalogue.draftFor(pulled.path("source").asString(""), size);
        if (draft == null
                || all.stream()
                        .anyMatch(each -> !each.path("state").asString("").equals("failed")
                                && draft.isMeantBy(each.path("source").asString(""))
                                && SiblingSize.isSmallEnough(each.path("size").asLong(0), size))) {
            return null;
        }
        return new DraftOffer(draft.name(), draft.size(), pull(List.of(draft.name()), options));
    }

    /** @param typed what the model was pulled as */
    static DraftOffer ofFile(ModelResolver.DraftFile file, String typed, List<String> options) {
        return new DraftOffer(
                file.name(), file.size(), pull(List.of(ModelName.withoutSecrets(typed), "--draft"), options));
    }

    /** Null unless the model is a Gemma 4 with such a file beside it, and that can be seen now. */
    static ModelResolver.@Nullable DraftFile draftFile(Environment environment, String typed, JsonNode pulled) {
        try {
            return pulled.path("architecture").asString("").equals("gemma4")
                    ? new ModelResolver(environment, ResolveListener.SILENT).draftFile(typed)
                    : null;
        } catch (IOException | MalformedException unreachable) {
            return null;
        }
    }

    private static String pull(List<String> words, List<String> options) {
        return Stream.concat(words.stream(), options.stream())
                .map(DraftOffer::quoted)
                .collect(Collectors.joining(" ", "shoal pull ", ""));
    }

    private static String quoted(String word) {
        return word.matches("[\\w/.:=-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
    }

    String text() {
        return "A draft model (" + ByteSize.text(size) + ") can make its answers faster, with the same text:\n  "
                + command;
    }
}
