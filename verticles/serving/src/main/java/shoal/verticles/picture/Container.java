package shoal.verticles.picture;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import shoal.codec.base.MalformedException;

/** The segments of a picture file, read without decoding: its format and orientation, and what would make decoding unbounded. */
final class Container {
    /** Each scan of a progressive JPEG is a pass over all pixels. Encoders write about ten. */
    private static final int MAX_SCANS = 64;

    private static final int ORIENTATION_TAG = 0x0112;

    enum Format {
        PNG,
        JPEG,
        GIF,
        WEBP,
        BMP
    }

    final Format format;
    private final ByteBuffer bytes;
    private int orientation = 1;

    /** @throws IndexOutOfBoundsException if the file is cut off */
    Container(byte[] file) {
        bytes = ByteBuffer.wrap(file);
        format = format();
        switch (format) {
            case PNG -> readPng();
            case JPEG -> readJpeg();
            case WEBP -> readWebp();
            case GIF, BMP -> {}
        }
    }

    /** As EXIF numbers it, 1 to 8. */
    int orientation() {
        return orientation;
    }

    private Format format() {
        if (has(0, "\u0089PNG")) {
            return Format.PNG;
        }
        if (has(0, "\u00ff\u00d8")) {
            return Format.JPEG;
        }
        if (has(0, "GIF8")) {
            return Format.GIF;
        }
        if (has(0, "RIFF") && has(8, "WEBP")) {
            return Format.WEBP;
        }
        if (has(0, "BM")) {
            return Format.BMP;
        }
        String found = has(4, "ftyp")
                ? "HEIC, AVIF or a video"
                : has(0, "%PDF") ? "a PDF" : has(0, "<") ? "SVG or a web page" : "no picture that Shoal reads";
        throw new MalformedException("it is " + found + "; save it as PNG, JPEG, WebP or GIF");
    }

    private void readPng() {
        for (long at = 8; at + 8 < bytes.limit(); at += 12 + Integer.toUnsignedLong(bytes.getInt((int) at))) {
            if (has((int) at + 4, "eXIf")) {
                readExif((int) at + 8);
                return;
            }
        }
    }

    private void readJpeg() {
        int scans = 0;
        int exif = 0;
        for (int at = 2; bytes.getChar(at) != 0xFFD9; ) {
            int marker = bytes.getChar(at);
            if (marker < 0xFFC0 || marker == 0xFFFF || (marker >= 0xFFD0 && marker <= 0xFFD8)) {
                at++; // Coded data, padding and restart markers have no length.
                continue;
            }
            if (marker == 0xFFE1 && exif == 0 && has(at + 4, "Exif")) {
                exif = at + 4;
                readExif(exif);
            }
            if (marker == 0xFFDA && ++scans > MAX_SCANS) {
                throw new MalformedException("it is a JPEG of more than " + MAX_SCANS + " scans; save it again");
            }
            at += 2 + bytes.getChar(at + 2);
        }
    }

    /** A frame states its own size, which the decoder allocates whatever the canvas says (RFC 9649). */
    private void readWebp() {
        bytes.order(ByteOrder.LITTLE_ENDIAN);
        int exif = 0;
        for (long next = 12; next + 8 < bytes.limit(); ) {
            int at = (int) next;
            long size = Integer.toUnsignedLong(bytes.getInt(at + 4));
            next += has(at, "ANMF") ? 24 : 8 + size + size % 2;
            if (has(at, "VP8")) {
                Objects.checkFromIndexSize(at + 8L, size, bytes.limit());
            }
            if (has(at, "VP8 ")) {
                PictureFile.requireSize(bytes.getChar(at + 14) & 0x3FFF, bytes.getChar(at + 16) & 0x3FFF);
            } else if (has(at, "VP8L")) {
                PictureFile.requireSize((bytes.getInt(at + 9) & 0x3FFF) + 1, (bytes.getInt(at + 9) >> 14 & 0x3FFF) + 1);
            } else if (has(at, "EXIF") && exif == 0) {
                exif = at + 8;
                readExif(exif);
            }
        }
    }

    private void readExif(int start) {
        int at = has(start, "Exif") ? start + 6 : start;
        try {
            ByteBuffer tiff = bytes.slice(at, bytes.limit() - at)
                    .order(has(at, "II") ? ByteOrder.LITTLE_ENDIAN : ByteOrder.BIG_ENDIAN);
            int directory = tiff.getInt(4);
            for (int i = 0; i < tiff.getChar(directory); i++) {
                int entry = directory + 2 + 12 * i;
                int value = tiff.getChar(entry + 8);
                if (tiff.getChar(entry) == ORIENTATION_TAG && value >= 1 && value <= 8) {
                    orientation = value;
                }
            }
        } catch (IndexOutOfBoundsException damaged) {
            // Viewers show a picture with damaged metadata as it is stored.
        }
    }

    private boolean has(int at, String text) {
        return at + text.length() <= bytes.limit()
                && text.equals(new String(bytes.array(), at, text.length(), StandardCharsets.ISO_8859_1));
    }
}
