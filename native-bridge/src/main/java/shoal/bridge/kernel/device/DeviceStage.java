package shoal.bridge.kernel.device;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.NoNumberException;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageLostException;
import shoal.bridge.kernel.StageProgram;

/**
 * A program on a device. A run copies the batch's description and its input there, enqueues all operations at once, and
 * waits once, for the output. Weights, vectors, keys and values stay on the device from compiling to closing.
 */
final class DeviceStage implements CompiledStage {
    private final StageProgram program;
    private final Device device;
    private final StageResources room;
    private final StageLaunches launches;
    private final LaunchGraphs graphs;
    private final long mostPositions;

    /** The error that made the device unusable, or null while it works. */
    private @Nullable DeviceException lost;

    private boolean closed;

    /** So many rows of the slot for pictures hold zeros, and plain text need not upload them again. */
    private int blankPictureRows;

    /**
     * @param products which kernels multiply
     * @param withGraphs whether small batches are launched from graphs
     */
    DeviceStage(
            StageProgram program,
            Device device,
            ResidentMatrices matrices,
            ProductChoice products,
            boolean withGraphs) {
        this.program = program;
        this.device = device;
        var plan = new StagePlan(program, device, matrices);
        plan.checkBounds();
        plan.checkMemory();
        room = new StageResources(program, device, matrices);
        launches = new StageLaunches(program, device, room, products);
        graphs = new LaunchGraphs(device, withGraphs);
        try {
            products.check(program, room);
            mostPositions = plan.mostPositions();
        } catch (RuntimeException failure) {
            close();
            throw failure;
        }
    }

    @Override
    public SequenceMemory openSequence(int capacity) {
        return new DeviceSequence(room, capacity);
    }

    @Override
    public int pagesInUse() {
        synchronized (device) {
            return room.pool().used();
        }
    }

    @Override
    public long mostPositions() {
        return mostPositions;
    }

    @Override
    public int mostPicks() {
        return program.givesLogits() ? PickLaunches.most(program.output().width()) : 0;
    }

    @Override
    public void readLogits(int row, MemorySegment to) {
        synchronized (device) {
            try {
                device.read(room.slot(program.output()).values(), row * to.byteSize(), to);
            } catch (DeviceException failure) {
                throw failure.lost() ? lost(failure) : failure;
            }
        }
    }

    @Override
    public void run(StageBatch batch) {
        synchronized (device) {
            if (closed) {
                throw new IllegalStateException("the stage is closed");
            }
            DeviceException before = lost;
            if (before != null) {
                throw lost(before);
            }
            try {
                runAlone(batch);
            } catch (DeviceException failure) {
                if (!failure.lost()) {
                    throw failure;
                }
                lost = failure;
                throw lost(failure);
            }
        }
    }

    private StageLostException lost(DeviceException failure) {
        return new StageLostException(
                device.info().id() + " (" + device.info().name() + ") is lost: " + failure.getMessage(), failure);
    }

    private void runAlone(StageBatch batch) {
        batch.check(
                program,
                mostPicks(),
                sequence -> sequence instanceof DeviceSequence ours
                        && ours.pool() == room.pool()
                        && !ours.isClosed()
                        && ours.view().pool() == pagesOf(batch).pool()
                        && !ours.view().pool().isClosed());
        int tokens = batch.tokenCount();
        if (tokens == 0) {
            return;
        }
        try {
            compute(batch, tokens);
        } finally {
            batch.slices().forEach(slice -> ((DeviceSequence) slice.sequence()).endWrite());
        }
    }

    /** All sequences of a batch have their pages in one pool. */
    private static PagePool.View pagesOf(StageBatch batch) {
        return ((DeviceSequence) batch.slices().getFirst().sequence()).view();
    }

    private void uploadPictures(Slot slot, @Nullable MemorySegment rows, int tokens) {
        if (rows != null || tokens > blankPictureRows) {
            int values = tokens * slot.width();
            device.write(
                    room.slot(slot).overwrite(tokens),
                    0,
                    rows == null
                            ? MemorySegment.ofArray(new float[values])
                            : rows.asSlice(0, (long) values * Float.BYTES));
            blankPictureRows = rows == null ? tokens : 0;
        }
    }

    private void compute(StageBatch batch, int tokens) {
        Slot pictures = program.pictures();
        if (pictures != null) {
            uploadPictures(pictures, batch.pictures(), tokens);
        }
        PagePool.View pages = pagesOf(batch);
        room.computeOn(pages);
        BatchDescription description = BatchDescription.upload(batch, program, room, device);
        if (!program.readsTokens()) {
            long bytes = (long) tokens * program.input().width() * Float.BYTES;
            device.write(
                    room.slot(program.input()).overwrite(tokens),
                    0,
                    present(batch.input()).asSlice(0, bytes));
        }
        if (pages.pool() == room.pool()) {
            graphs.run(description, () -> launches.run(description));
        } else {
            // A graph names the buffers that it was recorded with.
            launches.run(description);
        }
        if (description.rows() == 0) {
            device.finish();
        } else if (description.picks() > 0) {
            launches.readPicks(batch, description.picks());
        } else {
            Slot output = program.output();
            long bytes = (long) description.rows() * output.width() * Float.BYTES;
            device.read(room.slot(output).values(), 0, batch.output().asSlice(0, bytes));
        }
        MemorySegment finalStates = batch.finalStates();
        if (finalStates != null) {
            DeviceSlot slot = room.slot(present(program.finalStates()));
            device.read(slot.values(), 0, finalStates.asSlice(0, (long) tokens * slot.width() * Float.BYTES));
        }
        if (room.routes()) {
            checkTrouble();
        }
    }

    private void checkTrouble() {
        int[] found = new int[1];
        device.read(room.trouble(), 0, MemorySegment.ofArray(found));
        if (found[0] != 0) {
            device.write(room.trouble(), 0, MemorySegment.ofArray(new int[1]));
            throw new NoNumberException("the router's output is not a number");
        }
    }

    private static <T> T present(@Nullable T value) {
        if (value == null) {
            throw new IllegalStateException("checked before, yet missing");
        }
        return value;
    }

    /** How many batches were launched from a graph. */
    long replays() {
        return graphs.replays();
    }

    @Override
    public void close() {
        synchronized (device) {
            closed = true;
            graphs.close();
            launches.close();
            room.close();
        }
    }
}
