package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import shoal.codec.base.ModelName;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.config.Links;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ModelResolver;

/** The presets of one {@code shoal up}, by the names of the models' files. */
final class UpPresets {
    private final Map<String, ModelPreset> presets = new HashMap<>();

    /** What others may know of the name that a model was given as. A link says nothing to people, so its file's name comes first. */
    static List<String> names(Environment environment, String typed, String file) throws IOException {
        boolean isPath = ModelResolver.isPath(typed, environment::path);
        String shown = isPath ? ModelName.withoutFolders(typed) : ModelName.withoutSecrets(typed);
        if (shown.equals(file) || shown.matches("(\\.\\.?|~)?(:.*)?")) {
            return List.of();
        }
        return Links.isMeant(typed) ? List.of(file, shown) : List.of(shown);
    }

    /** Models that would share a name keep those of their files. */
    void put(Map<String, ModelPreset> given) {
        given.forEach((file, preset) -> {
            boolean isShared = given.entrySet().stream()
                    .anyMatch(other -> !other.getKey().equals(file)
                            && preset.names().stream()
                                    .anyMatch(name -> name.equals(other.getKey())
                                            || other.getValue().names().contains(name)));
            presets.put(file, isShared ? preset.withNames(List.of()) : preset);
        });
        presets.values().removeIf(ModelPreset.NONE::equals);
        if (presets.values().stream()
                        .mapToLong(preset -> preset.toBytes().length)
                        .sum()
                > ModelPreset.MAX_BYTES) {
            throw new ProfileException("the models' system prompts, messages and chat templates have more than "
                    + (ModelPreset.MAX_BYTES >> 10) + " KiB together. Shorten them, or name fewer models.");
        }
    }

    Map<String, ModelPreset> all() {
        return Map.copyOf(presets);
    }

    /** What members are told. A private swarm has no standby that would need more than the names, and keeps its texts here. */
    Map<String, ModelPreset> forMembers(boolean isPrivate) {
        return presets.entrySet().stream()
                .collect(Collectors.toMap(
                        Map.Entry::getKey,
                        each -> isPrivate ? ModelPreset.named(each.getValue().names()) : each.getValue()));
    }
}
