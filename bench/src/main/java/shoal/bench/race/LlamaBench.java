package shoal.bench.race;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Another program that takes {@code llama-bench}'s options and prints its JSON: llama.cpp's own, ik_llama.cpp's, or one that does as
 * they do.
 *
 * @param name in tables
 * @param extra options beyond the usual ones
 */
public record LlamaBench(String name, Path program, List<String> extra) {
    private static final long MAX_MINUTES = 30;

    /** The columns are PP, TG, N_KV, T_PP, S_PP, T_TG and S_TG. */
    private static final Pattern SWEEP_ROW =
            Pattern.compile("\\|\\d+\\|\\d+\\|(\\d+)\\|[\\d.]+\\|([\\d.]+)\\|[\\d.]+\\|([\\d.]+)\\|");

    /** The depth of a program that prints none, and so has no option {@code -d}. */
    static final int NO_DEPTH = -1;

    /** Tokens a second, NaN where the program did not say; and behind how many tokens it generated. */
    public record Rates(double prefill, double decode, int depth) {
        static final Rates NONE = new Rates(Double.NaN, Double.NaN, 0);
    }

    /** {@code NAME=PATH}, or a path alone. @throws IOException if there is no such program */
    public static LlamaBench parse(String text, List<String> extra) throws IOException {
        int equals = text.indexOf('=');
        Path path = Path.of(text.substring(equals + 1)).toAbsolutePath();
        if (!Files.isExecutable(path)) {
            throw new IOException("--peer " + text + ": " + path
                    + (Files.exists(path) ? " can't be run." : " does not exist. Name a llama-bench binary."));
        }
        return new LlamaBench(equals > 0 ? text.substring(0, equals) : path.toString(), path, extra);
    }

    /** One run. @throws IOException in one line if it crashes or says nothing useful */
    Rates run(Path model, int threads, int prompt, int generate, int depth) throws IOException, InterruptedException {
        return run(UnaryOperator.identity(), model, threads, prompt, generate, depth);
    }

    /** @param around puts a program that starts it before its command line */
    public Rates run(UnaryOperator<List<String>> around, Path model, int threads, int prompt, int generate, int depth)
            throws IOException, InterruptedException {
        String options = "-p " + prompt + " -n " + generate + " -r 1" + (depth > 0 ? " -d " + depth : "");
        Rates rates = rates(tests(around, model, threads, options));
        if ((prompt > 0 && !(rates.prefill() > 0)) || !(rates.decode() > 0) || Math.max(0, rates.depth()) != depth) {
            throw noRate();
        }
        return rates;
    }

    /**
     * The rates behind a depth, for a program without {@code -d}. ik_llama.cpp has llama-sweep-bench for that, beside its llama-bench.
     * Without that program, only generation is timed.
     */
    Rates behind(Path model, int threads, int prompt, int generate, int depth)
            throws IOException, InterruptedException {
        Path sweep = program.resolveSibling("llama-sweep-bench");
        if (!Files.isExecutable(sweep) || depth < prompt) {
            return new Rates(Double.NaN, decodeBehind(model, threads, depth, generate), depth);
        }
        // The sweep goes in whole prompts. Stopping short of the depth favours the peer.
        int reached = depth / prompt * prompt;
        String options =
                "-c " + (reached + prompt) + " -b " + prompt + " -ub " + prompt + " -n " + Math.min(prompt, generate);
        for (String line : output(UnaryOperator.identity(), sweep, model, threads, options)
                .lines()
                .toList()) {
            Matcher row = SWEEP_ROW.matcher(line.replace(" ", ""));
            if (row.lookingAt() && Integer.parseInt(row.group(1)) == reached) {
                return new Rates(Double.parseDouble(row.group(2)), Double.parseDouble(row.group(3)), reached);
            }
        }
        throw noRate();
    }

