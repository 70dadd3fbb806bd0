package shoal.codec.text.reply;

/** One step of a reply, in the order in which the model wrote it. No text of an event is empty. */
public sealed interface ReplyEvent {
    record Text(String text) implements ReplyEvent {}

    record Thought(String text) implements ReplyEvent {}

    /** A tool call begins. Only {@link Arguments} follow until its {@link CallEnd}, which always comes. */
    record CallStart(String name) implements ReplyEvent {}

    /** The next fragment of the call's arguments, as JSON text. */
    record Arguments(String json) implements ReplyEvent {}

    /** @param valid whether the fragments together are one JSON object */
    record CallEnd(boolean valid) implements ReplyEvent {}
}
