package shoal.bench.serving;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.Report;
import shoal.bench.report.Spread;
import shoal.bench.serving.DailyServer.Reply;
import shoal.bench.serving.DraftSide.Layout;
import tools.jackson.databind.node.ObjectNode;

/** Speculative decoding beside plain decoding and Ollama. The sides keep running, and take turns prompt by prompt. */
final class Drafts {
    private static final double NO_LOSS_AIM = 0.97;
    private static final double STAGES_AIM = 1.5;
    private static final double ROUND_TRIP_AIM = 2.5;
    private static final double AT_ONCE_AIM = 0.7;
    private static final int AT_ONCE = 8;

    /** The sibling is opened in the background, and the coordinator has to learn what a step costs. */
    private static final int WARM_UPS = 2;

    /** Far apart, plain answers are slow, and all of one rate. */
    private static final int FAR_PLAIN_ANSWERS = 3;

    private final ServingCommand.Settings settings;
    private final DraftOptions options;
    private final Report report;
    private final Consumer<String> progress;

    private record Series(String side, double temperature) {}

    Drafts(ServingCommand.Settings settings, DraftOptions options, Report report, Consumer<String> progress) {
        this.settings = settings;
        this.options = options;
        this.report = report;
        this.progress = progress;
    }

    /** @param named the sibling; null for the model's Q4_0 form */
    void measure(@Nullable Path named, Path scratch) throws IOException, InterruptedException {
        Path sibling = named != null ? named : DraftModels.quantised(settings.model(), scratch);
        report.setting("sibling", String.valueOf(sibling.getFileName()))
                .setting("prompts", options.tuning ? "for tuning" : "for reporting");
        for (Layout layout : Layout.values()) {
            List<String> kinds = options.kinds.stream()
                    .distinct()
                    .filter(kind -> layoutOf(kind) == layout)
                    .toList();
            if (!kinds.isEmpty()) {
                measure(layout, kinds, sibling, scratch);
            }
        }
    }

    private void measure(Layout layout, List<String> kinds, Path sibling, Path scratch)
            throws IOException, InterruptedException {
        var names = new LinkedHashSet<>(List.of("plain"));
        names.addAll(layout == Layout.ONE_MACHINE ? options.sides : List.of("sibling"));
        if (options.ollama == null) {
            names.remove("ollama");
        }
        var sides = new ArrayList<DraftSide>();
        try {
            for (String name : names) {
                sides.add(new DraftSide(name, layout, settings, scratch));
                try {
                    start(sides.getLast(), sibling, scratch);
                } catch (IOException | UncheckedIOException failure) {
                    lose("the start for " + String.join(", ", kinds), sides.getLast(), failure);
                    sides.removeLast().close();
                }
            }
            for (String kind : kinds) {
                if (kind.equals("eight")) {
                    atOnce(sides);
                } else {
                    race(kind, sides);
                }
            }
        } finally {
            sides.forEach(DraftSide::close);
        }
    }

    private static Layout layoutOf(String kind) {
        return switch (kind) {
            case "stages" -> Layout.TWO_STAGES;
            case "distance" -> Layout.FAR_APART;
            default -> Layout.ONE_MACHINE;
        };
    }

    private static PromptKind promptsOf(String kind) {
        return layoutOf(kind) == Layout.ONE_MACHINE
                ? PromptKind.valueOf(kind.toUpperCase(Locale.ROOT))
                : PromptKind.PROSE;
    }

    private void start(DraftSide side, Path sibling, Path scratch) throws IOException, InterruptedException {
        progress.accept("drafts: starting " + side.name + " …");
        switch (side.name) {
            case "ollama" -> side.startOllama(Objects.requireNonNull(options.ollama));
            case "sibling" -> side.startShoal(sibling);
            case "useless" -> side.startShoal(DraftModels.useless(sibling, scratch));
            default -> side.startShoal(null);
        }
        for (int i = 0; i < WARM_UPS; i++) {
            side.chat(PromptKind.chat(DailyServer.prompt(i), settings.tokens()));
        }
    }

