/** The tracker: HTTP announces, WebTorrent's WebSocket protocol and plain signalling, all on one port. */
@NullMarked
package shoal.verticles.tracker;

import org.jspecify.annotations.NullMarked;
