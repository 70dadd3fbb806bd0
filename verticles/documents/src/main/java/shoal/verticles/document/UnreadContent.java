package shoal.verticles.document;

import java.util.Collection;

/** What a document shows and its text lacks. The model is told in the text, and the user in a warning. */
enum UnreadContent {
    BLANK(""),
    SCAN("a scan or a picture that fills the page"),
    PICTURE("pictures"),
    HANDWRITING("handwriting or drawings"),
    CHARACTERS("characters that their font does not name"),
    HIDDEN("text that the page does not show"),
    ATTACHMENT("attached files"),
    DRAWING("charts or drawings"),
    NUMBERING("a way of numbering, for which digits stand"),
    FIELD("fields whose value the file does not hold"),
    EMBEDDED("an embedded document, which Word converts when it saves the file"),
    ELEMENT("content of an unknown kind");

    private final String what;

    UnreadContent(String what) {
        this.what = what;
    }

    String named(Collection<String> names) {
        return "Not read: " + what + (names.isEmpty() ? "" : " (" + String.join(", ", names) + ")") + ".";
    }

    String on(int... pages) {
        return this == BLANK
                ? "P" + Pages.named(pages).substring(1) + (pages.length == 1 ? " has" : " have") + " no text."
                : "Not read" + (pages.length == 0 ? "" : " on " + Pages.named(pages)) + ": " + what + ".";
    }
}
