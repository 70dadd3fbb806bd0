package shoal.codec.text.reply;

/** Follows the backticks of an answer in Markdown, between which a marker is quoted and not meant. */
final class CodeSpanTracker {
    private static final int FENCE = 3;

    /** The length of the run of backticks that has opened the code, or 0. */
    private int opened;

    private int run;

    void accept(char c) {
        if (c == '`') {
            run++;
            return;
        }
        opened = c == '\n' && afterRun() < FENCE ? 0 : afterRun();
        run = 0;
    }

    private int afterRun() {
        return opened == 0 ? run : run == opened || opened >= FENCE && run > opened ? 0 : opened;
    }

    boolean inCode() {
        return afterRun() > 0;
    }

    /** Whether the code is a part of a line, and so cannot have been left open long ago. */
    boolean inLine() {
        return inCode() && afterRun() < FENCE;
    }
}
