package shoal.engine.vision;

/** The tokens of a picture, which are read row by row. */
public record TokenGrid(int columns, int rows) {
    public int tokens() {
        return columns * rows;
    }
}
