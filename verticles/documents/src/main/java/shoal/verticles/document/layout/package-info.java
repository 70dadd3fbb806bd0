/** Puts a page's glyphs into reading order, by their places. Lengths are in points, y grows downward, and an em is a font's size. Start at {@code Layout}. */
@NullMarked
package shoal.verticles.document.layout;

import org.jspecify.annotations.NullMarked;
