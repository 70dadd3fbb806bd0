package shoal.core.expert;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.Bounds;

/**
 * Clusters requests by the experts that they used (k-means, begun farthest first), and counts their words for the classifier.
 *
 * @param accuracy the share of held-out requests, every fifth, whose words named the cluster that their usage was most like
 */
public record GatekeeperTraining(List<ExpertCluster> clusters, int requests, double accuracy) {
    public static final int LEAST_REQUESTS = 10;
    public static final int MOST_CLUSTERS = 32;
    private static final int HELD_OUT = 5;
    private static final int MOST_ROUNDS = 10;

    /**
     * @param clusters at most so many; 0 for a number that grows with the requests
     * @throws IllegalArgumentException if there are too few requests
     */
    public static GatekeeperTraining of(List<RequestUsage> requests, int clusters) {
        Bounds.requireRange("clusters", clusters, 0, MOST_CLUSTERS);
        if (requests.size() < LEAST_REQUESTS) {
            throw new IllegalArgumentException(
                    "the coordinator knows the experts of " + requests.size() + " requests, and training needs "
                            + LEAST_REQUESTS + ". Use the model for a while, then train again.");
        }
        int count =
                Math.min(requests.size() / 2, clusters > 0 ? clusters : Math.min(16, (int) Math.sqrt(requests.size())));
        Map<Boolean, List<Integer>> heldOut = IntStream.range(0, requests.size())
                .boxed()
                .collect(Collectors.partitioningBy(i -> i % HELD_OUT == HELD_OUT - 1));
        List<ExpertCluster> trial = cluster(
                heldOut.getOrDefault(false, List.of()).stream()
                        .map(requests::get)
                        .toList(),
                count);
        double accuracy = heldOut.getOrDefault(true, List.of()).stream()
                .map(requests::get)
                .mapToInt(request -> isForeseen(trial, request) ? 1 : 0)
                .average()
                .orElseThrow();
        return new GatekeeperTraining(cluster(requests, count), requests.size(), accuracy);
    }

    private static boolean isForeseen(List<ExpertCluster> clusters, RequestUsage request) {
        List<Gatekeeper.Choice> named = Gatekeeper.classify(clusters, request.words());
        return !named.isEmpty() && named.getFirst().cluster() == clusters.get(nearest(clusters, request));
    }

    private static List<ExpertCluster> cluster(List<RequestUsage> requests, int count) {
        List<ExpertCluster> clusters = seeds(requests, count);
        Collection<List<RequestUsage>> before = List.of();
        for (int round = 0; round < MOST_ROUNDS; round++) {
            List<ExpertCluster> centres = clusters;
            List<List<RequestUsage>> groups = requests.stream()
                    .collect(Collectors.groupingBy(
                            request -> nearest(centres, request), TreeMap::new, Collectors.toList()))
                    .values()
                    .stream()
                    .sorted(Comparator.comparingInt(group -> -group.size()))
                    .toList();
            clusters = IntStream.range(0, groups.size())
                    .mapToObj(i -> mean("topic " + (i + 1), groups.get(i)))
                    .toList();
            if (groups.equals(before)) {
                break;
            }
            before = groups;
        }
        return clusters;
    }

    private static List<ExpertCluster> seeds(List<RequestUsage> requests, int count) {
        List<ExpertCluster> seeds = new ArrayList<>();
        double[] likest = new double[requests.size()];
        for (int next = 0; seeds.size() < count; ) {
            ExpertCluster seed = mean("", List.of(requests.get(next)));
            seeds.add(seed);
            Arrays.setAll(likest, i -> Math.max(likest[i], seed.likeness(requests.get(i))));
            for (int i = 0; i < likest.length; i++) {
                next = likest[i] < likest[next] ? i : next;
            }
        }
        return seeds;
    }

    private static ExpertCluster mean(String name, List<RequestUsage> requests) {
        var cluster = new ExpertCluster(name);
        requests.forEach(request -> cluster.learn(request, Integer.MAX_VALUE));
        return cluster;
    }

    static int nearest(List<ExpertCluster> clusters, RequestUsage request) {
        double[] likeness = clusters.stream()
                .mapToDouble(cluster -> cluster.likeness(request))
                .toArray();
        int nearest = 0;
        for (int i = 1; i < likeness.length; i++) {
            nearest = likeness[i] > likeness[nearest] ? i : nearest;
        }
        return nearest;
    }
}
