/** Layer placement, failover and scheduling. The package sees no tensor values and no text. */
@NullMarked
package shoal.codec.pipeline;

import org.jspecify.annotations.NullMarked;
