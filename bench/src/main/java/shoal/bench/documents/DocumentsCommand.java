package shoal.bench.documents;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.text.Normalizer;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.engine.model.ModelFile;
import shoal.verticles.cli.files.Models;
import shoal.verticles.document.DocumentReader;
import shoal.verticles.document.Pages;
import shoal.verticles.document.layout.Notation;
import shoal.verticles.environment.Environment;

/** Has Chromium and LibreOffice print pages whose text is known, and counts what each reader gets right. */
@Command(
        name = "documents",
        description =
                "Sentences and table rows that are read rightly, beside pdftotext -layout. Needs chromium, soffice and pdftotext.")
public final class DocumentsCommand extends BenchCommand {
    private static final double MOST_TOKENS = 1.3;

    @Option(
            names = "--seed",
            defaultValue = "1",
            paramLabel = "N",
            description = "Chooses words and fonts (default: ${DEFAULT-VALUE}).")
    private long seed;

    @Option(names = "--model", required = true, paramLabel = "MODEL", description = "Whose tokens are counted.")
    private String model = "";

    @Option(
            names = "--folder",
            defaultValue = "target/documents",
            paramLabel = "DIR",
            description = "Gets the files, and their texts (default: ${DEFAULT-VALUE}).")
    private Path folder = Path.of("");

    private static final class Score {
        long sentences;
        long rows;
        long proseTokens;

        void add(Source source, String text, Function<List<String>, String> row, Tokenizer tokenizer) {
            String flat = text.replaceAll("\\s+", " ");
            sentences += source.sentences.stream().filter(flat::contains).count();
            rows += source.rows.stream()
                    .map(row)
                    .filter(each -> each.startsWith("|") ? text.lines().anyMatch(each::equals) : flat.contains(each))
                    .count();
            proseTokens += source.rows.isEmpty() ? tokenizer.encode(text, false, false).length : 0;
        }
    }

    @Override
    protected Report measure() throws IOException, InterruptedException {
        List<Source> sources = Source.all(seed);
        Files.createDirectories(folder);
        for (Source source : sources) {
            Files.writeString(folder.resolve(source.name + ".html"), source.html());
        }
        var report = new Report("documents", Machine.described())
                .setting("seed", seed)
                .setting(
                        "sentences",
                        sources.stream()
                                .mapToInt(source -> source.sentences.size())
                                .sum())
                .setting(
                        "rows",
                        sources.stream().mapToInt(source -> source.rows.size()).sum());
        printInChromium(sources, "Chromium", "--export-tagged-pdf");
        printInChromium(sources, "Chromium, untagged", "--disable-pdf-tagging");
        printInOffice(sources, "LibreOffice", "pdf:writer_pdf_Export");
        try (ModelFile file = ModelFile.open(Models.resolve(model, Environment.ofProcess()))) {
            for (String printer : List.of("Chromium", "Chromium, untagged", "LibreOffice")) {
                judge(sources, printer, Tokenizers.of(file.header()), report);
            }
        }
        return report.note(
                        "Shoal's row is right if each cell stands in its column. For pdftotext, the cells' order is enough.")
                .note("Tokens are those of the prose, over those of pdftotext -raw, which keeps no layout.");
    }

    private void judge(List<Source> sources, String printer, Tokenizer tokenizer, Report report)
            throws IOException, InterruptedException {
        var ours = new Score();
        var theirs = new Score();
        var raw = new Score();
        Function<List<String>, String> inOrder =
                cells -> String.join(" ", cells).replaceAll(" +", " ").strip();
        for (Source source : sources) {
            String pdf = printer + "/" + source.name + ".pdf";
            String text = DocumentReader.read(Files.readAllBytes(folder.resolve(pdf)), Pages.ALL)
                    .text();
            Files.writeString(folder.resolve(pdf + ".txt"), text);
            long before = ours.sentences + ours.rows;
            ours.add(source, text, Notation::row, tokenizer);
            progress(pdf + ": " + (source.sentences.size() + source.rows.size() - (ours.sentences + ours.rows - before))
                    + " wrong");
            theirs.add(source, run(List.of("pdftotext", "-layout", pdf, "-")), inOrder, tokenizer);
            raw.add(source, run(List.of("pdftotext", "-raw", pdf, "-")), inOrder, tokenizer);
        }
        for (Score score : List.of(ours, theirs)) {
            report.row(
                    "printed by",
                    printer,
                    "read by",
                    score == ours ? "Shoal" : "pdftotext -layout",
                    "sentences",
                    score.sentences,
                    "rows",
                    score.rows,
                    "tokens",
                    (double) score.proseTokens / raw.proseTokens);
        }
        if (ours.sentences < theirs.sentences
                || ours.rows < theirs.rows
                || ours.proseTokens > MOST_TOKENS * raw.proseTokens) {
            report.fail(
                    "Shoal reads less of what " + printer + " prints than pdftotext does, or takes too many tokens.");
        }
    }

    private void printInChromium(List<Source> sources, String printer, String tagging)
            throws IOException, InterruptedException {
        Files.createDirectories(folder.resolve(printer));
        for (Source source : sources) {
            // The sandbox does not start for root, and the pages are this bench's own.
            run(List.of(
                    "chromium",
                    "--headless",
                    "--no-sandbox",
                    "--disable-background-networking",
                    "--no-pdf-header-footer",
                    "--user-data-dir=chromium-profile",
                    tagging,
                    "--print-to-pdf=" + printer + "/" + source.name + ".pdf",
                    folder.resolve(source.name + ".html").toUri().toString()));
        }
    }

    private void printInOffice(List<Source> sources, String printer, String format)
            throws IOException, InterruptedException {
        run(Stream.concat(
                        Stream.of(
                                "soffice",
                                "-env:UserInstallation="
                                        + folder.resolve("office-profile").toUri(),
                                "--headless",
                                "--infilter=HTML (StarWriter)",
                                "--convert-to",
                                format,
                                "--outdir",
                                printer),
                        sources.stream().map(source -> source.name + ".html"))
                .toList());
    }

    private String run(List<String> command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command)
                .directory(folder.toFile())
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.waitFor() != 0) {
            throw new IOException(String.join(" ", command) + " has failed. Run it in " + folder + " to see why.");
        }
        return Normalizer.normalize(output, Normalizer.Form.NFKC);
    }
}