    private void race(String kind, List<DraftSide> sides) throws IOException {
        List<ObjectNode> requests = promptsOf(kind).requests(options.tuning, options.prompts, settings.tokens());
        var replies = new LinkedHashMap<Series, List<Reply>>();
        sides.forEach(side -> seriesOf(kind, side).forEach(series -> replies.put(series, new ArrayList<>())));
        var order = new ArrayList<>(sides);
        for (int i = 0; i < requests.size(); i++) {
            progress.accept("drafts: " + kind + ", prompt " + (i + 1) + " of " + requests.size() + " …");
            for (DraftSide side : List.copyOf(order)) {
                if (kind.equals("distance") && side.is("plain") && i >= FAR_PLAIN_ANSWERS) {
                    continue;
                }
                try {
                    if (i == 0) {
                        side.chat(promptsOf(kind).warmUp(settings.tokens()));
                    }
                    for (Series series : seriesOf(kind, side)) {
                        requests.get(i)
                                .withObjectProperty("options")
                                .put("temperature", series.temperature())
                                .put("seed", settings.seed() + i);
                        Objects.requireNonNull(replies.get(series)).add(side.chat(requests.get(i)));
                    }
                } catch (IOException failure) {
                    lose(kind, side, failure);
                    order.remove(side);
                }
            }
            Collections.rotate(order, 1);
        }
        replies.forEach((series, own) -> tell(
                kind,
                series.side(),
                series.temperature(),
                own,
                replies.getOrDefault(new Series("plain", series.temperature()), List.of())));
    }

    private List<Series> seriesOf(String kind, DraftSide side) {
        return (layoutOf(kind) == Layout.ONE_MACHINE
                        ? options.temperatures.stream().distinct()
                        : Stream.of(0.0))
                .filter(temperature -> temperature == 0 || !(side.is("no-sibling") || side.is("useless")))
                .map(temperature -> new Series(side.name, temperature))
                .toList();
    }

    /** Reports one side's answers beside the plain ones to the same prompts. Either list may end early. */
    void tell(String kind, String side, double temperature, List<Reply> own, List<Reply> plain) {
        String what = kind + " at " + temperature + ", " + side;
        if (own.isEmpty()) {
            report.row("what", what);
            return;
        }
        row(what, own, rate(own));
        if (kind.equals("tools")) {
            note(what + ": " + own.stream().filter(Reply::callsTool).count() + " of " + own.size()
                    + " answers are calls");
        }
        if (side.equals("plain") || plain.isEmpty()) {
            return;
        }
        var ratios = new ArrayList<Double>();
        for (int i = 0; i < Math.min(own.size(), plain.size()); i++) {
            Reply ours = own.get(i);
            Reply expected = plain.get(i);
            ratios.add(rate(List.of(ours)) / rate(List.of(expected)));
            if (!side.equals("ollama")
                    && !(ours.text().equals(expected.text()) && ours.tokens() == expected.tokens())) {
                fail(what + ": answer " + (i + 1) + " differs from that of plain decoding");
            }
        }
        if (kind.equals("distance")) {
            inTime(what + ": tokens in " + DraftSide.ROUND_TRIP_MILLIS + " ms", own, DraftSide.ROUND_TRIP_MILLIS / 1e3);
            inTime(what + ": tokens in a plain token's time", own, 1 / rate(plain));
        } else {
            ratio(what + " over plain", rate(own) / rate(plain), ratios, temperature == 0 ? aim(kind, side) : null);
        }
    }

    private static @Nullable Double aim(String kind, String side) {
        if (side.equals("ollama")) {
            return null;
        }
        return !side.equals("sibling") ? NO_LOSS_AIM : kind.equals("stages") ? STAGES_AIM : promptsOf(kind).aim;
    }

    private void inTime(String what, List<Reply> replies, double seconds) {
        ratio(
                what,
                rate(replies) * seconds,
                replies.stream().map(each -> rate(List.of(each)) * seconds).toList(),
                ROUND_TRIP_AIM);
    }

    /** Tokens a second behind each answer's first. */
    private static double rate(List<Reply> replies) {
        return replies.stream().mapToInt(each -> Math.max(0, each.tokens() - 1)).sum()
                / replies.stream().mapToDouble(Reply::decodeSeconds).sum();
    }

