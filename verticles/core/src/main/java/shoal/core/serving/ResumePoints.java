package shoal.core.serving;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32C;

/**
 * The ids of a resumable stream's events. After a split of the network, two coordinators with other bits may each have gone on in words of
 * their own. So an id has a checksum of all text so far, in the digits before its last nine, and the event's number in those.
 */
public final class ResumePoints {
    private static final long NUMBERS = 1_000_000_000;

    /** With these, an id stays exact as a number of JavaScript. */
    private static final long CHECKSUMS = 9_000_000;

    private final CRC32C text = new CRC32C();
    private final List<Long> ids = new ArrayList<>();

    /** Returns the id of the next event, which has this text. */
    public long add(String words) {
        text.update(words.getBytes(StandardCharsets.UTF_8));
        ids.add((1 + text.getValue() % CHECKSUMS) * NUMBERS + ids.size());
        return ids.getLast();
    }

    public long idOf(int number) {
        return ids.get(number);
    }

    /** @param id -1 stands before the first event */
    public static int numberOf(long id) {
        return (int) (id % NUMBERS);
    }

    /**
     * Whether a client that has heard up to this id has other text. A bare number tells nothing of that.
     *
     * @param isWhole whether no further event will come
     */
    public boolean contradict(long id, boolean isWhole) {
        return id >= NUMBERS && (numberOf(id) < ids.size() ? idOf(numberOf(id)) != id : isWhole);
    }
}
