package shoal.verticles.cli.swarm;

import java.time.Duration;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import shoal.codec.base.LayerRange;
import shoal.codec.base.TimeLeft;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.wire.Right;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.Reply;

/** Tells a member's user which layers come to the machine, and how far they are. */
final class MemberConsole {
    /** The first line waits so long for the first layers of a model that is always loaded, in order to name them. */
    private static final Duration FIRST_LINE_DELAY = Duration.ofSeconds(3);

    /** Outside a terminal no line can be redrawn, so progress is told at this interval. */
    private static final Duration LOGGED_INTERVAL = Duration.ofSeconds(10);

    private final Environment environment;
    private final LocalSwarmRecords book;
    private final boolean redraws;
    private final Map<Integer, LayerRange> layers = new HashMap<>();
    private final CountDownLatch heard = new CountDownLatch(1);
    private String state = "";
    private boolean begun;
    private boolean lineIsOpen;
    private long toldAtNanos = System.nanoTime();

    MemberConsole(Environment environment, LocalSwarmRecords book) {
        this.environment = environment;
        redraws = TerminalSize.isTerminal(environment);
        this.book = book;
    }

    void listen(CommandBus bus) {
        bus.listen(BusAddresses.MIRRORED, _ -> say("the whole model is here, and this machine hands it out"));
        bus.listen(BusAddresses.LOADING, this::loading);
        bus.onBroadcast(text -> {
            Envelope.Request said = EnvelopeCodec.readRequest(text);
            if (said.from().equals(book.machine().toHex())) {
                heard(said.command());
            }
        });
    }

    private synchronized void loading(Command.LoadShard load) {
        if (load.layers() != null) {
            layers.put(load.shardId(), load.layers());
        }
    }

    private synchronized void heard(Command news) {
        if (news instanceof Command.ShardLoaded loaded) {
            show("layers " + text(loaded.layers()) + " are ready here", true);
        } else if (news instanceof Command.ShardProgress progress
                && layers.get(progress.shardId()) instanceof LayerRange range) {
            show(
                    "layers " + text(range) + " load here, " + amounts(progress.verifiedBytes(), progress.size())
                            + (progress.secondsLeft() == null ? "" : ", " + TimeLeft.text(progress.secondsLeft())),
                    false);
        }
    }

    private void show(String line, boolean lasts) {
        state = line;
        heard.countDown();
        if (!begun) {
            return;
        }
        if (redraws) {
            Terminal.control(environment.out(), "\r\u001b[K" + line + (lasts ? "\n" : ""));
            lineIsOpen = !lasts;
        } else if (lasts || System.nanoTime() - toldAtNanos > LOGGED_INTERVAL.toNanos()) {
            toldAtNanos = System.nanoTime();
            environment.println(line);
        }
    }

    /** Prints the first line. */
    void begin(Reply.Pages pages) throws InterruptedException {
        String page = pages.page();
        if (book.right().includes(Right.COMPUTE)
                && !book.roster().charter().models().isEmpty()) {
            heard.await(FIRST_LINE_DELAY.toMillis(), TimeUnit.MILLISECONDS);
        }
        synchronized (this) {
            begun = true;
            String joined = "joined \"" + book.roster().charter().name() + "\": "
                    + (state.isEmpty()
                            ? "this machine " + StatusText.duty(book.roster(), book.machine(), book.right())
                            : state)
                    + (page == null ? "" : (redraws ? "\n" : "      ") + "page and API  " + page);
            environment.println(TerminalSize.now(environment).wrap(joined) + StatusText.forPeople(pages));
        }
    }

    synchronized void say(String line) {
        environment.println((lineIsOpen ? "\n" : "") + line);
        lineIsOpen = false;
    }

    private static String text(LayerRange range) {
        return range.first() + "–" + range.last();
    }

    static String amounts(long done, long size) {
        double unit = size >= 1e9 ? 1e9 : 1e6;
        return String.format(Locale.ROOT, "%.1f of %.1f %s", done / unit, size / unit, size >= 1e9 ? "GB" : "MB");
    }
}
