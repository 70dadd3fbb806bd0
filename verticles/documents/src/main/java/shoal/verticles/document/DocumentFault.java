package shoal.verticles.document;

/** Why a file gives no text. */
public enum DocumentFault {
    MEMORY("needs more than " + DocumentReader.HEAP_MIB
            + " MiB of memory to be read. Print it to a new PDF, or split it."),
    DAMAGED("is damaged. Get it again, or open it and print it to a new PDF."),
    ENCRYPTED("is encrypted. Open it with its password, and print it to a new PDF."),
    NO_TEXT(
            "has no text that can be read, as with a scan. Run text recognition (OCR) on it, or send its pages as pictures to a model with vision."),
    NO_KNOWN_CONTENT("is empty, or has only content that cannot be read. If Word shows text in it, print it to a PDF."),
    EMPTY_PAGE("shows no text without its scripts and pictures. Open it, and print it to a PDF."),
    DYNAMIC_FORM(
            "is a dynamic form (XFA), whose pages are only placeholders. Open it in Adobe Reader, and print it to a new PDF."),
    SIZE("has more than " + (DocumentReader.MAX_BYTES >> 20) + " MiB. Save only the part that matters."),
    PAGES("has more than " + DocumentReader.MAX_PAGES + " pages. Choose the pages that matter."),
    TEXT("has more than " + DocumentReader.MAX_CHARS + " characters of text. Choose the pages that matter."),
    TIME("could not be read within " + DocumentReader.MAX_SECONDS + " seconds. Choose the pages that matter."),
    NO_SUCH_PAGE("has none of the chosen pages."),
    ENCODING("is text in an encoding that cannot be told. Save it as UTF-8."),
    PICTURE("is a picture, and no document. Show it to a model with vision."),
    SPREADSHEET("is a spreadsheet. Save it as CSV or PDF."),
    OFFICE(
            "is an office file of a kind that is not read, or has a password. Save it as PDF or .docx, without a password."),
    ARCHIVE("is an archive. Unpack it, and send the files that matter."),
    BINARY("is no PDF, Word document, web page, mail or text. Save it as one of these.");

    final String predicate;

    DocumentFault(String predicate) {
        this.predicate = predicate;
    }

    public boolean isTooLarge() {
        return this == SIZE || this == PAGES || this == TEXT || this == MEMORY;
    }
}
