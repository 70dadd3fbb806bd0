package shoal.testkit.cluster;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import shoal.codec.base.ByteSize;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.core.placement.CutCosts;
import shoal.core.placement.MemoryAccount;

/**
 * How large a simulated model is, and how fast its machines are.
 *
 * @param positionBytes of KV cache, in each layer
 * @param width of the rows between stages
 * @param context that placements are made for
 * @param longestPrompt 0 for a toy
 * @param machines one for each of the scenario's hosts
 */
record SimDimensions(
        int layers,
        long layerBytes,
        long positionBytes,
        int width,
        int context,
        int longestPrompt,
        List<Hardware> machines) {
    static final int TOY_LAYERS = 6;
    static final int MODEL_CONTEXT = 32_768;

    private static final long TOY_LAYER_BYTES = 100;
    private static final int MOST_PROMPT = 30_000;

    /** A step with so many tokens more takes twice as long. */
    private static final double TOKENS_OF_DOUBLING = 12;

    /**
     * The rates are in bytes a second.
     *
     * @param weights that it passes for one token
     * @param tokensOfDoubling which make its speed in prompts differ from that in answers
     */
    record Hardware(long memoryBytes, double link, double disk, double weights, double tokensOfDoubling) {
        Hardware(long memoryBytes, double link, double disk, double weights) {
            this(memoryBytes, link, disk, weights, TOKENS_OF_DOUBLING);
        }
    }

    static SimDimensions toy(List<Scenario.Host> hosts) {
        return new SimDimensions(
                TOY_LAYERS,
                TOY_LAYER_BYTES,
                0,
                2,
                0,
                0,
                hosts.stream()
                        .map(host -> new Hardware(host.layers() * TOY_LAYER_BYTES, 0, 0, 0))
                        .toList());
    }

    /** A model of 1 to 150 GB on 2 to 12 machines, which hold it barely or three times over. */
    static SimDimensions real(RandomGenerator random) {
        double bytes = between(random, 1e9, 150e9);
        int layers = random.nextInt(16, 81);
        int width = (int) Math.clamp(Math.cbrt(bytes) * 2.5, 2048, 8192);
        long layerBytes = (long) (bytes / layers);
        long positionBytes = width * (random.nextInt(4) == 0 ? 4L : 1L);
        int context = random.nextInt(3) == 0 ? MODEL_CONTEXT : ContextLengths.USUAL;
        double[] shares = random.doubles(random.nextInt(2, 13), 1, 3).toArray();
        double all =
                between(random, 1, 3) * layers * (layerBytes + positionBytes * between(random, 512, MODEL_CONTEXT));
        double link = between(random, 20e6, 10e9) / Byte.SIZE;
        List<Hardware> machines = Arrays.stream(shares)
                .mapToObj(share -> new Hardware(
                        (long) (all * share / Arrays.stream(shares).sum()) + layerBytes + positionBytes * 512,
                        random.nextInt(4) == 0 ? between(random, 20e6, 10e9) / Byte.SIZE : link,
                        between(random, 30e6, 2e9),
                        between(random, 10e9, 400e9)))
                .toList();
        return new SimDimensions(
                layers, layerBytes, positionBytes, width, context, (int) between(random, 300, MOST_PROMPT), machines);
    }

    /** Each order of magnitude is as likely as another. */
    static double between(RandomGenerator random, double least, double most) {
        return least * Math.pow(most / least, random.nextDouble());
    }

    boolean isReal() {
        return longestPrompt > 0;
    }

    MemoryAccount.Stage stage(LayerRange range) {
        return new MemoryAccount.Stage(range.count() * layerBytes, range.count() * positionBytes, 0);
    }

    /** A toy's position counts one byte in each layer. */
    long kvBytes(LayerRange range, int positions) {
        return Math.max(1, positionBytes) * range.count() * positions;
    }

    double linkSeconds(long bytes, Hardware one, Hardware other) {
        return isReal() ? bytes / Math.min(one.link(), other.link()) : 0.02;
    }

    CutCosts costs(List<LayerRange> parts, int positions) {
        return isReal() ? CutCosts.even(parts, positionBytes, Math.max(context, positions)) : CutCosts.NONE;
    }

    /** Counted without the planner: since all layers are alike, each machine takes as many as it can. */
    boolean fitOn(Stream<Hardware> some, int positions) {
        return some.mapToLong(machine -> machine.memoryBytes() / (layerBytes + positionBytes * positions))
                        .sum()
                >= layers;
    }

    long stepNanos(Hardware machine, int layerCount, int tokens) {
        return isReal()
                ? (long) (1e9 * layerCount * layerBytes / machine.weights() * (1 + tokens / machine.tokensOfDoubling()))
                : layerCount * (8_000_000 + 50_000L * tokens);
    }

    /** The whole model over the slowest link, and from the slowest disk. */
    double loadSeconds() {
        return layers * layerBytes * (1 / slowest(Hardware::link) + 1 / slowest(Hardware::disk));
    }

    /** About as long as the longest answer takes alone. */
    int answerMillis() {
        double seconds = layers * layerBytes / slowest(Hardware::weights) * (50 + longestPrompt / TOKENS_OF_DOUBLING)
                + (double) Float.BYTES * width * longestPrompt / slowest(Hardware::link);
        return isReal() ? 500 + (int) (1000 * seconds) : 500;
    }

    private double slowest(ToDoubleFunction<Hardware> rate) {
        return machines.stream().mapToDouble(rate).min().orElseThrow();
    }

    @Override
    public String toString() {
        return ByteSize.text(layers * layerBytes) + " in " + layers + " layers, "
                + ByteSize.text(layers * positionBytes)
                + " a position, prompts of up to " + longestPrompt + " tokens, on "
                + machines.stream()
                        .map(each -> String.format(
                                Locale.ROOT,
                                "%s (%.0f Mbit/s, disk %.0f MB/s, %.0f GB/s)",
                                ByteSize.text(each.memoryBytes()),
                                each.link() * Byte.SIZE / 1e6,
                                each.disk() / 1e6,
                                each.weights() / 1e9))
                        .toList();
    }
}
