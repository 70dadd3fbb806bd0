package shoal.core.lifecycle;

import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.ModelName;
import shoal.codec.wire.ModelPreset;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelList;

/**
 * A model as clients see it, from the swarm's list and the word of its coordinators.
 *
 * @param file the name by which coordinators know it, in every version
 * @param accepting whether requests are taken: it is ready, or they wait for a failover
 */
public record ModelCard(String file, boolean ready, boolean accepting, ModelFacts facts, ModelPreset preset)
        implements ModelName.Named {
    /** Models that generate text come first. */
    static final Comparator<ModelCard> FOR_CHAT =
            Comparator.comparing(card -> !card.facts.capabilities().contains("completion"));

    /** Whether no machine in reach has read its header yet. */
    public boolean isStarting() {
        return facts.equals(ModelFacts.UNKNOWN);
    }

    @Override
    public String name() {
        return ModelList.nameOf(file, preset);
    }

    @Override
    public List<String> otherNames() {
        return Stream.concat(Stream.of(file), preset.names().stream()).toList();
    }

    /** Whether it has a chat template, which another machine tells only by this capability. */
    public boolean chats() {
        return !facts.chatTemplate().isEmpty() || facts.capabilities().contains("tools");
    }

    public boolean sees() {
        return facts.capabilities().contains("vision");
    }

    /** Its capabilities as users are shown them. Any chat model takes tools, but only one that was trained for them has them in its template. */
    public List<String> trainedFor() {
        String template = facts.chatTemplate();
        return facts.capabilities().stream()
                .filter(each -> !each.equals("tools") || template.isEmpty() || template.contains("tool"))
                .toList();
    }
}
