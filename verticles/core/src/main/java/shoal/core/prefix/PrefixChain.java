package shoal.core.prefix;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;

/**
 * Files that continue each other from a prompt's start on.
 *
 * @param layers those of the last file, which all earlier ones have too
 * @param positions of the prompt whose pages they have
 * @param coverage null if they lack a snapshot to resume from
 */
public record PrefixChain<F>(
        List<Link<F>> links,
        LayerRange layers,
        int positions,
        @Nullable Coverage coverage) {
    /** A file, and the position of its first page. */
    public record Link<F>(F file, int first) {}

    /** One chain for each file that is of use for the prompt, ending with that file. */
    public static <F> List<PrefixChain<F>> of(Map<F, PrefixHeader> files, PageHashes prompt) {
        Map<Hash256, List<Map.Entry<F, PrefixHeader>>> byFirstPage = files.entrySet().stream()
                .collect(Collectors.groupingBy(
                        file -> file.getValue().pages().hashes().getFirst()));
        var chains = new ArrayList<PrefixChain<F>>();
        for (int page = 0; page < prompt.hashes().size(); page++) {
            int first = page * PageHashes.PAGE_POSITIONS;
            for (Map.Entry<F, PrefixHeader> file :
                    byFirstPage.getOrDefault(prompt.hashes().get(page), List.of())) {
                PrefixHeader header = file.getValue();
                Optional<List<Link<F>>> before = first == 0
                        ? Optional.of(List.of())
                        : chains.stream()
                                .filter(chain -> chain.positions >= first && chain.layers.contains(header.layers()))
                                .map(PrefixChain::links)
                                .findFirst();
                int end = Math.min(
                        prompt.hashes().size(), page + header.pages().hashes().size());
                var own = new PageHashes(prompt.hashes().subList(page, end));
                before.ifPresent(links -> chains.add(continued(links, new Link<>(file.getKey(), first), header, own)));
            }
        }
        return chains;
    }

    private static <F> PrefixChain<F> continued(
            List<Link<F>> before, Link<F> last, PrefixHeader header, PageHashes rest) {
        return new PrefixChain<>(
                Stream.concat(before.stream(), Stream.of(last)).toList(),
                header.layers(),
                last.first + header.pages().common(rest),
                header.coverage(rest) instanceof Coverage own
                        ? new Coverage(
                                own.layers(),
                                last.first + own.positions(),
                                own.snapshots().stream()
                                        .map(length -> last.first + length)
                                        .toList())
                        : null);
    }
}
