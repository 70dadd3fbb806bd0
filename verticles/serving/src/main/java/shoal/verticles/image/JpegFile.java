package shoal.verticles.image;

import java.awt.image.BufferedImage;
import java.awt.image.Raster;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.IntStream;
import javax.imageio.plugins.jpeg.JPEGHuffmanTable;
import shoal.codec.base.MalformedException;

/**
 * A JPEG. The JDK's decoder gets only the segments that make the samples, and what these mean is decided here as libjpeg decides it
 * for browsers: the JDK guesses otherwise, and refuses a file for odd metadata.
 */
final class JpegFile extends Container {
    /** Each scan of a progressive JPEG is a pass over all pixels. Encoders write about ten. */
    private static final int MAX_SCANS = 64;

    private static final int HUFFMAN_TABLES = 0xFFC4;
    private static final int END = 0xFFD9;
    private static final int SCAN = 0xFFDA;
    private static final int FULL = 255;

    /** The bytes of the tables, the frame and the scans. */
    private final BitSet needed = new BitSet();

    /** Where the segments with the parts of the profile begin, by their numbers. */
    private final TreeMap<Integer, Integer> profileParts = new TreeMap<>();

    private int frame;
    private boolean hasExif;
    private boolean hasJfif;
    private int adobeTransform = -1;
    private final boolean hasEnd;

    JpegFile(byte[] file) {
        super(file, ByteOrder.BIG_ENDIAN);
        int scans = 0;
        int at = 2;
        for (boolean inScan = false; at < file.length && marker(at) != END; ) {
            int marker = marker(at);
            if (marker < 0xFFC0 || marker == 0xFFFF || (marker >= 0xFFD0 && marker <= 0xFFD8)) {
                needed.set(at++, inScan); // Coded data, padding and restart markers have no length.
                continue;
            }
            inScan = marker == SCAN;
            if (inScan && ++scans > MAX_SCANS) {
                throw new MalformedException("it is a JPEG of more than " + MAX_SCANS + " scans; save it again");
            }
            int end = at + 2 + bytes.getChar(at + 2);
            needed.set(at, end, marker < 0xFFE0);
            note(marker, at);
            at = end;
        }
        hasEnd = at < file.length;
        if (frame == 0 || scans == 0 || at > file.length) {
            throw new IndexOutOfBoundsException("it ends before its scan does");
        }
        while (!hasEnd && file[at - 1] == 0 && file[at - 2] != (byte) 0xFF) {
            needed.clear(--at); // Cameras fill their buffers with zeros.
        }
        height = bytes.getChar(frame + 5);
        width = bytes.getChar(frame + 7);
    }

    private int marker(int at) {
        return at + 1 < bytes.limit() ? bytes.getChar(at) : 0;
    }

    private void note(int marker, int at) {
        if (marker < 0xFFD0 && marker != HUFFMAN_TABLES && marker != 0xFFCC && frame == 0) {
            frame = at;
        } else if (marker == 0xFFE0 && has(at + 4, "JFIF")) {
            hasJfif = true;
        } else if (marker == 0xFFE1 && !hasExif && has(at + 4, "Exif")) {
            hasExif = true;
            readExif(at + 4);
        } else if (marker == 0xFFE2 && has(at + 4, "ICC_PROFILE") && bytes.getChar(at + 2) > 16) {
            profileParts.put(unsigned(at + 16), at);
        } else if (marker == 0xFFEE && has(at + 4, "Adobe")) {
            adobeTransform = unsigned(at + 15);
        }
    }

    @Override
    byte[] profile() {
        var profile = new ByteArrayOutputStream();
        if (unsigned(frame + 9) == 3) {
            profileParts.values().forEach(at -> profile.write(bytes.array(), at + 18, bytes.getChar(at + 2) - 16));
        }
        return profile.toByteArray();
    }

    @Override
    BufferedImage decode() throws IOException {
        List<String> warnings = new ArrayList<>();
        Raster samples = read("JPEG", plain(), reader -> {
            reader.addIIOReadWarningListener((_, warning) -> warnings.add(warning));
            return reader.readRaster(0, null);
        });
        if (!hasEnd && !warnings.isEmpty()) {
            throw new IOException(warnings.getFirst()); // More is missing than the last marker.
        }
        return rgb(samples);
    }

