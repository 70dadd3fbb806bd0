/** Turns pixels into the vectors that a text model reads, with a projector file (mmproj). */
@NullMarked
package shoal.bridge.vision;

import org.jspecify.annotations.NullMarked;
