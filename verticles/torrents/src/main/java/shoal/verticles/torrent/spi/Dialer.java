package shoal.verticles.torrent.spi;

import io.vertx.core.Future;
import shoal.codec.base.Endpoint;

/** A transport that reaches a peer by its address. */
public interface Dialer {
    /** Fails with the reason in words, within ten seconds. */
    Future<ByteStream> dial(Endpoint peer);
}