    private void atOnce(List<DraftSide> sides) throws IOException, InterruptedException {
        List<ObjectNode> prose = PromptKind.PROSE.requests(options.tuning, PromptKind.REPORTED, settings.tokens());
        int rounds = Math.ceilDiv(Math.min(options.prompts, prose.size()), AT_ONCE);
        var prefills = new ArrayList<Double>();
        var rates = new LinkedHashMap<String, List<Double>>();
        for (int round = 0; round < rounds; round++) {
            progress.accept("drafts: eight at once, round " + (round + 1) + " of " + rounds + " …");
            List<ObjectNode> requests = IntStream.range(round * AT_ONCE, (round + 1) * AT_ONCE)
                    .mapToObj(i -> prose.get(i % prose.size()))
                    .toList();
            for (DraftSide side : sides) {
                try {
                    if (side.is("plain")) {
                        prefills.add(prefillRate(side, round, requests));
                    }
                    if (side.is("plain") || side.is("sibling")) {
                        double rate = rateTogether(side, requests);
                        rates.computeIfAbsent(side.name, _ -> new ArrayList<>()).add(rate);
                    }
                } catch (IOException failure) {
                    lose("eight", side, failure);
                }
            }
        }
        double prefill = Spread.of(prefills).median();
        row("prefill, plain", prefills, prefill);
        rates.forEach((side, own) -> {
            double rate = Spread.of(own).median();
            row("eight at once, " + side, own, rate);
            ratio("eight at once, " + side + " over the prefill", rate / prefill, List.of(), AT_ONCE_AIM);
        });
    }

    private static double prefillRate(DraftSide side, int round, List<ObjectNode> requests) throws IOException {
        String text = requests.stream()
                .map(each -> each.at("/messages/0/content").asString())
                .collect(Collectors.joining(" "));
        ObjectNode request = PromptKind.chat(text, 1);
        // The template's own system message would come from the cache.
        request.withArrayProperty("messages")
                .insertObject(0)
                .put("role", "system")
                .put("content", round + ". " + text);
        Reply reply = side.chat(request);
        return reply.promptTokens() / reply.promptSeconds();
    }

    /** Counts while all of them decode: from the last first token to the next end. */
    private static double rateTogether(DraftSide side, List<ObjectNode> requests)
            throws IOException, InterruptedException {
        var replies = new ArrayList<Reply>();
        try (ExecutorService pool = Executors.newFixedThreadPool(requests.size())) {
            for (Future<Reply> each : pool.invokeAll(requests.stream()
                    .<Callable<Reply>>map(request -> () -> side.chat(request))
                    .toList())) {
                replies.add(each.get());
            }
        } catch (ExecutionException failed) {
            throw new IOException(failed.getMessage(), failed);
        }
        long from = replies.stream()
                .mapToLong(each -> each.pieceNanos().getFirst())
                .max()
                .orElseThrow();
        long to = replies.stream()
                .mapToLong(each -> each.pieceNanos().getLast())
                .filter(end -> end > from)
                .min()
                .orElse(from);
        return replies.stream()
                        .mapToDouble(each -> each.tokensAfter(from) - each.tokensAfter(to))
                        .sum()
                * 1e9
                / (to - from);
    }

    private void row(String what, List<?> samples, double rate) {
        report.row("what", what, "samples", samples.size(), "tokens/s", rate);
        progress.accept(String.format(Locale.ROOT, "%s: %.2f tokens/s", what, rate));
    }

    private void ratio(String what, double value, List<Double> pairs, @Nullable Double aim) {
        var ratio = new Report.Ratio(what, value, aim, pairs.isEmpty() ? null : Spread.of(pairs));
        progress.accept(report.ratio(ratio).line(ratio, what.length()));
    }

    private void lose(String where, DraftSide side, Exception failure) {
        String sentence = side.name + " failed in " + where + ": " + failure.getMessage();
        if (side.is("ollama")) {
            note(sentence); // No aim depends on it, and it refuses tools where a template has none.
        } else {
            fail(sentence);
        }
    }

    private void note(String sentence) {
        report.note(sentence);
        progress.accept(sentence);
    }

    private void fail(String sentence) {
        report.fail(sentence);
        progress.accept(sentence);
    }
}
