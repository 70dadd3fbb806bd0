package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelPromise;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.core.relay.Route;

/** A relay that paths can use: one that this process is registered at, or the one that it runs itself. */
interface RelayHandle {
    Route.Relayed route();

    /** As the user named it. */
    Endpoint name();

    NodeId id();

    /** Fills in the ticket of a {@link NatDatagramCodec#SEND} and writes it, as {@link UdpPacketRouter.Carrier#carry} does. */
    void forward(ByteBuf datagram, ChannelPromise promise);
}
