package shoal.core.placement;

import java.util.Arrays;
import java.util.Comparator;
import java.util.stream.IntStream;

/** Groups nodes into sites: those that short links connect. Nodes are numbers as in {@link PlacementSearch}, the coordinator last. */
final class LocalityGroups {
    private final int[] site;
    private final int home;

    LocalityGroups(long[][] links) {
        site = IntStream.range(0, links.length).toArray();
        for (int from = 0; from < links.length; from++) {
            for (int to = 0; to < from; to++) {
                if (site[from] != site[to] && Math.max(links[from][to], links[to][from]) < LinkTimes.FAR_NANOS) {
                    int merged = site[from];
                    int into = site[to];
                    Arrays.setAll(site, node -> site[node] == merged ? into : site[node]);
                }
            }
        }
        home = site[links.length - 1];
    }

    boolean areSeveral() {
        return Arrays.stream(site).anyMatch(each -> each != home);
    }

    /**
     * Whether a route may continue to a node without entering a site twice. It may return to the coordinator's site,
     * where each token ends anyway, and then stays there.
     *
     * @param used a bit for each node on the route so far, the last one included
     */
    boolean mayGoOn(int used, int last, int next) {
        if (site[next] == site[last] || site[next] == home) {
            return true;
        }
        for (int node = 0; used >> node != 0; node++) {
            if ((used & 1 << node) != 0 && (site[node] == site[next] || site[last] == home && site[node] != home)) {
                return false;
            }
        }
        return true;
    }

    /** The same order, but with the nodes of a site together, where its first one stood. */
    int[] together(int[] order) {
        var rank = new int[site.length];
        for (int place = order.length - 1; place >= 0; place--) {
            rank[site[order[place]]] = site[order[place]] == home && site[order[0]] != home ? order.length : place;
        }
        return Arrays.stream(order)
                .boxed()
                .sorted(Comparator.comparingInt(node -> rank[site[node]]))
                .mapToInt(Integer::intValue)
                .toArray();
    }
}
