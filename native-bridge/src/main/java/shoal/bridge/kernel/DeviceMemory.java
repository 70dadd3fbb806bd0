package shoal.bridge.kernel;

/**
 * The memory that kernels may fill on GPUs, which excludes the reserve for the desktop.
 *
 * @param dedicated whether all of it comes on top of the host's
 * @param addedBytes the part that does
 */
public record DeviceMemory(long bytes, boolean dedicated, long addedBytes) {
    public static final DeviceMemory NONE = new DeviceMemory(0, true);

    public DeviceMemory(long bytes, boolean dedicated) {
        this(bytes, dedicated, dedicated ? bytes : 0);
    }

    /**
     * What a GPU of this size leaves to the desktop: a quarter up to 1 GiB, and a tenth of a large one up to 2 GiB. When a GPU is full,
     * Windows silently spills into the host's memory, which is far slower.
     */
    public static long desktopReserve(long totalBytes) {
        return Math.min(totalBytes / 4, Math.clamp(totalBytes / 10, 1L << 30, 2L << 30));
    }

    DeviceMemory plus(DeviceMemory other) {
        return new DeviceMemory(bytes + other.bytes, dedicated && other.dedicated, addedBytes + other.addedBytes);
    }
}
