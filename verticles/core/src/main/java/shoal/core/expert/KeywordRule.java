package shoal.core.expert;

import java.util.List;
import shoal.codec.expert.ExpertId;

/**
 * Names a cluster for prompts that have one of its keywords.
 *
 * @param experts that belong to the cluster before anything is learnt
 */
public record KeywordRule(String name, List<PromptWords> keywords, List<ExpertId> experts) {
    public KeywordRule {
        keywords = List.copyOf(keywords);
        experts = List.copyOf(experts);
    }

    /** @param experts each as LAYER:EXPERT */
    public static KeywordRule of(String name, List<String> keywords, List<String> experts) {
        return new KeywordRule(
                name,
                keywords.stream().map(PromptWords::new).toList(),
                experts.stream().map(ExpertId::parse).toList());
    }

    boolean matches(PromptWords prompt) {
        return keywords.stream().anyMatch(prompt::contains);
    }
}
