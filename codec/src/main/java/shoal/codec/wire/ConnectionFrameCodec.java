package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameFields.putEndpoint;
import static shoal.codec.wire.FrameFields.putEndpoints;
import static shoal.codec.wire.FrameFields.readEndpoint;
import static shoal.codec.wire.FrameFields.readEndpoints;

import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Varint;

/** Reads and writes the frames of the handshake, of relays and of hole punching. */
final class ConnectionFrameCodec implements PayloadCodec {
    static final ConnectionFrameCodec INSTANCE = new ConnectionFrameCodec();

    private ConnectionFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case HELLO ->
                new ConnectionFrame.Hello(
                        c.readText("software", Frame.MAX_TEXT_BYTES),
                        Role.ofNumber(c.readVarint("role", 0, 255)),
                        c.readText("cluster", Frame.MAX_TEXT_BYTES),
                        readEndpoints(c, Contact.MAX_ENDPOINTS),
                        c.readHash("secret proof"),
                        Introduction.read(c));
            case WELCOME ->
                new ConnectionFrame.Welcome(
                        c.readText("software", Frame.MAX_TEXT_BYTES),
                        Role.ofNumber(c.readVarint("role", 0, 255)),
                        c.readText("cluster", Frame.MAX_TEXT_BYTES),
                        readEndpoints(c, Contact.MAX_ENDPOINTS),
                        readEndpoint(c),
                        readEndpoints(c, ConnectionFrame.Welcome.MAX_BUS_MEMBERS),
                        c.readHash("secret proof"),
                        Introduction.read(c));
            case REFUSED ->
                new ConnectionFrame.Refused(
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)),
                        c.readText("message", Frame.MAX_TEXT_BYTES));
            case RELAY_REGISTER -> new ConnectionFrame.RelayRegister(c.readHash("salt"));
            case RELAY_REGISTERED -> new ConnectionFrame.RelayRegistered(c.readLong("ticket"), c.readHash("key"));
            case RELAY_CHECK -> new ConnectionFrame.RelayCheck(c.readLong("nonce"), readFlag(c, "knock"));
            case RELAY_CHECKING -> new ConnectionFrame.RelayChecking(c.readUnsignedShort("port"));
            case RELAY_CHECKED -> new ConnectionFrame.RelayChecked(readEndpoint(c));
            case PATH_OFFER ->
                new ConnectionFrame.PathOffer(
                        c.readHash("key"),
                        c.readHash("salt"),
                        readEndpoints(c, Contact.MAX_ENDPOINTS),
                        readEndpoints(c, Contact.MAX_ENDPOINTS));
            case PUNCH_AT -> new ConnectionFrame.PunchAt(c.readLong("time"));
            case DIAL_BACK -> new ConnectionFrame.DialBack(readEndpoint(c));
            case DIALED_BACK ->
                new ConnectionFrame.DialedBack(c.readText("failure", Frame.MAX_TEXT_BYTES), readEndpoint(c));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case ConnectionFrame.Hello f -> {
                w.putText(f.software()).putVarint(f.role().number()).putText(f.cluster());
                putEndpoints(w, f.endpoints());
                w.putHash(f.secretProof());
                f.introduction().write(w);
            }
            case ConnectionFrame.Welcome f -> {
                w.putText(f.software()).putVarint(f.role().number()).putText(f.cluster());
                putEndpoints(w, f.endpoints());
                putEndpoint(w, f.observed());
                putEndpoints(w, f.busMembers());
                w.putHash(f.secretProof());
                f.introduction().write(w);
            }
            case ConnectionFrame.Refused f -> w.putVarint(f.code().number()).putText(f.message());
            case ConnectionFrame.RelayRegister f -> w.putHash(f.salt());
            case ConnectionFrame.RelayRegistered f -> w.putLong(f.ticket()).putHash(f.key());
            case ConnectionFrame.RelayCheck f -> w.putLong(f.nonce()).putByte(f.knock() ? 1 : 0);
            case ConnectionFrame.RelayChecking f -> w.putShort(f.port());
            case ConnectionFrame.RelayChecked f -> putEndpoint(w, f.observed());
            case ConnectionFrame.PathOffer f -> {
                putEndpoints(w.putHash(f.key()).putHash(f.salt()), f.own());
                putEndpoints(w, f.outer());
            }
            case ConnectionFrame.PunchAt f -> w.putLong(f.nanos());
            case ConnectionFrame.DialBack f -> putEndpoint(w, f.address());
            case ConnectionFrame.DialedBack f -> putEndpoint(w.putText(f.failure()), f.bus());
            default -> throw misplaced(frame.type());
        }
    }
}
