package shoal.codec.wire;

import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * Names one span of a distributed trace, as the {@code traceparent} header of W3C Trace Context does. Neither id is zero.
 *
 * @param traceHigh the first eight bytes of the trace id
 * @param sampled whether the trace is recorded
 */
public record TraceContext(long traceHigh, long traceLow, long span, boolean sampled) {
    public static final String HEADER = "traceparent";

    /** A later version may append fields (Trace Context, section 3.2.4), and version ff is forbidden. */
    private static final Pattern TRACEPARENT =
            Pattern.compile("(?!ff)([0-9a-f]{2})-([0-9a-f]{16})([0-9a-f]{16})-([0-9a-f]{16})-([0-9a-f]{2})(-.*)?");

    public TraceContext {
        if (traceHigh == 0 && traceLow == 0 || span == 0) {
            throw new IllegalArgumentException("a trace id or span id is zero");
        }
    }

    /** Returns null for a missing or invalid header. The standard wants a new trace then, and no error. */
    public static @Nullable TraceContext parse(@Nullable String traceparent) {
        Matcher fields = traceparent == null ? null : TRACEPARENT.matcher(traceparent.strip());
        if (fields == null || !fields.matches() || fields.group(1).equals("00") && fields.group(6) != null) {
            return null;
        }
        long high = HexFormat.fromHexDigitsToLong(fields.group(2));
        long low = HexFormat.fromHexDigitsToLong(fields.group(3));
        long span = HexFormat.fromHexDigitsToLong(fields.group(4));
        return high == 0 && low == 0 || span == 0
                ? null
                : new TraceContext(high, low, span, (HexFormat.fromHexDigits(fields.group(5)) & 1) == 1);
    }

    static TraceContext read(ByteCursor in) {
        return new TraceContext(
                in.readLong("trace id"),
                in.readLong("trace id"),
                in.readLong("span id"),
                (in.readUnsignedByte("trace flags") & 1) == 1);
    }

    void write(ByteWriter out) {
        out.putLong(traceHigh).putLong(traceLow).putLong(span).putByte(sampled ? 1 : 0);
    }

    public String traceId() {
        return HexFormat.of().toHexDigits(traceHigh) + HexFormat.of().toHexDigits(traceLow);
    }

    public String spanId() {
        return HexFormat.of().toHexDigits(span);
    }

    public String traceparent() {
        return "00-" + traceId() + "-" + spanId() + (sampled ? "-01" : "-00");
    }
}
