package shoal.library;

import shoal.library.ShoalException.Reason;
import tools.jackson.core.JacksonException;

/** Makes an answer a value of a Java type. */
final class TypedAnswer {
    private static final int QUOTED_CHARACTERS = 200;

    private TypedAnswer() {}

    static Options constrained(Options options, Class<?> type) {
        return options.withSchema(new Options.Schema(TypeSchema.forGrammar(type), TypeSchema.forPrompt(type)));
    }

    static <T> T read(Answer answer, Class<T> type) {
        String text = answer.text();
        try {
            return Json.VALUES.readValue(text, type);
        } catch (JacksonException wrong) {
            String why = answer.finish() == Answer.Finish.LENGTH
                    ? "it was cut off after " + answer.usage().generatedTokens()
                            + " tokens; bound its lists and strings with @MaxLength, or raise Options.maxTokens"
                    : wrong.getOriginalMessage();
            throw new ShoalException(
                    Reason.INVALID_ANSWER,
                    "the answer makes no " + type.getSimpleName() + ": " + why + ". It begins: "
                            + text.substring(0, Math.min(text.length(), QUOTED_CHARACTERS)),
                    wrong);
        }
    }
}
