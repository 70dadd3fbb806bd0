package shoal.core.expert;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.expert.ExpertId;

/**
 * Reads a prompt and names the clusters of experts that it will probably need: by keyword rules, and where none matches
 * by a naive Bayes classifier over the trained clusters. Its answer only drives prefetching. This class is not
 * thread-safe.
 */
public final class Gatekeeper {
    /** A trained cluster is named if it is at least this likely. */
    private static final double LEAST_CHANCE = 0.25;

    /** A cluster of few requests says little, so the usage of all clusters counts beside it as so many requests. */
    private static final double PRIOR_REQUESTS = 4;

    private final SequencedMap<KeywordRule, ExpertCluster> ruled = new LinkedHashMap<>();
    private List<ExpertCluster> trained = List.of();

    /** @param byRule whether a keyword named it; else the classifier did */
    public record Choice(ExpertCluster cluster, boolean byRule, double chance) {}

    public Gatekeeper(List<KeywordRule> rules) {
        rules.forEach(rule -> ruled.put(rule, new ExpertCluster(rule.name())));
    }

    public List<ExpertCluster> ruled() {
        return List.copyOf(ruled.values());
    }

    public List<ExpertCluster> trained() {
        return trained;
    }

    /** It owns the clusters from now on. */
    public void use(List<ExpertCluster> clusters) {
        trained = List.copyOf(clusters);
    }

    /** The likeliest first; empty if nothing in the prompt is known. */
    public List<Choice> read(PromptWords prompt) {
        List<Choice> choices = new ArrayList<>();
        ruled.forEach((rule, cluster) -> {
            if (rule.matches(prompt)) {
                choices.add(new Choice(cluster, true, 1));
            }
        });
        return choices.isEmpty() ? classify(trained, prompt.hashes()) : choices;
    }

    static List<Choice> classify(List<ExpertCluster> clusters, Set<Integer> words) {
        List<Integer> known = words.stream()
                .filter(word ->
                        clusters.stream().anyMatch(cluster -> cluster.words().containsKey(word)))
                .toList();
        if (known.isEmpty()) {
            return List.of();
        }
        double[] scores = clusters.stream()
                .mapToDouble(cluster -> logLikelihood(cluster, known))
                .toArray();
        double best = Arrays.stream(scores).max().orElseThrow();
        double sum = Arrays.stream(scores).map(score -> Math.exp(score - best)).sum();
        return IntStream.range(0, scores.length)
                .mapToObj(i -> new Choice(clusters.get(i), false, Math.exp(scores[i] - best) / sum))
                .filter(choice -> choice.chance() >= Math.min(LEAST_CHANCE, 1 / sum))
                .sorted(Comparator.comparingDouble(Choice::chance).reversed())
                .toList();
    }

    /** Words that are absent count for nothing, since a prompt may be typed only in part. */
    private static double logLikelihood(ExpertCluster cluster, List<Integer> words) {
        double score = Math.log(cluster.requests() + 1.0);
        for (int word : words) {
            score += Math.log((cluster.words().getOrDefault(word, 0) + 0.1) / (cluster.requests() + 1));
        }
        return score;
    }

    /** The experts of these clusters: those that rules list, then the most used. */
    public List<ExpertId> experts(List<Choice> choices, int most) {
        var experts = new LinkedHashSet<ExpertId>();
        var expected = new HashMap<ExpertId, Float>();
        for (Choice choice : choices) {
            ruled.forEach((rule, cluster) -> experts.addAll(cluster == choice.cluster() ? rule.experts() : List.of()));
            add(expected, choice.cluster(), choice.chance() * choice.cluster().requests());
        }
        if (!choices.isEmpty()) {
            int requests = all().mapToInt(ExpertCluster::requests).sum();
            all().forEach(cluster ->
                    add(expected, cluster, PRIOR_REQUESTS * cluster.requests() / Math.max(1, requests)));
        }
        experts.addAll(ExpertCluster.ranked(expected));
        return experts.stream().limit(most).toList();
    }

    private static void add(Map<ExpertId, Float> sums, ExpertCluster cluster, double weight) {
        cluster.shares().forEach((id, share) -> sums.merge(id, share * (float) weight, Float::sum));
    }

    private Stream<ExpertCluster> all() {
        return Stream.concat(ruled.values().stream(), trained.stream());
    }

    /** A cluster's experts, first those that it uses more than all clusters together do. */
    public List<ExpertId> typical(ExpertCluster cluster) {
        List<ExpertCluster> all = all().filter(each -> each.requests() > 0).toList();
        var excess = new HashMap<>(cluster.shares());
        excess.replaceAll((id, share) -> share
                - (float) all.stream()
                                .mapToDouble(each -> each.shares().getOrDefault(id, 0f))
                                .sum()
                        / (all.size() + 1));
        return ExpertCluster.ranked(excess);
    }

    /** Adapts the clusters that rules named for a request, and the trained cluster whose usage is most like its own. */
    public void learn(List<Choice> named, RequestUsage request) {
        named.stream().filter(Choice::byRule).forEach(choice -> choice.cluster().learn(request));
        if (!trained.isEmpty()) {
            trained.get(GatekeeperTraining.nearest(trained, request)).learn(request);
        }
    }
}
