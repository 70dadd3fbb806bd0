package shoal.bridge.kernel.device;

import java.lang.foreign.MemorySegment;
import java.util.Collections;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.DeviceMemory;
import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.MatrixDevice;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.RelativeAttention;
import shoal.bridge.kernel.StageNeeds;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.gguf.GgmlType;

/**
 * Kernels on one device, which this object owns. Weights are uploaded when a stage is compiled, and freed when the last
 * stage that reads them is closed.
 */
public final class DeviceKernels implements Kernels {
    private static final Set<GgmlType> TYPES = Collections.unmodifiableSet(EnumSet.of(
            GgmlType.F32,
            GgmlType.F16,
            GgmlType.BF16,
            GgmlType.F8_E4M3,
            GgmlType.Q8_0,
            GgmlType.Q4_0,
            GgmlType.Q4_1,
            GgmlType.Q5_0,
            GgmlType.Q5_1,
            GgmlType.Q2_K,
            GgmlType.Q3_K,
            GgmlType.Q4_K,
            GgmlType.Q5_K,
            GgmlType.Q6_K,
            GgmlType.IQ4_NL,
            GgmlType.IQ4_XS,
            GgmlType.IQ3_S,
            GgmlType.IQ3_XXS,
            GgmlType.IQ2_S,
            GgmlType.IQ2_XS,
            GgmlType.IQ2_XXS,
            GgmlType.IQ1_M,
            GgmlType.IQ1_S,
            GgmlType.MXFP4,
            GgmlType.NVFP4,
            GgmlType.Q2_0,
            GgmlType.Q1_0));

    private static final long COPIED_BYTES = 256 << 20;
    private static final long COPIED_BY_CPU = 32 << 20;
    private static final int COPIES = 5;

    private final Device device;
    private final ProductChoice products;
    private final ResidentMatrices matrices;
    private boolean withGraphs = true;

    public DeviceKernels(Device device) {
        this.device = device;
        products = new ProductChoice(device);
        matrices = new ResidentMatrices(device);
    }

    Device device() {
        return device;
    }

    @Override
    public String name() {
        return device.info().id() + " (" + device.info().name() + ")";
    }

    @Override
    public Set<GgmlType> supportedTypes() {
        return TYPES;
    }

    @Override
    public String lacks(StageProgram program) {
        if (program.body().stream().anyMatch(op -> op instanceof ProductOp.Mixture each && each.isScaled())) {
            return "the scales of single experts";
        }
        if (program.body().stream()
                .anyMatch(op -> op instanceof ProductOp.Mixture each && each.limit() instanceof ExpertLimit.SoftCap)) {
            return "soft caps in experts";
        }
        if (program.body().stream().anyMatch(op -> op instanceof CacheOp.AttendRows rows && rows.relative() != null)) {
            return RelativeAttention.NAME;
        }
        return program.needsWholeTexts() ? "the operations of encoders" : "";
    }

    @Override
    public boolean keepsSumOrder() {
        return false;
    }

    /** A section reads the matrices that are on the device, and writes into its stage's pages. */
    @Override
    public boolean sharesMemoryWithSections() {
        return true;
    }

    @Override
    public PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped) {
        if (!TYPES.contains(type)) {
            throw new IllegalArgumentException("tensor type " + type + " is not supported; supported are "
                    + TYPES.stream().sorted().map(GgmlType::name).collect(Collectors.joining(", ")));
        }
        return new DeviceWeights(type, rows, columns, mapped);
    }

    /** @throws IllegalArgumentException if the device has no room for it, with the numbers; nothing is held then */
    @Override
    public CompiledStage compile(StageProgram program) {
        if (program.needsWholeTexts()) {
            throw new IllegalArgumentException("encoder models run on the CPU only; choose CPU kernels");
        }
        synchronized (device) {
            return new DeviceStage(program, device, matrices, products, withGraphs);
        }
    }

    @Override
    public MatrixDevice openMatrixDevice() {
        synchronized (device) {
            return new DeviceMatrices(device, products);
        }
    }

    @Override
    public int layersThatFit(StageProgram program) {
        return layersThatFit(program, DeviceMemory.NONE, StageNeeds.USUAL);
    }

    @Override
    public int layersThatFit(StageProgram program, DeviceMemory following, StageNeeds needs) {
        synchronized (device) {
            return new StagePlan(program, device, matrices).layersThatFit(needs.wantedContext());
        }
    }

    /**
     * Names the kernels that multiply this type, vendor-specific or portable. The choice is made when the first stage
     * with it is compiled.
     */
    public String products(GgmlType type) {
        synchronized (device) {
            return products.of(type).name();
        }
    }

    public DeviceInfo info() {
        return device.info();
    }

    /** Measures the bandwidth that bounds decode, as the best of a few copies of up to 256 MiB, or less on a CPU. */
    @Override
    public double copiedBytesPerSecond() {
        synchronized (device) {
            long bytes = Math.max(
                    1, Math.min(device.info().processor() ? COPIED_BY_CPU : COPIED_BYTES, device.freeBytes() / 4));
            try (DeviceBuffer from = device.allocate(bytes);
                    DeviceBuffer to = device.allocate(bytes)) {
                device.copy(from, to, bytes);
                device.finish();
                long best = Long.MAX_VALUE;
                for (int i = 0; i < COPIES; i++) {
                    long begun = System.nanoTime();
                    device.copy(from, to, bytes);
                    device.finish();
                    best = Math.min(best, Math.max(1, System.nanoTime() - begun));
                }
                return 2e9 * bytes / best;
            }
        }
    }

    /** As {@link Device#pinnedBytesPerSecond}. */
    public double pinnedBytesPerSecond() {
        synchronized (device) {
            return device.pinnedBytesPerSecond();
        }
    }

    /** As {@link Device#vendorRates}. */
    public Map<String, Double> vendorRates(int rows) {
        synchronized (device) {
            return device.vendorRates(rows);
        }
    }

    /** Whether stages that are compiled from now on launch steps of a few tokens as one graph. */
    public void useGraphs(boolean use) {
        synchronized (device) {
            withGraphs = use;
        }
    }

    /** Disables the vendor-specific kernels in stages that are compiled from now on. */
    public void useCommonProducts() {
        synchronized (device) {
            products.useCommonAlone();
        }
    }

    /** Bytes of the device that its open stages hold. */
    public long allocatedBytes() {
        synchronized (device) {
            return device.allocatedBytes();
        }
    }

    @Override
    public void close() {
        synchronized (device) {
            device.close();
        }
    }
}
