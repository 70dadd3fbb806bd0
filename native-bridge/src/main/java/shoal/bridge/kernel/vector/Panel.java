package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.FLOAT;
import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;
import static shoal.bridge.kernel.vector.Lanes.ORDER;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import jdk.incubator.vector.FloatVector;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostWeights;

/**
 * A panel of unpacked columns from {@link #ROWS} rows, with the loops that multiply it. It belongs to one thread, lies
 * off-heap with aligned vectors, and is read by address, as {@link WideRows} explains.
 */
abstract class Panel {
    static final int BLOCK = HostBuffer.BLOCK;

    static final int TOKENS = Tiles.TOKENS;

    static final int VECTOR_BYTES = WIDTH * Float.BYTES;

    /** Two vectors of rows. */
    static final int ROWS = 2 * WIDTH;

    /** A number of 32 bits for each row: a column of F32, a pair of columns of 16 bits, or a token's sums. */
    static final int ROW_BYTES = 2 * VECTOR_BYTES;

    /** Sums of one lane of {@link ReductionOrder}, token after token. */
    static final int TILE_BYTES = TOKENS * ROW_BYTES;

    static final int LANES = ReductionOrder.LANES;

    /** Whether sums of a whole tile fit in registers, or only those of half a tile. x86 has 32 of 512 bits and else 16; ARM has 32. */
    static final boolean MANY_REGISTERS = WIDTH != 8;

    /** From half a tile's tokens to the others. */
    static final int HALF_TILE = TOKENS / 2;

    /**
     * Columns of rows that are unpacked before they are transposed: a multiple of every type's block, and small enough
     * for L1.
     */
    private static final int UNPACKED = 512;

    final Unpacker unpacker;
    final Tiles tiles;
    final UnpackedRows rows = new UnpackedRows(ROWS, UNPACKED);

    /** Columns that fit. */
    final int width;

    private final MemorySegment room;

    /** {@link #ROW_BYTES} per column, or pair of columns. */
    final long levels;

    /** Per block of 32 columns {@link #ROW_BYTES} of scales, and as many of constants. */
    final long scales;

    /** {@link #ROW_BYTES} per half of a block, as factors. */
    final long halfScales;

    private final long factors;

    /** Sums of a block that are not yet multiplied by their scales: two tiles. */
    final long sums;

    /** What a lane holds before its first block. */
    final long zeros;

    /** A buffer for results that are discarded. */
    final long unread;

    /** @param columnBytes of a column of levels */
    Panel(Unpacker unpacker, Tiles tiles, int width, int columnBytes) {
        this.unpacker = unpacker;
        this.tiles = tiles;
        this.width = width;
        long levelBytes = (long) width * columnBytes;
        long partBytes = (long) width / BLOCK * ROW_BYTES;
        room = Arena.ofAuto().allocate(levelBytes + 6 * partBytes + 4 * TILE_BYTES, VECTOR_BYTES);
        levels = room.address();
        scales = levels + levelBytes;
        halfScales = scales + 2 * partBytes;
        factors = halfScales + 2 * partBytes;
        sums = factors + 2 * partBytes;
        zeros = sums + 2 * TILE_BYTES;
        unread = zeros + TILE_BYTES;
    }

    /**
     * Transposes one square of unpacked levels, starting at this row and column.
     *
     * @param to the column in the panel
     */
    abstract void turn(int row, int column, int to);

    /** Returns how many columns are transposed at once. */
    abstract int turned();

    /**
     * lanes += the products of a block of 32 columns, part of this panel, * (scale of the row * scale of the token), for a tile's tokens,
     * and what constants add.
     *
     * @param others address of the tile's record of that block
     * @param from address of what the lane held before
     * @param lane address of the lane that the block belongs to
     */
    abstract void multiply(int part, long others, long from, long lane);

    /** Adds the pending sums after a tile's last block. */
    void end() {}

    /** Unpacks rows into the panel. Rows beyond count keep stale data, and their sums are never read. */
    final void unpack(HostWeights w, int firstRow, int count, int column, int columns) {
        for (int done = 0; done < columns; done += UNPACKED) {
            int some = Math.min(UNPACKED, columns - done);
            unpack(w, firstRow, count, column + done, some, done);
        }
    }

