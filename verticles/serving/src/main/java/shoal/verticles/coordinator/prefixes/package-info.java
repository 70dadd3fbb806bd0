/** Prompts' beginnings on the disks of a pipeline's nodes. */
@NullMarked
package shoal.verticles.coordinator.prefixes;

import org.jspecify.annotations.NullMarked;
