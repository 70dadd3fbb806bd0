package shoal.verticles.machine.client;

import java.io.IOException;
import java.time.Duration;
import java.util.Locale;
import java.util.function.Consumer;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/** The waiting side of a {@code Drain}, in a command or in the machine that has got a signal. */
public final class DrainWait {
    /** A machine that hangs must still be ended. */
    public static final Duration ORDER_TIMEOUT = Duration.ofSeconds(10);

    private static final Duration POLL = Duration.ofMillis(300);

    /** Gives the machine an order. */
    public interface Channel {
        Reply.Unfinished give(Order.Drain order) throws IOException;
    }

    private DrainWait() {}

    /**
     * Returns when the machine may be ended: its answers have finished, the time is over, or it does not take the order.
     *
     * @param hint tells the user how not to wait
     * @param lines gets nothing if there is no answer
     * @param status gets what is awaited, again and again
     */
    public static void await(
            Channel machine, Duration limit, String hint, Consumer<String> lines, Consumer<String> status)
            throws InterruptedException {
        long until = System.nanoTime() + limit.toNanos();
        try {
            int left = limit.isZero() ? 0 : machine.give(new Order.Drain(false)).answers();
            if (left > 0) {
                lines.accept("Waiting up to " + limit.toSeconds() + " s for " + answers(left) + " to finish.\n" + hint);
            }
            while (left > 0 && System.nanoTime() - until < 0) {
                status.accept("waiting for " + answers(left));
                Thread.sleep(POLL);
                left = machine.give(new Order.Drain(false)).answers();
            }
            int cut = machine.give(new Order.Drain(true)).answers();
            if (cut > 0) {
                lines.accept(answers(cut) + " did not finish here.");
            }
        } catch (IOException | RuntimeException unheard) {
            lines.accept("Not waiting for answers: this Shoal still starts, or hangs.");
        }
    }

    private static String answers(int count) {
        return String.format(Locale.ROOT, "%,d answer%s", count, count == 1 ? "" : "s");
    }
}
