package shoal.verticles.identity;

import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;

/** A swarm's host names in a local network: one that any living machine answers for, and a numbered one for each machine. */
public record SwarmNames(String label) {
    public static final int NUMBERED = 16;

    public static SwarmNames of(NodeId owner) {
        return new SwarmNames("shoal-" + owner.toHex().substring(0, 6));
    }

    public String shared() {
        return label + ".local";
    }

    /** @param number from 1 to {@link #NUMBERED} */
    public String numbered(int number) {
        return label + "-" + number + ".local";
    }

    public List<String> all() {
        return Stream.concat(
                        Stream.of(shared()), IntStream.rangeClosed(1, NUMBERED).mapToObj(this::numbered))
                .toList();
    }
}
