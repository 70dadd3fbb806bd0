package shoal.verticles.order;

import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.stream.Stream;

/**
 * Open requests, without their text.
 *
 * @param more sums of the requests that have no row
 * @param total also counts those for whose sums there was no room
 */
public record RequestList(List<Row> requests, List<Sum> more, int total) {
    public static final RequestList EMPTY = new RequestList(List.of(), List.of(), 0);

    /** The rows and sums in a message between machines, and in the route's reply. */
    public static final int MAX_LINES = 64;

    /**
     * @param who a person, else the machine whose own program has asked, else the client's address
     * @param askedAt the machine that the client talks to
     * @param running false while it waits
     * @param state how far it is, in a few words
     * @param detail the time left for its prompt and what slows that, as a sentence; may be empty
     * @param tokens written so far
     * @param machines those that compute it
     */
    public record Row(
            String id,
            String who,
            String model,
            String askedAt,
            long seconds,
            boolean running,
            String state,
            String detail,
            int tokens,
            List<String> machines) {}

    /** One client's requests for one model. @param seconds the age of the oldest */
    public record Sum(String who, String model, int running, int waiting, long seconds) {
        private static Sum of(Row row) {
            return new Sum(row.who, row.model, row.running ? 1 : 0, row.running ? 0 : 1, row.seconds);
        }

        private Sum plus(Sum other) {
            return new Sum(
                    who, model, running + other.running, waiting + other.waiting, Math.max(seconds, other.seconds));
        }

        public int count() {
            return running + waiting;
        }
    }

    public static RequestList union(List<RequestList> lists) {
        return new RequestList(
                lists.stream().flatMap(each -> each.requests.stream()).toList(),
                lists.stream().flatMap(each -> each.more.stream()).toList(),
                lists.stream().mapToInt(RequestList::total).sum());
    }

    /** The requests that neither a row nor a sum stands for. */
    public int omitted() {
        return total - requests.size() - more.stream().mapToInt(Sum::count).sum();
    }

    /**
     * Orders the requests, running ones first and then by age, and makes them fit. If not all can have a row, only running ones get
     * one, and the largest sums get at least half of the lines.
     */
    public RequestList within(int lines) {
        List<Row> ordered = requests.stream()
                .sorted(Comparator.comparing(Row::running)
                        .thenComparingLong(Row::seconds)
                        .reversed())
                .toList();
        if (more.isEmpty() && ordered.size() <= lines) {
            return new RequestList(ordered, more, total);
        }
        int room = lines - Math.min(sumsWith(ordered).size(), lines / 2);
        int rows = (int) ordered.stream().limit(room).filter(Row::running).count();
        return new RequestList(
                ordered.subList(0, rows),
                sumsWith(ordered.subList(rows, ordered.size())).stream()
                        .limit(lines - rows)
                        .toList(),
                total);
    }

    private List<Sum> sumsWith(List<Row> rows) {
        var sums = new LinkedHashMap<List<String>, Sum>();
        Stream.concat(more.stream(), rows.stream().map(Sum::of))
                .forEach(sum -> sums.merge(List.of(sum.who, sum.model), sum, Sum::plus));
        return sums.values().stream()
                .sorted(Comparator.comparingInt(Sum::count).reversed())
                .toList();
    }
}