    private double decodeBehind(Path model, int threads, int depth, int generate)
            throws IOException, InterruptedException {
        for (JsonNode test :
                tests(UnaryOperator.identity(), model, threads, "-p 0 -n 0 -r 1 -gp " + depth + "," + generate)) {
            if (test.path("n_prompt").asInt(0) == depth && test.path("n_gen").asInt(0) == generate) {
                return test.path("avg_ts").asDouble(Double.NaN);
            }
        }
        throw noRate();
    }

    /** Tokens a second for prompts of each size. */
    Map<Integer, Double> prompts(Path model, int threads, Set<Integer> sizes, int repeats)
            throws IOException, InterruptedException {
        String list = sizes.stream().map(String::valueOf).collect(Collectors.joining(","));
        var rates = new HashMap<Integer, Double>();
        for (JsonNode test : tests(UnaryOperator.identity(), model, threads, "-p " + list + " -n 0 -r " + repeats)) {
            rates.put(test.path("n_prompt").asInt(0), test.path("avg_ts").asDouble(Double.NaN));
        }
        if (!sizes.stream().allMatch(size -> rates.getOrDefault(size, 0.0) > 0)) {
            throw noRate();
        }
        return rates;
    }

    private IOException noRate() {
        return new IOException(name + " printed no rate for what it was asked to do");
    }

    private JsonNode tests(UnaryOperator<List<String>> around, Path model, int threads, String options)
            throws IOException, InterruptedException {
        try {
            return array(output(around, program, model, threads, "-o json " + options));
        } catch (JacksonException notJson) {
            throw new IOException(name + " printed no JSON: " + notJson.getOriginalMessage(), notJson);
        }
    }

    private String output(UnaryOperator<List<String>> around, Path binary, Path model, int threads, String options)
            throws IOException, InterruptedException {
        var command =
                new ArrayList<>(List.of(binary.toString(), "-m", model.toString(), "-t", String.valueOf(threads)));
        command.addAll(List.of(options.split(" ")));
        command.addAll(extra);
        Path errors = Files.createTempFile("shoal-peer-", ".log");
        Process process = new ProcessBuilder(around.apply(command))
                .redirectError(errors.toFile())
                .redirectErrorStream(!binary.equals(program)) // The sweep prints its table there.
                .directory(
                        program.getParent() == null ? null : program.getParent().toFile())
                .start();
        try {
            process.getOutputStream().close();
            String out = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (!process.waitFor(MAX_MINUTES, TimeUnit.MINUTES) || process.exitValue() != 0) {
                throw new IOException(name + " ended with " + (process.isAlive() ? "no end" : "" + process.exitValue())
                        + ": " + lastLine(out + "\n" + new String(Files.readAllBytes(errors), StandardCharsets.UTF_8)));
            }
            return out;
        } finally {
            process.destroyForcibly();
            Files.deleteIfExists(errors);
        }
    }

    /** The array between the first bracket and the last; whatever else was printed is passed over. */
    static JsonNode array(String text) throws IOException {
        int from = text.indexOf('[');
        int to = text.lastIndexOf(']');
        if (from < 0 || to < from) {
            throw new IOException("no JSON array was printed");
        }
        return JsonMapper.shared().readTree(text.substring(from, to + 1));
    }

    static Rates rates(JsonNode tests) {
        double prefill = Double.NaN;
        double decode = Double.NaN;
        int depth = NO_DEPTH;
        for (JsonNode test : tests) {
            double rate = test.path("avg_ts").asDouble(Double.NaN);
            int prompt = test.path("n_prompt").asInt(0);
            int generated = test.path("n_gen").asInt(0);
            if (prompt > 0 && generated == 0) {
                prefill = rate;
            } else if (generated > 0 && prompt == 0) {
                decode = rate;
                depth = test.path("n_depth").asInt(NO_DEPTH);
            }
        }
        return new Rates(prefill, decode, depth);
    }

    private static String lastLine(String log) {
        List<String> lines = log.lines().filter(line -> !line.isBlank()).toList();
        return lines.isEmpty() ? "it said nothing" : lines.getLast();
    }
}
