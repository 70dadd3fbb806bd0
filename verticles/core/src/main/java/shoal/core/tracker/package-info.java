/** Trackers from both sides: what a tracker decides, when a client announces, and the formats of HTTP and UDP. See docs/operate/FILE-DISTRIBUTION.md. */
@NullMarked
package shoal.core.tracker;

import org.jspecify.annotations.NullMarked;
