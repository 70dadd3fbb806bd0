package shoal.bench.serving;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import shoal.bench.report.FatJar;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * What {@code shoal generate} gives with one thread and without drafts. A pipeline computes a token on one machine at a time, so it should match this.
 *
 * @param text of the greedy answer
 * @param promptSeconds what the long prompt takes more than a short one
 */
record OneProcess(String text, double promptSeconds, double tokenSeconds) {
    /** The noise of starting a process can hide all of a tiny model's time. */
    private static final double LEAST_SECONDS = 1e-6;

    /** @param firstSeconds from the start to the first byte, and lastSeconds to the last */
    private record Run(String printed, double firstSeconds, double lastSeconds) {}

    static OneProcess measure(Path model, String prompt, int tokens, String longPrompt)
            throws IOException, InterruptedException {
        // This run also brings the file into the page cache.
        JsonNode answer = JsonMapper.shared()
                .readTree(run(model, prompt, tokens, "--json").printed());
        Run plain = run(model, prompt, tokens);
        Run prefilled = run(model, longPrompt, 1);
        return new OneProcess(
                answer.path("text").asString(""),
                Math.max(LEAST_SECONDS, prefilled.firstSeconds() - plain.firstSeconds()),
                Math.max(LEAST_SECONDS, plain.lastSeconds() - plain.firstSeconds())
                        / Math.max(1, answer.path("tokens").size() - 1));
    }

    private static Run run(Path model, String prompt, int tokens, String... more)
            throws IOException, InterruptedException {
        List<String> command = FatJar.program();
        command.addAll(List.of("generate", "--model=" + model, "--prompt=" + prompt, "--tokens=" + tokens));
        command.addAll(List.of("--threads=1", "--no-draft", "--no-prefixes", "--temperature=0"));
        command.addAll(List.of(more));
        Path errors = Files.createTempFile("shoal-bench-home-", ".log");
        long begun = System.nanoTime();
        Process process =
                new ProcessBuilder(command).redirectError(errors.toFile()).start();
        try (InputStream in = process.getInputStream()) {
            var printed = new ByteArrayOutputStream();
            var bytes = new byte[4096];
            long first = 0;
            long last = 0;
            for (int count = in.read(bytes); count > 0; count = in.read(bytes)) {
                last = System.nanoTime() - begun;
                first = printed.size() == 0 ? last : first;
                printed.write(bytes, 0, count);
            }
            if (process.waitFor() != 0) {
                throw new IOException("one process gave no answer: "
                        + Files.readString(errors).strip());
            }
            return new Run(printed.toString(StandardCharsets.UTF_8), first / 1e9, last / 1e9);
        } finally {
            process.destroyForcibly();
            Files.delete(errors);
        }
    }
}
