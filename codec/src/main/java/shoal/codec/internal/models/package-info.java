/** Which machines keep a copy of each model's files, and when a copy may go. Start at {@code CopyPlan} and {@code MirrorController}. See docs/adr/0078. */
@NullMarked
package shoal.codec.internal.models;

import org.jspecify.annotations.NullMarked;
