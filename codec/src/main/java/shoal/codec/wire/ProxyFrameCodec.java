package shoal.codec.wire;

import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/** Reads and writes the frames of requests that are proxied to another coordinator. */
final class ProxyFrameCodec implements PayloadCodec {
    static final ProxyFrameCodec INSTANCE = new ProxyFrameCodec();

    private ProxyFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case DOOR_TRACE -> new ProxyFrame.DoorTrace(TraceContext.read(c));
            case DOOR_ASK ->
                new ProxyFrame.DoorAsk(
                        c.readText("method", 16),
                        c.readText("path", ProxyFrame.DoorAsk.MAX_PATH_BYTES),
                        c.readText("last event", Frame.MAX_TEXT_BYTES),
                        c.readText("user", Frame.MAX_TEXT_BYTES),
                        c.readSlice("body", c.remaining()));
            case DOOR_HEAD ->
                new ProxyFrame.DoorHead(c.readUnsignedShort("status"), c.readText("content type", Frame.MAX_TEXT_BYTES));
            case DOOR_BYTES -> new ProxyFrame.DoorBytes(c.readSlice("bytes", c.remaining()));
            case DOOR_MESSAGE -> new ProxyFrame.DoorMessage(c.readSlice("message", c.remaining()));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case ProxyFrame.DoorTrace f -> f.parent().write(w);
            case ProxyFrame.DoorAsk f ->
                w.putText(f.method()).putText(f.path()).putText(f.lastEventId()).putText(f.user());
            case ProxyFrame.DoorHead f -> w.putShort(f.status()).putText(f.contentType());
            case ProxyFrame.DoorBytes _, ProxyFrame.DoorMessage _ -> {}
            default -> throw misplaced(frame.type());
        }
    }
}
