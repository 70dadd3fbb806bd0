package shoal.codec.text.reply;

/**
 * How far a reply may stray from its form. A grammar holds only calls in the form's own spelling to their schemas and their
 * number, so it tells the parser in a comment what it has promised. That way a standby coordinator learns of it too.
 */
enum ParserTolerance {
    ANY(""),
    /** Calls after the first are dropped. */
    ONE_CALL("# at most one call\n"),
    /** Only the form's own spelling is a call. */
    NONE("# exact calls only\n");

    final String comment;

    ParserTolerance(String comment) {
        this.comment = comment;
    }

    static ParserTolerance of(String grammar) {
        return grammar.endsWith(NONE.comment) ? NONE : grammar.endsWith(ONE_CALL.comment) ? ONE_CALL : ANY;
    }
}
