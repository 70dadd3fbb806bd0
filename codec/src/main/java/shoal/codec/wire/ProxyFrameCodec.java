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
            case PROXY_TRACE -> new ProxyFrame.ProxiedTrace(TraceContext.read(c));
            case PROXY_ASK ->
                new ProxyFrame.ProxiedAsk(
                        c.readText("method", 16),
                        c.readText("path", ProxyFrame.ProxiedAsk.MAX_PATH_BYTES),
                        c.readText("last event", Frame.MAX_TEXT_BYTES),
                        c.readText("user", Frame.MAX_TEXT_BYTES),
                        c.readSlice("body", c.remaining()));
            case PROXY_HEAD ->
                new ProxyFrame.ProxiedHead(
                        c.readUnsignedShort("status"), c.readText("content type", Frame.MAX_TEXT_BYTES));
            case PROXY_BYTES -> new ProxyFrame.ProxiedBytes(c.readSlice("bytes", c.remaining()));
            case PROXY_MESSAGE -> new ProxyFrame.ProxiedMessage(c.readSlice("message", c.remaining()));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case ProxyFrame.ProxiedTrace f -> f.parent().write(w);
            case ProxyFrame.ProxiedAsk f ->
                w.putText(f.method()).putText(f.path()).putText(f.lastEventId()).putText(f.user());
            case ProxyFrame.ProxiedHead f -> w.putShort(f.status()).putText(f.contentType());
            case ProxyFrame.ProxiedBytes _, ProxyFrame.ProxiedMessage _ -> {}
            default -> throw misplaced(frame.type());
        }
    }
}
