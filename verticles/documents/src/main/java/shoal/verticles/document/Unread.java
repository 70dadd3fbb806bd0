package shoal.verticles.document;

/** What a document shows and its text lacks. The model is told in the text, and the user in a warning. */
enum Unread {
    BLANK(""),
    SCAN("a scan or a picture that fills the page"),
    PICTURE("pictures"),
    HANDWRITING("handwriting or drawings"),
    CHARACTERS("characters that their font does not name"),
    ATTACHMENT("attached files");

    private final String what;

    Unread(String what) {
        this.what = what;
    }

    String on(int... pages) {
        return this == BLANK
                ? "P" + Pages.named(pages).substring(1) + (pages.length == 1 ? " has" : " have") + " no text."
                : "Not read" + (pages.length == 0 ? "" : " on " + Pages.named(pages)) + ": " + what + ".";
    }
}
