package shoal.bench.serving;

import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The device that all servers of a race compute on.
 *
 * @param name as ggml has it, such as {@code CUDA0}
 */
record Card(String name, String description, long freeBytes) {
    /** Without a GPU, both servers still run ggml's kernels. */
    static final Card NONE = new Card("CPU", "no GPU, so ggml's CPU back end", Long.MAX_VALUE);

    private static final Pattern LISTED = Pattern.compile("(?m)^ +(\\w+): (.*) \\(\\d+ MiB, (\\d{1,9}) MiB free\\)");

    /**
     * @param listing what {@code llama-server --list-devices} prints
     * @param wanted null for the first
     */
    static Card of(String listing, @Nullable String wanted) throws IOException {
        List<Card> cards = LISTED.matcher(listing)
                .results()
                .map(found -> new Card(found.group(1), found.group(2), Long.parseLong(found.group(3)) << 20))
                .filter(card -> card.freeBytes > 0) // BLAS is listed as a device without memory.
                .toList();
        if (wanted == null) {
            return cards.isEmpty() ? NONE : cards.getFirst();
        }
        return cards.stream()
                .filter(card -> card.name.equalsIgnoreCase(wanted))
                .findFirst()
                .orElseThrow(() -> new IOException("llama-server has no device " + wanted + ", but "
                        + cards.stream().map(Card::name).toList()));
    }

    String forShoal() {
        return "ggml:" + name;
    }

    List<String> forLlama() {
        return equals(NONE) ? List.of("-dev", "none", "-ngl", "0") : List.of("-dev", name, "-ngl", "999");
    }
}
