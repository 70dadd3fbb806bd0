package shoal.verticles.progress;

/**
 * How far a download, a hash, a conversion or a pull has come. A terminal and a client of Ollama's API are shown the same value.
 *
 * @param what the file's name, or the step's
 * @param total in bytes; -1 while that is unknown, and 0 for a step without bytes
 */
public record Progress(String what, long done, long total, boolean isNote) {
    public Progress(String what, long done, long total) {
        this(what, done, total, false);
    }

    public static Progress step(String what) {
        return new Progress(what, 0, 0);
    }

    /** Something that the user is to read also where no progress is shown. */
    public static Progress note(String line) {
        return new Progress(line, 0, 0, true);
    }

    public Progress named(String other) {
        return new Progress(other, done, total, isNote);
    }

    public boolean isDone() {
        return total >= 0 && done >= total;
    }
}
