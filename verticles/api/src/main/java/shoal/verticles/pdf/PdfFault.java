package shoal.verticles.pdf;

/** Why a PDF gives no text. The reading process ends with its exit code. */
public enum PdfFault {
    /** The JVM's own code for a full heap. */
    MEMORY(
            3,
            "needs more than " + PdfReader.HEAP_MIB + " MiB of memory to be read. Print it to a new PDF, or split it."),
    DAMAGED(10, "is damaged. Get it again, or open it and print it to a new PDF."),
    ENCRYPTED(11, "is encrypted. Open it with its password, and print it to a new PDF."),
    NO_TEXT(
            12,
            "has no text that can be read, as with a scan. Run text recognition (OCR) on it, or send its pages as pictures to a model with vision."),
    SIZE(13, "has more than " + (PdfReader.MAX_BYTES >> 20) + " MiB. Send only the pages that matter."),
    PAGES(14, "has more than " + PdfReader.MAX_PAGES + " pages. Send only the pages that matter."),
    TEXT(15, "has more than " + PdfReader.MAX_CHARS + " characters of text. Send only the pages that matter."),
    TIME(16, "could not be read within " + PdfReader.MAX_SECONDS + " seconds. Send only the pages that matter.");

    final int exitCode;
    private final String predicate;

    PdfFault(int exitCode, String predicate) {
        this.exitCode = exitCode;
        this.predicate = predicate;
    }

    /** @param file begins the sentence */
    public String of(String file) {
        return file + " " + predicate;
    }

    public boolean isTooLarge() {
        return this == SIZE || this == PAGES || this == TEXT || this == MEMORY;
    }
}
