package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.bench.race.ModelNeeds;
import shoal.bench.report.Report;

/** Lets {@code shoal up} and llama-server do the same works with one model, one server after another. */
record CardRace(CardRig rig, TimeBudget budget, BusyShare busy, Report report, Consumer<String> progress) {
    private static final String SHOAL = "Shoal";
    private static final String TUNED = "tuned";
    private static final String DEFAULT = "default";

    /** A server's part of the budget. */
    private static final int ON_A_CARD = 4;

    private static final int ON_THE_CPU = 2;

    static final int CARD_WEIGHT = 3 * ON_A_CARD;
    static final int CPU_WEIGHT = 2 * ON_THE_CPU;

    private static final List<CardWork> CPU_WORKS =
            List.of(CardWork.FIRST, CardWork.ONE, CardWork.PROMPT, CardWork.EIGHT);
    private static final int CPU_DEPTH = 512;
    private static final int CPU_TOKENS = 32;

    /** The rest of a card's memory is for the graphs. */
    private static final double USABLE = 0.85;

    /** llama-server pads each slot to a multiple of this. */
    private static final int PAGE = 256;

    private static final double FIRST_AIM = 0.9;
    private static final double AIM_OVER_DEFAULTS = 2;

    private record Figure(double rate, Optional<Long> busy) {}

    void onCard(Card card, Path model, int depth, int tokens) throws IOException, InterruptedException {
        String race = name(model);
        var needs = ModelNeeds.of(model);
        int slots = CardWork.DEEP_CROWD.users;
        int room = needs.longestContext(slots, (long) (USABLE * card.freeBytes())) / PAGE * PAGE;
        var sizes = new CardWork.Sizes(Math.min(depth, room - beyondDepth(tokens)), tokens, needs.vocabulary());
        if (sizes.depth() < CardWork.TURN) {
            throw new IOException("it leaves " + slots + " users no room for answers of " + tokens + " tokens");
        } else if (sizes.depth() < depth) {
            report.note(String.format(
                    Locale.ROOT,
                    "%s has room for %d contexts of %,d tokens, so its long prompts are shorter.",
                    race,
                    slots,
                    room));
        }
        var sides = new LinkedHashMap<String, DailyServer.Launch>();
        sides.put(TUNED, rig.llama(race + " " + TUNED, model, tuned(card, slots, sizes, "-bs")));
        sides.put(SHOAL, rig.shoal(race + " " + SHOAL, model, card.forShoal()));
        sides.put(DEFAULT, rig.llama(race + " " + DEFAULT, model, card.forLlama()));
        run(race, sides, List.of(CardWork.values()), sizes, card);
    }

    /** With Shoal's own kernels. Both servers choose their threads themselves. */
    void onCpu(Path model, int depth, int tokens) throws IOException, InterruptedException {
        String race = name(model) + " on the CPU";
        var sizes = new CardWork.Sizes(
                Math.min(depth, CPU_DEPTH),
                Math.min(tokens, CPU_TOKENS),
                ModelNeeds.of(model).vocabulary());
        var sides = new LinkedHashMap<String, DailyServer.Launch>();
        sides.put(TUNED, rig.llama(race + " " + TUNED, model, tuned(Card.NONE, CardWork.EIGHT.users, sizes)));
        sides.put(SHOAL, rig.shoal(race + " " + SHOAL, model, "cpu"));
        run(race, sides, CPU_WORKS, sizes, Card.NONE);
    }

    static String name(Path model) {
        return String.valueOf(model.getFileName()).replaceFirst("\\.gguf$", "");
    }

    private static int beyondDepth(int tokens) {
        return tokens + 2 * CardWork.TURN;
    }

    private static List<String> tuned(Card card, int slots, CardWork.Sizes sizes, String... more) {
        int context = Math.ceilDiv(sizes.depth() + beyondDepth(sizes.tokens()), PAGE) * PAGE;
        return Stream.of(
                        card.forLlama(),
                        List.of(
                                "-np",
                                String.valueOf(slots),
                                "-c",
                                String.valueOf(slots * context),
                                "--cache-ram",
                                "0"),
                        List.of(more))
                .flatMap(List::stream)
                .toList();
    }

