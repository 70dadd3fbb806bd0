package shoal.verticles.document;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Divides a Word document's text into pages, by marks that XML cannot hold, and so no text of the document. */
final class WordPages {
    /** A page break that the writer has set. */
    static final String BREAK = "\f";

    /** A new page, unless one has just begun: before a section or a chapter. */
    static final String FRESH = "\u000b";

    /** Where Word began a page when it last saved the file. Other programs save none. */
    static final String RENDERED = "\u001c";

    /** The end of a section. */
    static final String SECTION = "\u001d";

    private static final String MARKS = BREAK + FRESH + RENDERED;

    private WordPages() {}

    private static boolean isMark(int character) {
        return MARKS.indexOf(character) >= 0;
    }

    static String without(String text) {
        return text.replace(BREAK, "").replace(FRESH, "").replace(RENDERED, "").replace(SECTION, "");
    }

    static String marks(String text) {
        var marks = new StringBuilder();
        text.chars().filter(WordPages::isMark).forEach(marks::appendCodePoint);
        return marks.toString();
    }

    /** Puts a list's number or a heading's sign on the page where its text begins. */
    static String prefixed(String prefix, String text) {
        int start = 0;
        while (start < text.length() && isMark(text.charAt(start))) {
            start++;
        }
        return text.substring(0, start) + prefix + text.substring(start);
    }

    /** How many pages each section touches. */
    static List<Integer> ofSections(String text) {
        boolean isRendered = text.contains(RENDERED);
        return Stream.of(text.split(SECTION, -1))
                .map(section -> of(isRendered ? RENDERED + section : section, Pages.ALL, new Omissions())
                        .size())
                .toList();
    }

    static List<String> of(String text, Pages chosen, Omissions omissions) {
        var marked = new ArrayList<String>();
        var page = new StringBuilder();
        boolean isBlank = true;
        for (char each : text.toCharArray()) {
            if (!isMark(each)) {
                page.append(each);
                isBlank &= Character.isWhitespace(each);
            } else if (!isBlank || each == BREAK.charAt(0)) {
                marked.add(page + (each == BREAK.charAt(0) ? "\n" : ""));
                page.setLength(0);
                isBlank = true;
            }
        }
        marked.add(page.toString());
        if (text.contains(RENDERED)) {
            return marked;
        }
        List<String> pages =
                marked.stream().flatMap(part -> Document.pagesOf(part).stream()).toList();
        if (pages.size() > marked.size() && !chosen.equals(Pages.ALL)) {
            omissions.guess("It does not say where each page ends, so about 3,000 characters count as one.");
        }
        return pages;
    }
}