    /** Motion JPEG leaves the Huffman tables of Annex K out. A file's own come later, and replace them. */
    private byte[] plain() {
        var out = new ByteArrayOutputStream(bytes.limit());
        out.write(bytes.array(), 0, 2);
        writeTable(out, 0x00, JPEGHuffmanTable.StdDCLuminance);
        writeTable(out, 0x01, JPEGHuffmanTable.StdDCChrominance);
        writeTable(out, 0x10, JPEGHuffmanTable.StdACLuminance);
        writeTable(out, 0x11, JPEGHuffmanTable.StdACChrominance);
        for (int from = needed.nextSetBit(0); from >= 0; ) {
            int to = needed.nextClearBit(from);
            out.write(bytes.array(), from, to - from);
            from = needed.nextSetBit(to);
        }
        writeShort(out, END);
        return out.toByteArray();
    }

    private static void writeTable(ByteArrayOutputStream out, int id, JPEGHuffmanTable table) {
        writeShort(out, HUFFMAN_TABLES);
        writeShort(out, 19 + table.getValues().length);
        out.write(id);
        for (short[] part : List.of(Arrays.copyOf(table.getLengths(), 16), table.getValues())) {
            for (short value : part) {
                out.write(value);
            }
        }
    }

    private static void writeShort(ByteArrayOutputStream out, int value) {
        out.write(value >> 8);
        out.write(value);
    }

    private boolean isYcc(int bands) {
        if (bands != 3) {
            return bands == 4 && adobeTransform > 0;
        }
        boolean namesRgb = has(frame + 10, "R") && has(frame + 13, "G") && has(frame + 16, "B");
        return hasJfif || (adobeTransform < 0 ? !namesRgb : adobeTransform > 0);
    }

    /** The JDK repeats their rows, and browsers interpolate them. A camera's image has such bands once it was turned without loss. */
    private int[] bandsWithHalfTheRows(int bands) {
        int[] factors = IntStream.range(0, bands)
                .map(band -> unsigned(frame + 11 + 3 * band))
                .toArray();
        int across = Arrays.stream(factors).map(each -> each >> 4).max().orElseThrow();
        int down = Arrays.stream(factors).map(each -> each & 15).max().orElseThrow();
        return IntStream.range(0, bands)
                .filter(band -> factors[band] >> 4 == across && 2 * (factors[band] & 15) == down)
                .toArray();
    }

    /** Four samples are inks, which Adobe stores inverted; YCCK inverts the first three once more. */
    private BufferedImage rgb(Raster samples) {
        int bands = samples.getNumBands();
        boolean isYcc = isYcc(bands);
        var image = new BufferedImage(
                width, height, bands == 1 ? BufferedImage.TYPE_BYTE_GRAY : BufferedImage.TYPE_3BYTE_BGR);
        var row = new int[width * bands];
        var neighbour = new int[width];
        int[] halved = bandsWithHalfTheRows(bands);
        for (int y = 0; y < height; y++) {
            samples.getPixels(0, y, width, 1, row);
            for (int band : halved) {
                samples.getSamples(0, Math.clamp(y + y % 2 * 2 - 1, 0, height - 1), width, 1, band, neighbour);
                for (int x = 0; x < width; x++) {
                    row[x * bands + band] = 3 * row[x * bands + band] + neighbour[x] + 1 + y % 2 >> 2;
                }
            }
            for (int at = 0; isYcc && at < row.length; at += bands) {
                int luma = (row[at] << 16) + (1 << 15);
                int blue = row[at + 1] - 128;
                int red = row[at + 2] - 128;
                row[at] = Math.clamp(luma + 91881 * red >> 16, 0, FULL);
                row[at + 1] = Math.clamp(luma - 22554 * blue - 46802 * red >> 16, 0, FULL);
                row[at + 2] = Math.clamp(luma + 116130 * blue >> 16, 0, FULL);
            }
            for (int at = 0; bands == 4 && at < 3 * width; at++) {
                int ink = row[at / 3 * 4 + at % 3];
                row[at] = ((isYcc ? FULL - ink : ink) * row[at / 3 * 4 + 3] + FULL / 2) / FULL;
            }
            image.getRaster().setPixels(0, y, width, 1, row);
        }
        return image;
    }
}
