package shoal.verticles.document.layout;

import java.awt.geom.Rectangle2D;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What a page shows.
 *
 * @param glyphs in the order in which they are drawn
 * @param rules lines, and the edges of boxes
 */
public record Sheet(List<Glyph> glyphs, List<Rectangle2D> rules, List<Entry> entries) {
    /**
     * @param x where its baseline begins
     * @param degrees the direction of its baseline
     */
    public record Glyph(
            String text,
            double x,
            double y,
            double width,
            double size,
            double degrees,
            boolean monospaced,
            @Nullable Tag tag) {
        boolean isBlank() {
            return text.isBlank();
        }
    }

    /** The cell that a tagged file puts a glyph into. Rows and cells are numbered through the whole file. */
    public record Tag(int row, int cell) {}

    /**
     * Text that has a box but no baseline, as that of a form's field.
     *
     * @param label stands before the text unless the page has words beside the box; may be empty
     */
    public record Entry(Rectangle2D box, String text, String label) {}
}
