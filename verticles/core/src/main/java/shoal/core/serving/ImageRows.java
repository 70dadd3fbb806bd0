package shoal.core.serving;

/** The vectors of a prompt's images, as the first stage takes them. Reading them has no side effect. */
public interface ImageRows {
    /** Takes consecutive rows. They may be narrower than the stage's, whose other values are zero. */
    interface Sink {
        void accept(int firstPosition, int width, float[] rows);
    }

    /** Emits the rows of the positions from..to-1 that are not all zero. */
    void rows(int from, int to, Sink sink);

    /** False if a GPU may have encoded them. They outlast that GPU's stage. */
    default boolean isExact() {
        return true;
    }
}
