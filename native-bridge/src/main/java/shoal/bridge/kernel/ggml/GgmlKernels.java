package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheLostException;
import shoal.bridge.kernel.DeviceMemory;
import shoal.bridge.kernel.EncoderDevice;
import shoal.bridge.kernel.ExpendableThread;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.StageLostException;
import shoal.bridge.kernel.StageNeeds;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.device.DeviceException;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.gguf.GgmlType;

/**
 * The kernels of one of ggml's devices. Once it has failed, ggml's CPU back end stands in for it. Their monitor is the only
 * lock of all their stages and sequences, so that a thread which ggml never gives back can let go of everything.
 */
public final class GgmlKernels implements Kernels {
    /** The name of the thread that calls ggml. */
    public static final String THREAD = "shoal-ggml";

    private static final System.Logger LOG = System.getLogger(GgmlKernels.class.getName());

    private final GgmlThread thread = new GgmlThread();
    private final GgmlDevice processor;
    private final int threads;
    private final String name;
    private final DeviceMemory memory;
    private Backend main;
    private Backend host;
    private @Nullable StageLostException lost;
    private volatile @Nullable DeviceException lastFailure;
    private volatile boolean leavesExperts = true;
    private boolean closed;

    /**
     * @param limitBytes the most of the device's memory that they use
     * @param importsFiles whether a device that {@linkplain GgmlDevice#mayImportFiles may} is asked to
     * @throws DeviceException if the device does not start
     */
    public GgmlKernels(Ggml ggml, String backend, int index, int threads, long limitBytes, boolean importsFiles) {
        this.threads = threads;
        try {
            processor = thread.call(() -> find(ggml, GgmlFiles.CPU, 0));
            GgmlDevice device = thread.call(() -> find(ggml, backend, index));
            Backend opened =
                    thread.call(() -> new Backend(device, threads, limitBytes, importsFiles || device.mapsFiles()));
            main = opened;
            host = device.isProcessor() ? opened : openHost();
            name = thread.call(() -> device.id() + " (" + device.info().name() + ")");
            memory = thread.call(() -> memoryOf(opened));
        } catch (RuntimeException failure) {
            thread.close();
            throw failure;
        }
    }

    private static DeviceMemory memoryOf(Backend backend) {
        long room = backend.device.isProcessor() ? 0 : backend.room();
        long reserved = backend.device.reservedBytes();
        return backend.device.hasOwnMemory()
                ? new DeviceMemory(room, true)
                : new DeviceMemory(room, false, Math.min(room, reserved - DeviceMemory.desktopReserve(reserved)));
    }

    private static GgmlDevice find(Ggml ggml, String backend, int index) {
        return ggml.devices(backend).stream()
                .skip(index)
                .findFirst()
                .orElseThrow(() -> new DeviceException("ggml's " + backend + " back end finds no device " + index));
    }

    private Backend openHost() {
        return thread.call(() -> new Backend(processor, threads, Long.MAX_VALUE, true));
    }

    /** Runs work with the main back end and the CPU's. If the device fails in it, the work runs again with a new CPU back end as both. */
    <T> T call(BiFunction<Backend, Backend, T> work) {
        return call(work, null);
    }

    /** @param giveUp lets an {@link ExpendableThread} call ggml itself. If the device fails, it runs in place of all that the stack would do */
    synchronized <T> T call(BiFunction<Backend, Backend, T> work, @Nullable Runnable giveUp) {
        if (lost != null) {
            throw lost;
        }
        try {
            Supplier<T> task = () -> work.apply(main, host);
            return giveUp != null && ExpendableThread.heir() instanceof Consumer<RuntimeException> heir
                    ? GgmlThread.callHere(task, why -> abandon(why, giveUp, heir))
                    : thread.call(task);
        } catch (DeviceException failure) {
            if (!failure.lost()) {
                throw failure;
            }
            replaceDevice(failure);
            return call(work, giveUp);
        }
    }

    private void replaceDevice(DeviceException failure) {
        noteFailure(failure);
        String what = name + " failed: " + failure.getMessage() + ". ";
        if (main == host) {
            lost = new StageLostException(what + "Update ggml, or use --device cpu.", failure);
        } else {
            LOG.log(
                    System.Logger.Level.WARNING,
                    what
                            + "The CPU computes until Shoal is restarted. If it happens again, update the driver and ggml.");
            host = openHost();
            main = host;
        }
    }

