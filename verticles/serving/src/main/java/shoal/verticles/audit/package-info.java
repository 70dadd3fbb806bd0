/** Takes the streams of audits, and recomputes other nodes' layers. */
@NullMarked
package shoal.verticles.audit;

import org.jspecify.annotations.NullMarked;
