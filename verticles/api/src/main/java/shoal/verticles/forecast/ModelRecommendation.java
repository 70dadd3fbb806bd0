package shoal.verticles.forecast;

import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteSize;
import shoal.codec.base.ContextLengths;
import shoal.verticles.hub.ModelCatalogue;
import tools.jackson.databind.node.ObjectNode;

/**
 * The model that is recommended to a swarm for one purpose: the ablest that fits, and answers at a bearable speed.
 *
 * @param context the longest request that the machines would hold
 * @param abler the choice of somebody who would rather wait for a better answer
 * @param sooner one that is downloaded within minutes, if this one is not
 */
public record ModelRecommendation(
        String purpose,
        ModelCatalogue.Candidate model,
        PlacementForecast forecast,
        int context,
        @Nullable ModelRecommendation abler,
        @Nullable ModelRecommendation sooner) {
    /** In tokens a second: about as fast as people read. */
    private static final double BEARABLE = 5;

    /** A paragraph a minute. */
    private static final double TOLERABLE = 1.5;

    /** On two cores, prompts are prefilled 3.3 to 4.7 times as fast as answers are written. More cores and GPUs prefill faster still. */
    private static final double PREFILL_OVER_DECODE = 3.5;

    /** The line's speed is not known before a download, so times are told for a common one. */
    private static final int LINE_MBITS = 100;

    private static final int FEW_MINUTES = 5;

    /** @param leastContext below which a model is of no use for the purpose */
    private record Purpose(String key, String title, int wantedContext, int leastContext) {}

    private static final List<Purpose> PURPOSES = List.of(
            new Purpose("chat", "To chat", 4096, 0),
            new Purpose("code", "To code", 65_536, ContextLengths.AGENT),
            new Purpose("pictures", "For pictures", 4096, 0));

    /** What the machines must measure their speed for. */
    public static List<ModelRequirements> needs() {
        return PURPOSES.stream()
                .flatMap(purpose -> ModelCatalogue.candidates(purpose.key).stream())
                .map(each -> ModelRequirements.of(each.entry()))
                .toList();
    }

    /** A purpose for which nothing fits is left out. */
    public static List<ModelRecommendation> of(SwarmCapacity swarm) {
        return PURPOSES.stream().flatMap(purpose -> of(swarm, purpose).stream()).toList();
    }

    private static Optional<ModelRecommendation> of(SwarmCapacity swarm, Purpose purpose) {
        List<ModelRecommendation> fitting = ModelCatalogue.candidates(purpose.key).stream()
                .map(each -> new ModelRecommendation(
                        purpose.title,
                        each,
                        swarm.forecast(ModelRequirements.of(each.entry())),
                        swarm.longestContext(each.entry()),
                        null,
                        null))
                .filter(pick -> pick.forecast.fits() && pick.context >= purpose.leastContext)
                .toList();
        return ablest(fitting, purpose, BEARABLE)
                .or(() -> fitting.reversed().stream().findFirst())
                .map(pick -> new ModelRecommendation(
                        pick.purpose,
                        pick.model,
                        pick.forecast,
                        pick.context,
                        ablest(fitting, purpose, TOLERABLE)
                                .filter(other -> !other.equals(pick))
                                .orElse(null),
                        purpose == PURPOSES.getFirst() && pick.minutes() > 2 * FEW_MINUTES
                                ? fitting.stream()
                                        .filter(other -> other.minutes() <= FEW_MINUTES)
                                        .findFirst()
                                        .orElse(null)
                                : null));
    }

    private static Optional<ModelRecommendation> ablest(
            List<ModelRecommendation> fitting, Purpose purpose, double tokensPerSecond) {
        return fitting.stream()
                .filter(pick -> pick.context >= purpose.wantedContext
                        && (pick.writing() == 0 || pick.writing() >= tokensPerSecond))
                .findFirst();
    }

    public String name() {
        return model.entry().name();
    }

    private double writing() {
        return forecast.tokensPerSecond();
    }

    private long minutes() {
        return Math.ceilDiv(model.entry().size() * 8, LINE_MBITS * 60_000_000L);
    }

    private String download() {
        return minutes() + " min to download at " + LINE_MBITS + " Mbit/s";
    }

    private String facts() {
        return ByteSize.text(model.entry().size()) + ", context "
                + (context < 1024 ? String.valueOf(context) : context / 1024 + "k")
                + (writing() == 0
                        ? ""
                        : ", reads about " + Math.round(PREFILL_OVER_DECODE * writing()) + " and writes "
                                + forecast.speed());
    }

    /** For a terminal. */
    public String text() {
        return purpose + ": " + name() + "\n  " + model.goodFor() + "\n  " + facts()
                + (purpose.equals(PURPOSES.getFirst().title) ? "\n  It takes " + download() + "." : "")
                + (sooner == null
                        ? ""
                        : "\n  To start sooner: " + sooner.name() + " ("
                                + ByteSize.text(sooner.model.entry().size()) + ", " + sooner.minutes() + " min)")
                + (abler == null
                        ? ""
                        : "\n  Slower, but better: " + abler.name() + " ("
                                + ByteSize.text(abler.model.entry().size()) + ", " + abler.forecast.speed() + ")");
    }

    public ObjectNode toJson() {
        return forecast.toJson()
                .put("purpose", purpose)
                .put("name", name())
                .put("good_for", model.goodFor())
                .put("longest_context", context)
                .put("prompt_tokens_per_second", Math.round(PREFILL_OVER_DECODE * writing()))
                .put("facts", facts())
                .put("download", download())
                .set("sooner", sooner == null ? null : sooner.toJson())
                .set("abler", abler == null ? null : abler.toJson());
    }
}
