package shoal.bench.precision;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import shoal.bridge.kernel.SequenceMemory;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** One model with one type of KV cache, on its way through a text. */
final class TextReading implements AutoCloseable {
    private final Stage stage;
    private final SequenceMemory sequence;

    TextReading(ModelFile file, StageSettings settings) {
        stage = Architectures.open(file, Architectures.config(file.header()).allLayers(), settings);
        sequence = stage.openSequence();
    }

    void read(List<Integer> tokens) {
        run(sequence, tokens, Batch.Wanted.NONE, new float[0]);
    }

    /** Reads on, and returns the logits behind each token. */
    List<float[]> predict(List<Integer> tokens) {
        return logits(sequence, tokens);
    }

    /** Whether greedy decoding gives an answer, and how probable the answer is. */
    record Recall(boolean isFound, double probability) {}

    Recall recall(HiddenFacts.Question question) {
        try (SequenceMemory fork = sequence.fork(sequence.length())) {
            List<float[]> logits = logits(fork, question.tokens());
            boolean isFound = true;
            double probability = 1;
            for (int i = question.answerAt(); i < logits.size(); i++) {
                float[] row = logits.get(i - 1);
                float right = row[question.tokens().get(i)];
                isFound &= right == highest(row);
                probability /= IntStream.range(0, row.length)
                        .mapToDouble(token -> Math.exp(row[token] - right))
                        .sum();
            }
            return new Recall(isFound, probability);
        }
    }

    /** The Kullback-Leibler divergence of the second logits' distribution from the first's, in nats. */
    static double divergence(float[] expected, float[] found) {
        double top = highest(expected);
        double foundTop = highest(found);
        double total = 0;
        double foundTotal = 0;
        double sum = 0;
        for (int i = 0; i < expected.length; i++) {
            double share = Math.exp(expected[i] - top);
            total += share;
            foundTotal += Math.exp(found[i] - foundTop);
            sum += share == 0 ? 0 : share * ((expected[i] - top) - (found[i] - foundTop));
        }
        return sum / total + Math.log(foundTotal / total);
    }

    private static float highest(float[] logits) {
        float highest = Float.NEGATIVE_INFINITY;
        for (float logit : logits) {
            highest = Math.max(highest, logit);
        }
        return highest;
    }

    private List<float[]> logits(SequenceMemory memory, List<Integer> tokens) {
        int width = stage.outputWidth();
        var all = new float[tokens.size() * width];
        run(memory, tokens, Batch.Wanted.ALL, all);
        return IntStream.range(0, tokens.size())
                .mapToObj(i -> Arrays.copyOfRange(all, i * width, (i + 1) * width))
                .toList();
    }

    private void run(SequenceMemory memory, List<Integer> tokens, Batch.Wanted wanted, float[] out) {
        stage.run(
                Batch.ofTokens(
                        memory,
                        memory.length(),
                        tokens.stream().mapToInt(Integer::intValue).toArray(),
                        wanted),
                MemorySegment.ofArray(out));
    }

    @Override
    public void close() {
        sequence.close();
        stage.close();
    }
}
