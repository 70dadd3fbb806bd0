/** Turns pixels into the vectors that a text model reads, with a projector file (mmproj). Start at {@code Projector}. See docs/embed/PICTURES.md. */
@NullMarked
package shoal.engine.vision;

import org.jspecify.annotations.NullMarked;
