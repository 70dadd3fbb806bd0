package shoal.bench.precision;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import shoal.codec.text.Tokenizer;

/** A text with made-up facts spread over its first part, and the questions that ask for them. */
record HiddenFacts(List<Integer> tokens, List<Question> questions) {
    private static final int FACTS = 64;

    /** Small models mix up facts that differ in one word, so each has one of these forms, and a name of its own. */
    private static final List<String> FORMS = List.of(
            "The ship %s has cabin",
            "Doctor %s waits in room",
            "The village of %s lies on road",
            "Aunt %s rents locker",
            "The horse %s wears number",
            "Hotel %s is reached by bus",
            "The poem %s begins on page",
            "Captain %s boards flight");

    private static final List<String> FIRST_SYLLABLES =
            List.of("Zor", "Quil", "Brum", "Hax", "Yel", "Frob", "Wim", "Krag");
    private static final List<String> LAST_SYLLABLES =
            List.of("vant", "dusk", "pero", "gild", "moth", "nix", "tula", "berg");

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
        int spacing = (length - clear) / FACTS;
        int free = 1;
        for (int i = 0; i < FACTS; i++) {
            int round = i / FORMS.size();
            String name = FIRST_SYLLABLES.get(round) + LAST_SYLLABLES.get((i + round) % LAST_SYLLABLES.size());
            String opening = "\n" + FORMS.get(i % FORMS.size()).replace("%s", name);
            String sentence = opening + " " + random.nextInt(100, 1_000);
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
