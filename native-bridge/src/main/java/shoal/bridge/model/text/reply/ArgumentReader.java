package shoal.bridge.model.text.reply;

/** Translates the arguments of one call into JSON text while they are written. */
interface ArgumentReader {
    /** Consumes what it can and appends to the JSON. Returns true when the arguments are over, whether complete or not. */
    boolean read(Lookahead in, StringBuilder json);

    /** Appends what was held back, because the reply has ended inside the arguments. */
    default void breakOff(StringBuilder json) {}
}