    private void unpack(HostWeights w, int firstRow, int count, int column, int columns, int to) {
        long start = w.type().sizeBytes(column);
        int parts = rows.stride / BLOCK;
        for (int r = 0; r < count; r++) {
            long offset = (firstRow + r) * w.rowBytes() + start;
            unpacker.unpackScales(w.bytes(), offset, columns, rows, r * parts);
            unpacker.unpackLevels(w.bytes(), offset, columns, rows, r * rows.stride);
        }
        for (int r = 0; r < ROWS; r += WIDTH) {
            for (int c = 0; c < columns; c += turned()) {
                turn(r, c, to + c);
            }
        }
        int part = to / BLOCK;
        int partCount = columns / BLOCK;
        turn(rows.scales, parts, partCount, scales + 2L * part * ROW_BYTES, 2 * ROW_BYTES);
        if (unpacker.constants() != Unpacker.Constants.NONE) {
            turn(rows.constants, parts, partCount, scales + (2L * part + 1) * ROW_BYTES, 2 * ROW_BYTES);
        }
        if (unpacker.constants() == Unpacker.Constants.PER_HALF) {
            turn(rows.factors, 2 * parts, 2 * partCount, factors + 2L * part * ROW_BYTES, ROW_BYTES);
        }
        if (unpacker.scalesHalves()) {
            turn(rows.halfScales, 2 * parts, 2 * partCount, halfScales + 2L * part * ROW_BYTES, ROW_BYTES);
        }
    }

    private static void turn(float[] from, int stride, int count, long to, int step) {
        for (int i = 0; i < count; i++) {
            for (int r = 0; r < ROWS; r++) {
                long at = (to + (long) i * step + (long) r * Float.BYTES) & ADDRESS;
                MEMORY.set(FLOAT, at, from[r * stride + i]);
            }
        }
    }

    /**
     * Adds the panel's blocks, times the tokens of a tile, to their lanes.
     *
     * @param tile address of the tile's first record for these columns
     * @param block which one of the whole row's the first is
     * @param lanes address of {@link #LANES} times {@link #TILE_BYTES}
     */
    final void multiply(long tile, int block, int parts, long lanes) {
        for (int part = 0; part < parts; part++) {
            long others = tile + (long) part * tiles.recordBytes;
            long lane = lanes + (long) ((block + part) % LANES) * TILE_BYTES;
            multiply(part, others, block + part < LANES ? zeros : lane, lane);
        }
        end();
    }

    /** Adds constants times sums of activations, where the type has constants. @param others address of what follows the levels in a record */
    final void addConstants(int part, long others, long lanes) {
        long constant = scales + (2L * part + 1) * ROW_BYTES;
        switch (unpacker.constants()) {
            case NONE -> {}
            case PER_PART -> addConstants(constant, others + Tiles.SUMS, lanes);
            case PER_HALF -> addConstants(constant, factors + 2L * part * ROW_BYTES, others, lanes);
        }
    }

    /** Each token's sum of levels times the rows' constants. */
    static void addConstants(long constants, long others, long lanes) {
        long constant = constants & ADDRESS;
        FloatVector constant0 = FloatVector.fromMemorySegment(FLOATS, MEMORY, constant, ORDER);
        FloatVector constant1 = FloatVector.fromMemorySegment(FLOATS, MEMORY, constant + VECTOR_BYTES, ORDER);
        for (int t = 0; t < TOKENS; t++) {
            long lane = (lanes + (long) t * ROW_BYTES) & ADDRESS;
            FloatVector sum =
                    FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, (others + (long) t * Float.BYTES) & ADDRESS));
            constant0
                    .fma(sum, FloatVector.fromMemorySegment(FLOATS, MEMORY, lane, ORDER))
                    .intoMemorySegment(MEMORY, lane, ORDER);
            constant1
                    .fma(sum, FloatVector.fromMemorySegment(FLOATS, MEMORY, lane + VECTOR_BYTES, ORDER))
                    .intoMemorySegment(MEMORY, lane + VECTOR_BYTES, ORDER);
        }
    }

    /** The same where each half of a block has a factor of its own. */
    private static void addConstants(long constants, long factors, long others, long lanes) {
        for (int vector = 0; vector < ROW_BYTES; vector += VECTOR_BYTES) {
            FloatVector constant = FloatVector.fromMemorySegment(FLOATS, MEMORY, (constants + vector) & ADDRESS, ORDER);
            long at = (factors + vector) & ADDRESS;
            FloatVector lowFactor = FloatVector.fromMemorySegment(FLOATS, MEMORY, at, ORDER);
            FloatVector highFactor = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + ROW_BYTES, ORDER);
            for (int t = 0; t < TOKENS; t++) {
                long lane = (lanes + vector + (long) t * ROW_BYTES) & ADDRESS;
                long other = (others + (long) t * Float.BYTES) & ADDRESS;
                lowFactor
                        .mul(MEMORY.get(FLOAT, other + Tiles.LOW))
                        .add(highFactor.mul(MEMORY.get(FLOAT, other + Tiles.HIGH)))
                        .mul(MEMORY.get(FLOAT, other + Tiles.SCALES))
                        .fma(constant, FloatVector.fromMemorySegment(FLOATS, MEMORY, lane, ORDER))
                        .intoMemorySegment(MEMORY, lane, ORDER);
            }
        }
    }
}
