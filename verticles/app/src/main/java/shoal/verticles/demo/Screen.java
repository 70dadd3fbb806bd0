package shoal.verticles.demo;

import java.io.PrintStream;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.common.WordWrap;

/**
 * Lines and progress bars. On a terminal the bars stand below the lines and are drawn over; elsewhere each bar is told once, when it
 * is full. Safe for several threads.
 */
final class Screen {
    private static final int LEAST_CELLS = 6;
    private static final int MOST_CELLS = 24;

    /** The columns of a bar's name, its percentage and a usual note. */
    private static final int BESIDE_CELLS = 74;

    private static final long REDRAW_NANOS = 80_000_000;

    private final PrintStream out;
    private final boolean terminal;
    private final TerminalSize window;
    private final WordWrap words;
    private final Map<String, Bar> bars = new LinkedHashMap<>();
    private List<String> panel = List.of();
    private int drawn;
    private long lastDrawNanos;

    private record Bar(long done, long size, String note) {}

    Screen(PrintStream out, boolean terminal, TerminalSize window) {
        this.out = out;
        this.terminal = terminal;
        this.window = window;
        words = new WordWrap(window::columns);
    }

    boolean isTerminal() {
        return terminal;
    }

    /** Lines below the bars that replace those of the last call; only a terminal shows them. */
    synchronized void panel(List<String> lines) {
        panel = lines;
        erase();
        draw();
    }

    /** A line above the bars. */
    void line(String text) {
        line("", text);
    }

    /** A line whose text stays to the right of its head where it is too long for the window. */
    void step(String head, String text) {
        line(window.wrap(head, text));
    }

    /** @param style parameters of a Select Graphic Rendition sequence; empty for none */
    private synchronized void line(String style, String text) {
        erase();
        out.println(styled(style, window.wrap(text)));
        draw();
    }

    /** Sets a bar; the first call adds it. */
    synchronized void bar(String name, long done, long size, String note) {
        Bar before = bars.put(name, new Bar(done, size, note));
        boolean full = done == size && (before == null || before.done() != size);
        if (!terminal) {
            if (full) {
                out.println(render(name, bars.get(name)));
            }
            return;
        }
        long now = System.nanoTime();
        if (full || before == null || now - lastDrawNanos > REDRAW_NANOS) {
            lastDrawNanos = now;
            erase();
            draw();
        }
    }

    /** Leaves the bars where they are; later lines go below them. */
    synchronized void settle() {
        drawn = 0;
        bars.clear();
    }

    /** Text that follows the text before it, below the bars. */
    synchronized void text(String text) {
        out.print(terminal ? words.next(text) : Terminal.escape(text));
        out.flush();
    }

    /** A line that a terminal shows in bold. */
    void heading(String text) {
        line("1", text);
    }

    /** A remark on a line of its own. */
    void remark(String text) {
        line("2", "  [" + text + "]");
    }

    /** A remark in the middle of text. */
    synchronized void aside(String remark) {
        text("\n");
        out.print(styled("2", window.wrap("  [" + remark + "]")) + "\n");
        out.flush();
    }

    private String styled(String style, String text) {
        return terminal && !style.isEmpty()
                ? "\u001b[" + style + "m" + Terminal.escape(text) + "\u001b[0m"
                : Terminal.escape(text);
    }

    private void erase() {
        if (terminal && drawn > 0) {
            out.print("\u001b[" + drawn + "A\u001b[J");
            drawn = 0;
        }
    }

    private void draw() {
        if (terminal) {
            var lines = new ArrayList<String>();
            bars.forEach((name, bar) -> lines.add(render(name, bar)));
            lines.addAll(panel);
            // A line that wraps in a narrow window, or scrolls out of a low one, would not be erased.
            drawn = Math.min(lines.size(), window.rows() - 1);
            if (drawn > 0) {
                List<String> last = lines.subList(lines.size() - drawn, lines.size());
                out.print("\u001b[?7l" + String.join("\n", last) + "\n\u001b[?7h");
            }
            out.flush();
        }
    }

    private String render(String name, Bar bar) {
        int cells = Math.clamp(window.columns() - BESIDE_CELLS, LEAST_CELLS, MOST_CELLS);
        int filled = bar.size() == 0 ? cells : (int) (cells * bar.done() / bar.size());
        int percent = bar.size() == 0 ? 100 : (int) (100 * bar.done() / bar.size());
        return String.format(
                Locale.ROOT,
                "  %-27s %s%s %3d %%  %s",
                Terminal.escape(name),
                "█".repeat(filled),
                "░".repeat(cells - filled),
                percent,
                bar.note());
    }
}
