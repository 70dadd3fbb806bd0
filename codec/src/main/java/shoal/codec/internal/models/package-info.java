/** Which machines keep a copy of each model's files, and when a copy may go. */
@NullMarked
package shoal.codec.internal.models;

import org.jspecify.annotations.NullMarked;
