package shoal.engine.vision;

import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import shoal.codec.base.Hash256;

/**
 * How Idefics 3 reads a picture: stretched over square tiles, row by row, and then all of it shrunk to one more tile. The projector gets
 * them below each other, as one narrow picture. Sizes are rounded as in transformers' processor.
 *
 * @param side of a tile, in pixels
 * @param tokenSide of a tile, in tokens
 * @param most tiles along a picture's longer side
 */
public record Tiling(int side, int tokenSide, int most) {
    /** @param maxTokens 0 for no limit. A picture has at least one tile's tokens */
    Picture picture(Hash256 file, int width, int height, int maxTokens) {
        for (int along = most; along > 1; along--) {
            int across = Math.ceilDiv(shortSide(width, height, along * side), side);
            var tiles = width >= height ? new TokenGrid(along, across) : new TokenGrid(across, along);
            var grid = new TokenGrid(tokenSide, tokenSide * (tiles.tokens() + 1));
            if (maxTokens == 0 || grid.tokens() <= maxTokens) {
                return new Picture(file, grid, tiles);
            }
        }
        return new Picture(file, new TokenGrid(tokenSide, tokenSide));
    }

    private static int shortSide(int width, int height, int longSide) {
        double aspect = (double) width / height;
        int exact = (int) (width >= height ? longSide / aspect : longSide * aspect);
        return Math.max(1, exact + exact % 2);
    }

    Pixels cut(Pixels picture, TokenGrid tiles) {
        int columns = Math.max(1, tiles.columns());
        int rows = Math.max(1, tiles.rows());
        int longSide = Math.max(columns, rows) * side;
        int shortSide = shortSide(picture.width(), picture.height(), longSide);
        // Both steps are the processor's, and the model was trained on their blur.
        Pixels scaled = picture.width() >= picture.height()
                ? Resampling.LANCZOS.resize(picture, longSide, shortSide)
                : Resampling.LANCZOS.resize(picture, shortSide, longSide);
        Pixels stretched = Resampling.LANCZOS.resize(scaled, columns * side, rows * side);
        int line = side * Pixels.CHANNELS;
        var all = new byte[(tiles.tokens() + 1) * side * line];
        for (int tile = 0; tile < tiles.tokens(); tile++) {
            for (int y = 0; y < side; y++) {
                int from = ((tile / columns * side + y) * columns + tile % columns) * line;
                System.arraycopy(stretched.rgb(), from, all, (tile * side + y) * line, line);
            }
        }
        System.arraycopy(
                Resampling.LANCZOS.resize(stretched, side, side).rgb(),
                0,
                all,
                tiles.tokens() * side * line,
                side * line);
        return new Pixels(side, (tiles.tokens() + 1) * side, all);
    }

    /** Whether {@link #cut} could have made them. */
    boolean fits(Pixels pixels) {
        return pixels.width() == side && pixels.height() % side == 0 && pixels.height() / side <= most * most + 1;
    }

    /** Undoes the stacking. */
    List<Pixels> tiles(Pixels stacked) {
        int bytes = side * side * Pixels.CHANNELS;
        return IntStream.range(0, stacked.height() / side)
                .mapToObj(i -> new Pixels(side, side, Arrays.copyOfRange(stacked.rgb(), i * bytes, (i + 1) * bytes)))
                .toList();
    }
}
