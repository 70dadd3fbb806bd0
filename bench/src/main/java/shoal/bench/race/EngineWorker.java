package shoal.bench.race;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import shoal.bench.report.ProcessMemory;
import shoal.engine.model.CacheSetting;

/**
 * Shoal's side of the race in a process of its own: opens a model, then measures what it is told on standard input, one line each:
 * {@code prefill N [DEPTH]}, {@code decode N [DEPTH]}, {@code step N DEPTH}, {@code share N BYTES}, {@code bandwidth}, {@code read},
 * {@code memory}, {@code large-pages}. Answers are one line each, a number; the first line says how long opening took, and which kernels run.
 * Between two commands it waits and takes no core from the others.
 */
public final class EngineWorker {
    private EngineWorker() {}

    /** Arguments: model, kernels, threads, context, cache type. */
    public static void main(String[] arguments) throws IOException {
        try (Engine engine = Engine.open(
                        Path.of(arguments[0]),
                        arguments[1],
                        Integer.parseInt(arguments[2]),
                        Integer.parseInt(arguments[3]),
                        CacheSetting.of(arguments[4]));
                var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            System.out.println(engine.loadSeconds() + " " + engine.kernels());
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                List<String> words =
                        List.of(line.strip().toLowerCase(Locale.ROOT).split(" "));
                System.out.println(
                        switch (words.getFirst()) {
                            case "prefill" ->
                                words.size() > 2
                                        ? engine.prefill(Integer.parseInt(words.get(1)), Integer.parseInt(words.get(2)))
                                        : engine.prefill(Integer.parseInt(words.get(1)));
                            case "decode" ->
                                engine.decode(
                                        Integer.parseInt(words.get(1)),
                                        words.size() > 2 ? Integer.parseInt(words.get(2)) : 0);
                            case "step" -> engine.step(Integer.parseInt(words.get(1)), Integer.parseInt(words.get(2)));
                            case "share" ->
                                engine.shareOfBandwidth(
                                        Integer.parseInt(words.get(1)), Double.parseDouble(words.get(2)));
                            case "bandwidth" -> engine.readBytesPerSecond();
                            case "read" -> engine.readAll();
                            case "large-pages" -> engine.largePages();
                            case "memory" ->
                                ProcessMemory.residentBytes(
                                        ProcessHandle.current().pid());
                            default -> throw new IllegalArgumentException("what is '" + line + "'?");
                        });
            }
        }
    }
}
