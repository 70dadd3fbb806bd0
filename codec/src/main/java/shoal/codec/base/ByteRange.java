package shoal.codec.base;

/** Neighbouring bytes of a file. */
public record ByteRange(long offset, long size) {
    public ByteRange {
        Bounds.requireRange("offset", offset, 0, Long.MAX_VALUE);
        Bounds.requireRange("size", size, 0, Long.MAX_VALUE - offset);
    }

    /** Returns the offset after the last byte. */
    public long end() {
        return offset + size;
    }
}
