package shoal.verticles.cli.model;

import picocli.CommandLine.Option;
import shoal.verticles.document.Pages;

/** The part of a document that is read. */
final class PagesOption {
    @Option(names = "--pages", paramLabel = "PAGES", description = "Only these pages of a document, such as 1-3,7.")
    private String typed = "";

    Pages chosen() {
        return new Pages(typed);
    }
}
