package shoal.codec.text.reply;

/** Reads calls of one form from a reply's {@link LookaheadBuffer}, one at a time, and reports them as events. */
interface CallReader {
    enum Result {
        /** More text is needed. */
        PENDING,
        VALID,
        /** A call whose arguments are no JSON object. */
        BROKEN,
        /** It was no call, and has been reported as text. */
        TEXT
    }

    /** Takes the opening of a call if one comes next. {@link #read} then continues. */
    boolean begins();

    /** The same directly after a call of this reader, where a list of calls goes on without its opening. */
    default boolean continues() {
        return false;
    }

    /** Consumes what it can of the call. Once the reply has ended and is used up, the result is never pending. */
    Result read();
}
