package shoal.engine.vision;

import shoal.codec.base.Hash256;

/**
 * A picture as a prompt knows it. Equal ones have equal vectors.
 *
 * @param file the hash of the file that it came in
 * @param tiles the columns and rows of its {@link Tiling}; none if it is read whole
 */
public record Picture(Hash256 file, TokenGrid grid, TokenGrid tiles) {
    static final TokenGrid WHOLE = new TokenGrid(0, 0);

    /** One that is read whole. */
    public Picture(Hash256 file, TokenGrid grid) {
        this(file, grid, WHOLE);
    }
}
