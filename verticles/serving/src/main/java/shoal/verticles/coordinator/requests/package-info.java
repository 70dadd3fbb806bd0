/** The adapters of the engine: texts and frames in, tokens and text out. */
@NullMarked
package shoal.verticles.coordinator.requests;

import org.jspecify.annotations.NullMarked;
