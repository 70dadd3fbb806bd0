package shoal.verticles.lan;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import shoal.codec.wire.LivenessFrame.WakeOffer;

/** Magic packets, which a sleeping machine's network card takes as the sign to wake it. */
public final class WakeOnLan {
    private static final int DISCARD_PORT = 9;
    private static final int MAC_BYTES = 6;

    private WakeOnLan() {}

    private record Card(InetAddress address, long mac, Subnet subnet) {}

    /** How this machine can be woken: by the card that leads to its gateway, or else by its first one. */
    public static Optional<WakeOffer> offer() throws IOException {
        List<Card> cards = cards();
        Optional<InetAddress> router = Gateway.defaultRouter();
        return cards.stream()
                .filter(card -> router.filter(card.subnet()::contains).isPresent())
                .findFirst()
                .or(() -> cards.stream().findFirst())
                .map(card -> new WakeOffer(
                        card.mac(), card.subnet().network(), card.subnet().prefixLength()));
    }

    /**
     * Sends the packet to the broadcast address of this machine's own subnet, if that is the sleeper's. So no peer can have one sent
     * anywhere else.
     *
     * @return whether it was sent
     */
    public static boolean wake(WakeOffer sleeper) throws IOException {
        var wanted = new Subnet(sleeper.network(), sleeper.prefixLength());
        for (Card card : cards()) {
            if (card.subnet().equals(wanted)) {
                byte[] packet = magicPacket(sleeper.mac());
                try (var socket = new DatagramSocket(0, card.address())) {
                    socket.setBroadcast(true);
                    socket.send(new DatagramPacket(
                            packet, packet.length, card.subnet().broadcast(), DISCARD_PORT));
                }
                return true;
            }
        }
        return false;
    }

    /** Six bytes of 0xff, then the address sixteen times. */
    private static byte[] magicPacket(long mac) {
        ByteBuffer packet =
                ByteBuffer.allocate(17 * MAC_BYTES).putShort((short) -1).putInt(-1);
        while (packet.hasRemaining()) {
            packet.putShort((short) (mac >>> 32)).putInt((int) mac);
        }
        return packet.array();
    }

    private static List<Card> cards() throws IOException {
        var cards = new ArrayList<Card>();
        for (NetworkInterface link : NetworkInterface.networkInterfaces().toList()) {
            byte[] mac = link.getHardwareAddress();
            if (!link.isUp() || mac == null || mac.length != MAC_BYTES) {
                continue;
            }
            for (InterfaceAddress each : link.getInterfaceAddresses()) {
                int length = each.getNetworkPrefixLength();
                if (each.getBroadcast() != null && length >= WakeOffer.MIN_PREFIX && length <= WakeOffer.MAX_PREFIX) {
                    cards.add(new Card(
                            each.getAddress(),
                            ByteBuffer.allocate(Long.BYTES).put(2, mac).getLong(),
                            Subnet.of(each.getAddress(), length)));
                }
            }
        }
        return cards;
    }
}
