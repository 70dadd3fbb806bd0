package shoal.verticles.document;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * What a model gets of a file.
 *
 * @param text empty if there is a fault
 * @param pages of the whole file, whichever were chosen
 * @param warnings sentences for the user, on what was not read or was guessed
 */
public record Document(
        String text,
        int pages,
        List<String> warnings,
        @Nullable DocumentFault fault) {
    /** About a printed page. */
    private static final int PAGE_CHARS = 3000;

    static Document of(DocumentFault fault) {
        return new Document("", 0, List.of(), fault);
    }

    /** Divides a text that has no pages, at the ends of lines if it has any. */
    static List<String> pagesOf(String text) {
        var pages = new ArrayList<String>();
        int start = 0;
        while (text.length() - start > PAGE_CHARS) {
            int line = text.substring(start, start + PAGE_CHARS).lastIndexOf('\n') + 1;
            int end = line > PAGE_CHARS / 2 ? start + line : text.offsetByCodePoints(start + PAGE_CHARS - 1, 1);
            pages.add(text.substring(start, end));
            start = end;
        }
        pages.add(text.substring(start));
        return pages;
    }

    /** @param text of the chosen pages */
    static Document of(String text, int pages, Pages chosen, List<String> warnings) {
        int[] numbers = chosen.of(pages).toArray();
        if (numbers.length == 0) {
            return new Document("", pages, List.of(), DocumentFault.NO_SUCH_PAGE);
        }
        if (text.length() > DocumentReader.MAX_CHARS) {
            return new Document("", pages, List.of(), DocumentFault.TEXT);
        }
        return new Document(
                (numbers.length < pages ? "[Only " + Pages.named(numbers) + " of " + pages + ".]\n" : "") + text,
                pages,
                warnings,
                null);
    }

    static Document of(List<String> pages, Pages chosen, List<String> warnings) {
        return of(
                chosen.of(pages.size()).mapToObj(page -> pages.get(page - 1)).collect(Collectors.joining()),
                pages.size(),
                chosen,
                warnings);
    }

    /** Why there is no text, with a remedy. @param name begins the sentence */
    public Optional<String> refusal(String name) {
        return Optional.ofNullable(fault)
                .map(cause -> name + " " + cause.predicate
                        + (pages > 0 ? " It has " + pages + (pages == 1 ? " page." : " pages.") : ""));
    }
}
