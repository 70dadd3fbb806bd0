package shoal.codec.text.reply;

/** Translates the arguments of one call into JSON text while they are written. */
interface ToolArgumentReader {
    /** Stands for the last brace of arguments that could be read in two ways. It also keeps clients that complete JSON from guessing. */
    String AMBIGUOUS = " <the call's markup is damaged, so its arguments are uncertain; write the call again>";

    /** Consumes what it can and appends to the JSON. Returns true when the arguments are over, whether complete or not. */
    boolean read(LookaheadBuffer in, StringBuilder json);

    /** Appends what was held back, because the reply has ended inside the arguments. */
    default void breakOff(StringBuilder json) {}
}