    private void run(
            String race, Map<String, DailyServer.Launch> sides, List<CardWork> works, CardWork.Sizes sizes, Card card)
            throws InterruptedException {
        boolean hasAims = sides.containsKey(DEFAULT);
        Map<CardWork, Map<String, Figure>> figures = new EnumMap<>(CardWork.class);
        for (var side : sides.entrySet()) {
            String name = side.getKey();
            String who = race + ", " + name;
            try {
                budget.run(
                        hasAims ? ON_A_CARD : ON_THE_CPU,
                        () -> CardRig.visit(side.getValue(), server -> {
                            progress.accept(
                                    String.format(Locale.ROOT, "%s: answers after %.1f s", who, server.seconds()));
                            for (CardWork work : works) {
                                Figure figure = measure(work, side.getValue(), sizes, card);
                                figures.computeIfAbsent(work, _ -> new LinkedHashMap<>())
                                        .put(name, figure);
                                progress.accept(String.format(
                                        Locale.ROOT,
                                        "%s, %s: %,.0f tokens/s%s",
                                        who,
                                        work.title(sizes),
                                        figure.rate,
                                        figure.busy
                                                .map(percent -> ", busy " + percent + " %")
                                                .orElse("")));
                                if (name.equals(SHOAL)) {
                                    requireOnCard(server, card);
                                }
                            }
                            return true;
                        }));
            } catch (IOException failure) {
                String sentence = who + ": " + failure.getMessage();
                progress.accept(sentence);
                var _ = name.equals(SHOAL) ? report.fail(sentence) : report.note(sentence);
            }
        }
        figures.remove(CardWork.WARM_UP);
        figures.forEach((work, bySide) -> tell(race, work.title(sizes), work, bySide, hasAims));
        if (figures.getOrDefault(CardWork.FIRST, Map.of()).get(SHOAL) instanceof Figure first
                && figures.getOrDefault(CardWork.ONE, Map.of()).get(SHOAL) instanceof Figure later) {
            report.ratio(race + ", Shoal's first answers over its later ones", first.rate / later.rate, FIRST_AIM);
        }
    }

    private Figure measure(CardWork work, DailyServer.Launch launch, CardWork.Sizes sizes, Card card) throws Exception {
        Callable<Double> measured = work.prepare(new Completions(launch.port()), sizes);
        long begun = System.nanoTime();
        return new Figure(measured.call(), busy.since(begun).filter(_ -> !card.equals(Card.NONE)));
    }

    /** Shoal goes on with the CPU when a device fails, and its figures would then be taken for the card's. */
    static void requireOnCard(DailyServer shoal, Card card) throws IOException {
        if (!card.equals(Card.NONE)
                && shoal.get("/api/ps").at("/models/0/size_vram").asLong(0) == 0) {
            throw new IOException("it does not compute on " + card.name() + "; its log says why");
        }
    }

    private void tell(String race, String title, CardWork work, Map<String, Figure> bySide, boolean hasAims) {
        var row = new ArrayList<Object>(List.of("model", race, "tokens/s", title));
        bySide.forEach((side, figure) -> {
            row.addAll(List.of(side, figure.rate));
            figure.busy.ifPresent(percent -> row.addAll(List.of(side + " busy, %", percent)));
        });
        report.row(row.toArray());
        if (!(bySide.get(SHOAL) instanceof Figure ours)) {
            return;
        }
        String what = race + ", " + title + ", over ";
        if (bySide.get(TUNED) instanceof Figure theirs) {
            report.ratio(new Report.Ratio(what + TUNED, ours.rate / theirs.rate, hasAims ? work.aim : null, null));
        }
        if (bySide.get(DEFAULT) instanceof Figure theirs) {
            report.ratio(new Report.Ratio(
                    what + DEFAULT, ours.rate / theirs.rate, work.users > 1 ? AIM_OVER_DEFAULTS : null, null));
        }
    }
}
