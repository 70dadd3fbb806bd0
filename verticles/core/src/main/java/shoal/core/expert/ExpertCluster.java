package shoal.core.expert;

import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Bounds;
import shoal.codec.expert.ExpertId;

/** Experts that are used together, and the words of the prompts that used them. */
public final class ExpertCluster {
    /** A cluster follows about so many of its latest requests. */
    private static final int MEMORY = 32;

    private final String name;
    private final Map<ExpertId, Float> shares;
    private final Map<Integer, Integer> words;
    private int requests;

    public ExpertCluster(String name) {
        this(name, 0, Map.of(), Map.of());
    }

    /**
     * @param shares of the uses, by expert
     * @param words in how many requests each of {@link PromptWords#hashes} stood
     */
    public ExpertCluster(String name, int requests, Map<ExpertId, Float> shares, Map<Integer, Integer> words) {
        this.name = name;
        this.requests = Bounds.requireRange("requests of a cluster", requests, 0, Integer.MAX_VALUE);
        this.shares = new HashMap<>(shares);
        this.words = new HashMap<>(words);
    }

    public String name() {
        return name;
    }

    public int requests() {
        return requests;
    }

    public Map<ExpertId, Float> shares() {
        return Collections.unmodifiableMap(shares);
    }

    public Map<Integer, Integer> words() {
        return Collections.unmodifiableMap(words);
    }

    /** The greatest share first. */
    static List<ExpertId> ranked(Map<ExpertId, Float> shares) {
        return shares.entrySet().stream()
                .sorted(Map.Entry.<ExpertId, Float>comparingByValue()
                        .reversed()
                        .thenComparing(Map.Entry.comparingByKey()))
                .map(Map.Entry::getKey)
                .toList();
    }

    /** Moves the cluster towards a request. */
    void learn(RequestUsage request) {
        learn(request, MEMORY);
    }

    void learn(RequestUsage request, int memory) {
        float weight = 1f / Math.min(++requests, memory);
        shares.replaceAll((_, share) -> share * (1 - weight));
        request.forEachShare((id, share) -> shares.merge(id, weight * share, Float::sum));
        request.words().forEach(word -> words.merge(word, 1, Integer::sum));
    }

    /** The Bhattacharyya coefficient of the two usages: 1 if they are the same, 0 if they share no expert. */
    double likeness(RequestUsage request) {
        double[] sum = {0};
        request.forEachShare((id, share) -> sum[0] += Math.sqrt(share * shares.getOrDefault(id, 0f)));
        return sum[0];
    }
}