    private synchronized void abandon(String why, Runnable giveUp, Consumer<RuntimeException> heir) {
        RuntimeException outcome;
        try {
            replaceDevice(new DeviceException(why, true));
            giveUp.run();
            outcome = lost == null ? new CacheLostException(true) : lost;
        } catch (RuntimeException failure) {
            outcome = failure;
        }
        heir.accept(outcome);
        while (true) {
            try {
                wait(); // It releases the monitor, however often the stack has taken it.
            } catch (InterruptedException _) {
                // To return would end the process.
            }
        }
    }

    /** Frees what was made beside this CPU back end, unless the device has failed since. */
    synchronized void release(Backend madeBeside, Runnable freeing) {
        if (lost == null && !closed) {
            call((_, present) -> {
                if (madeBeside == present) {
                    freeing.run();
                }
                return true;
            });
        }
    }

    /** Says that ggml's CPU back end is too slow for experts. Stages are then cut by whole layers, so that it gets nothing. */
    public void avoidCpuBackEnd() {
        leavesExperts = false;
    }

    boolean leavesExperts() {
        return leavesExperts;
    }

    void noteFailure(DeviceException failure) {
        lastFailure = failure;
    }

    /** @throws DeviceException if the CPU has had to stand in for the device */
    public void requireNoFailure() {
        if (lastFailure instanceof DeviceException failure) {
            throw failure;
        }
    }

    double launchFlops() {
        return call((device, _) -> device.launchFlops);
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public Set<GgmlType> supportedTypes() {
        return new ScalarOperations().types();
    }

    @Override
    public boolean keepsSumOrder() {
        return false;
    }

    @Override
    public boolean dependsOnBatch() {
        return true;
    }

    @Override
    public DeviceMemory deviceMemory() {
        return memory;
    }

    @Override
    public PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped) {
        if (!supportedTypes().contains(type) || mapped.byteSize() != rows * type.sizeBytes(columns)) {
            throw new IllegalArgumentException(name + " cannot take " + mapped.byteSize() + " bytes as " + rows
                    + " rows of " + columns + " values in " + type);
        }
        return new Matrix(type, rows, columns, GgmlStage.unconfined(mapped));
    }

    @Override
    public String lacks(StageProgram program) {
        return program.body().stream()
                .map(op -> Lowering.lack(op, processor.ggml()))
                .filter(lack -> !lack.isEmpty())
                .findFirst()
                .orElse("");
    }

    @Override
    public int layersThatFit(StageProgram program) {
        return layersThatFit(program, DeviceMemory.NONE);
    }

    @Override
    public int layersThatFit(StageProgram program, DeviceMemory following) {
        return layersThatFit(program, following, StageNeeds.USUAL);
    }

    @Override
    public int layersThatFit(StageProgram program, DeviceMemory following, StageNeeds needs) {
        // Beside a card, an integrated GPU is too slow to be given layers for a context that nobody has asked for.
        int longest = memory.dedicated() && !following.dedicated() ? needs.wantedContext() : needs.longestContext();
        return call((device, _) -> new MemoryPlan(program, device.shares.measure(), needs.wantedContext())
                .layersThatFit(following.bytes(), longest, leavesExperts));
    }

    @Override
    public GgmlStage compile(StageProgram program) {
        return compile(program, StageNeeds.USUAL);
    }

    @Override
    public GgmlStage compile(StageProgram program, StageNeeds needs) {
        if (!lacks(program).isEmpty()) {
            throw new IllegalArgumentException(name + " lacks " + lacks(program) + "; use --device cpu");
        }
        return new GgmlStage(this, program, needs);
    }

    /** Where ggml has only the CPU, Shoal's own kernels encode faster. */
    @Override
    public synchronized @Nullable EncoderDevice encoderDevice() {
        return main == host || closed
                ? null
                : (stream, width, rotation) -> new GgmlEncoding(this, stream, width, rotation);
    }

    @Override
    public synchronized void close() {
        if (lost == null && !closed) {
            call((device, cpu) -> {
                Stream.of(device, cpu).distinct().forEach(Backend::close);
                return true;
            });
        }
        closed = true;
        thread.close();
    }
}
