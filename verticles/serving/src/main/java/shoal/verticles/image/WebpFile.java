package shoal.verticles.image;

import java.awt.image.BufferedImage;
import java.awt.image.ColorModel;
import java.awt.image.DataBufferInt;
import java.awt.image.DirectColorModel;
import java.awt.image.Raster;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;

/** A WebP (RFC 9649). */
final class WebpFile extends Container {
    private static final int SIDE_MASK = 0x3FFF;

    /** Where these chunks begin; 0 for none. */
    private int frame;

    private int alpha;
    private int profile;
    private final int frameWidth;
    private final int frameHeight;

    WebpFile(byte[] file) {
        super(file, ByteOrder.LITTLE_ENDIAN);
        boolean hasExif = false;
        for (long next = 12; next + 8 < file.length; ) {
            int at = (int) next;
            long size = Integer.toUnsignedLong(bytes.getInt(at + 4));
            next += has(at, "ANMF") ? 24 : 8 + size + size % 2;
            if (has(at, "EXIF") && !hasExif) {
                hasExif = true;
                readExif(at + 8);
            } else if (frame == 0) {
                note(at);
            }
        }
        if (frame == 0) {
            throw new IndexOutOfBoundsException("there is no frame");
        }
        ByteBuffer head = body(frame);
        frameWidth = isLossless() ? (head.getInt(1) & SIDE_MASK) + 1 : head.getChar(6) & SIDE_MASK;
        frameHeight = isLossless() ? (head.getInt(1) >> 14 & SIDE_MASK) + 1 : head.getChar(8) & SIDE_MASK;
        // A frame states its own size, which is allocated whatever the canvas says.
        width = Math.max(width, left + frameWidth);
        height = Math.max(height, top + frameHeight);
    }

    private void note(int at) {
        if (has(at, "VP8X")) {
            width = 1 + triple(bytes, at + 12);
            height = 1 + triple(bytes, at + 15);
        } else if (has(at, "ANMF")) {
            left = 2 * triple(bytes, at + 8);
            top = 2 * triple(bytes, at + 11);
        } else if (has(at, "ICCP")) {
            profile = at;
        } else if (has(at, "ALPH")) {
            alpha = at;
        } else if (has(at, "VP8 ") || has(at, "VP8L")) {
            frame = at;
        }
    }

    static int triple(ByteBuffer littleEndian, int at) {
        return littleEndian.getChar(at) | (littleEndian.get(at + 2) & 0xFF) << 16;
    }

    private ByteBuffer body(int chunk) {
        return bytes.slice(chunk + 8, bytes.getInt(chunk + 4)).order(ByteOrder.LITTLE_ENDIAN);
    }

    private boolean isLossless() {
        return has(frame, "VP8L");
    }

    @Override
    byte[] profile() {
        return profile == 0
                ? super.profile()
                : Arrays.copyOfRange(
                        bytes.array(), profile + 8, profile + 8 + body(profile).limit());
    }

    @Override
    BufferedImage decode() {
        ByteBuffer body = body(frame);
        int[] argb = isLossless()
                ? LosslessFrame.decode(body.position(5).slice(), frameWidth, frameHeight)
                : Vp8Frame.decode(body, frameWidth, frameHeight);
        if (alpha > 0 && !isLossless()) {
            addAlpha(argb, body(alpha));
        }
        var model = (DirectColorModel) ColorModel.getRGBdefault();
        return new BufferedImage(
                model,
                Raster.createPackedRaster(
                        new DataBufferInt(argb, argb.length),
                        frameWidth,
                        frameHeight,
                        frameWidth,
                        model.getMasks(),
                        null),
                false,
                null);
    }

    /** Its differences from a prediction are stored plainly, or as the green of a lossless image. */
    private void addAlpha(int[] argb, ByteBuffer chunk) {
        int method = chunk.get();
        ByteBuffer data = chunk.slice();
        int[] green = (method & 3) == 0 ? null : LosslessFrame.decode(data, frameWidth, frameHeight);
        int filter = method >> 2 & 3;
        for (int at = 0; at < argb.length; at++) {
            int stored = green == null ? data.get(at) : green[at] >> 8;
            argb[at] = argb[at] & 0xFFFFFF
                    | stored + (filter == 0 || at == 0 ? 0 : predictedAlpha(argb, at, filter)) << 24;
        }
    }

    private int predictedAlpha(int[] argb, int at, int filter) {
        int before = argb[at - 1] >>> 24;
        if (at < frameWidth) {
            return before;
        }
        int above = argb[at - frameWidth] >>> 24;
        if (filter == 2 || at % frameWidth == 0) {
            return above;
        }
        return filter == 1 ? before : Math.clamp(before + above - (argb[at - frameWidth - 1] >>> 24), 0, 255);
    }
}
