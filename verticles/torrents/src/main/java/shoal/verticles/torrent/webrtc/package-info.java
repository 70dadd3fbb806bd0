/**
 * Browser tabs as peers: WebSocket trackers, data channels, and Shoal's own channels for pieces and generation. All but the Native classes run on the
 * torrent verticle's context. Start at {@code WebRtcDiscovery} and {@code TabLink}. See docs/embed/BROWSER.md.
 */
@NullMarked
package shoal.verticles.torrent.webrtc;

import org.jspecify.annotations.NullMarked;
