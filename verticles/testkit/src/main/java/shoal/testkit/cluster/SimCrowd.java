package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.List;
import shoal.core.serving.RequestQueue;

/**
 * Many clients that ask one machine at once, shortly before a fault. Most leave while they wait. On even seeds they pass the real
 * {@link RequestQueue}. On odd ones all go straight on, as they do  from many machines.
 */
final class SimCrowd {
    static final int SEQUENCES = 4;
    static final int QUEUE = 8192;

    /** About so many clients stay for their answers, which keeps a seed short. */
    static final int PATIENT = 100;

    private final Cluster cluster;
    private final int size;

    SimCrowd(Cluster cluster, int size) {
        this.cluster = cluster;
        this.size = size;
    }

    int size() {
        return size;
    }

    /** Asks the cluster's own model. */
    List<SimAnswer> ask() {
        List<SimHost> doors = cluster.hosts.stream().filter(SimAnswer::mayAsk).toList();
        SimHost door = doors.get(cluster.random.nextInt(doors.size()));
        var queue = new RequestQueue<SimAnswer>(cluster.simulation.seed() % 2 == 0 ? SEQUENCES : size, QUEUE);
        var all = new ArrayList<SimAnswer>();
        for (int client = 0; client < size; client++) {
            var answer = new SimAnswer(door, "client " + client + " of a crowd", 2);
            answer.isOfCrowd = true;
            all.add(answer);
            Violation.unless(queue.offer(answer, "user " + client % 3, 1), answer + " finds no room");
            answer.onEnd = () -> {
                cluster.worked();
                queue.remove(answer, false);
                door.process().after(0, () -> advance(queue));
            };
            if (cluster.random.nextInt(size) >= PATIENT) {
                door.process().after(cluster.random.nextInt(2_000), answer::cancel);
            }
        }
        advance(queue);
        return all;
    }

    private static void advance(RequestQueue<SimAnswer> queue) {
        while (queue.poll() instanceof SimAnswer next) {
            next.begin();
        }
    }
}
