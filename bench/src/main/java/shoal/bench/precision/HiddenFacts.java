package shoal.bench.precision;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import shoal.bridge.model.text.Tokenizer;

/** A text with made-up facts spread over its first part, and the questions that ask for them. */
record HiddenFacts(List<Integer> tokens, List<Question> questions) {
    private static final List<String> DOORS = List.of(
            "garden", "cellar", "kitchen", "library", "garage", "attic", "office", "stable", "chapel", "museum",
            "harbour", "bakery", "school", "tower", "theatre", "factory");

    /** A fact's sentence once more. The model is to continue it from the token at answerAt on. */
    record Question(List<Integer> tokens, int answerAt) {}

    /** @param clear so many of the last tokens have no fact among them */
    static HiddenFacts in(String text, Tokenizer tokenizer, int length, int clear) {
        var tokens = new ArrayList<>(encode(tokenizer, text, true));
        if (tokens.size() < length) {
            throw new IllegalArgumentException("the text has " + tokens.size()
                    + " tokens. Take a longer --text, or lower --context from " + length + ".");
        }
        var random = new Random(1);
        var questions = new ArrayList<Question>();
        int spacing = (length - clear) / DOORS.size();
        int free = 1;
        for (int i = 0; i < DOORS.size(); i++) {
            String opening = "\nThe secret code of the " + DOORS.get(i) + " door is";
            String sentence = opening + " " + random.nextInt(10_000, 100_000);
            List<Integer> fact = encode(tokenizer, sentence + ".\n", false);
            int at = Math.max(free, i * spacing + spacing / 2);
            if (at + fact.size() <= length - clear) {
                tokens.addAll(at, fact);
                free = at + fact.size();
                questions.add(new Question(
                        encode(tokenizer, sentence, false),
                        encode(tokenizer, opening, false).size()));
            }
        }
        return new HiddenFacts(tokens.subList(0, length), questions);
    }

    /** The context that the text and any one question need. */
    int positions() {
        return tokens.size()
                + questions.stream()
                        .mapToInt(question -> question.tokens().size())
                        .max()
                        .orElse(0);
    }

    private static List<Integer> encode(Tokenizer tokenizer, String text, boolean begins) {
        return Arrays.stream(tokenizer.encode(text, begins, false)).boxed().toList();
    }
}
