package shoal.bridge.kernel;

import java.util.Locale;

/**
 * The outcome of a device's trial.
 *
 * @param fault why it must not be used, with the remedy; empty if it computes correctly
 * @param decode its speed over the CPU's, as is {@code prefill}
 * @param bytesPerSecond of weights that it read in decoding; 0 if it was not timed
 */
public record DeviceVerdict(String fault, double decode, double prefill, long bytesPerSecond) {
    public static final DeviceVerdict UNTIMED = new DeviceVerdict("", 1, 1, 0);

    /** The share of decoding in a CPU's time for a chat's turn, and for an agent's, which brings files and results of tools. */
    private static final double CHAT = 0.7;

    private static final double AGENT = 0.3;

    /** A device has to win by more than noise, since its answers are not exact. */
    private static final double LEAST_GAIN = 1.25;

    public static DeviceVerdict faulty(String fault) {
        return new DeviceVerdict(fault, 0, 0, 0);
    }

    /** Its speed over the CPU's in a chat. */
    public double gain() {
        return gain(CHAT);
    }

    private double gain(double decodeShare) {
        return 1 / (decodeShare / decode + (1 - decodeShare) / prefill);
    }

    /** One kind of work must gain, and neither may lose. */
    boolean beatsTheCpu() {
        return fault.isEmpty()
                && Math.max(gain(CHAT), gain(AGENT)) >= LEAST_GAIN
                && Math.min(gain(CHAT), gain(AGENT)) >= 1;
    }

    public String describe() {
        if (!fault.isEmpty()) {
            return fault;
        }
        return bytesPerSecond == 0
                ? "it computes correctly"
                : String.format(
                        Locale.ROOT, "it decodes %.2f and prefills %.2f times as fast as the CPU", decode, prefill);
    }
}
