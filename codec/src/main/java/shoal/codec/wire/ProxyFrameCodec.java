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
            case DOOR_TRACE -> new Frame.DoorTrace(TraceContext.read(c));
            case DOOR_ASK ->
                new Frame.DoorAsk(
                        c.readText("method", 16),
                        c.readText("path", Frame.DoorAsk.MAX_PATH_BYTES),
                        c.readText("last event", Frame.MAX_TEXT_BYTES),
                        c.readText("user", Frame.MAX_TEXT_BYTES),
                        c.readSlice("body", c.remaining()));
            case DOOR_HEAD ->
                new Frame.DoorHead(c.readUnsignedShort("status"), c.readText("content type", Frame.MAX_TEXT_BYTES));
            case DOOR_BYTES -> new Frame.DoorBytes(c.readSlice("bytes", c.remaining()));
            case DOOR_MESSAGE -> new Frame.DoorMessage(c.readSlice("message", c.remaining()));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case Frame.DoorTrace f -> f.parent().write(w);
            case Frame.DoorAsk f ->
                w.putText(f.method()).putText(f.path()).putText(f.lastEventId()).putText(f.user());
            case Frame.DoorHead f -> w.putShort(f.status()).putText(f.contentType());
            case Frame.DoorBytes _, Frame.DoorMessage _ -> {}
            default -> throw misplaced(frame.type());
        }
    }
}
