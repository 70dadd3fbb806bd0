/** The unreleased types of {@link shoal.bridge.model.text}. */
@NullMarked
package shoal.bridge.internal.model.text;

import org.jspecify.annotations.NullMarked;
