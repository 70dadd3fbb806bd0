package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.List;

/** Collects the events of one piece of a reply, and joins neighbours of the same kind. */
final class ReplyEventBuffer {
    private enum Kind {
        TEXT,
        THOUGHT,
        ARGUMENTS
    }

    private final List<ReplyEvent> events = new ArrayList<>();
    private final StringBuilder run = new StringBuilder();
    private final List<ReplyEvent> held = new ArrayList<>();
    private final boolean oneCall;
    private Kind kind = Kind.TEXT;
    private boolean holds;
    private int calls;

    /** @param oneCall whether calls after the first are dropped */
    ReplyEventBuffer(boolean oneCall) {
        this.oneCall = oneCall;
    }

    StringBuilder text() {
        return run(Kind.TEXT);
    }

    StringBuilder thought() {
        return run(Kind.THOUGHT);
    }

    StringBuilder arguments() {
        return run(Kind.ARGUMENTS);
    }

    void add(ReplyEvent event) {
        flush();
        put(event);
    }

    /** Keeps further events back, until {@link #release} or {@link #discard}. */
    void hold() {
        flush();
        holds = true;
    }

    void release() {
        flush();
        holds = false;
        held.forEach(this::put);
        held.clear();
    }

    void discard() {
        run.setLength(0);
        held.clear();
        holds = false;
    }

    private void put(ReplyEvent event) {
        if (holds) {
            held.add(event);
            return;
        }
        calls += event instanceof ReplyEvent.CallStart ? 1 : 0;
        if (!oneCall || calls < 2 || event instanceof ReplyEvent.Text || event instanceof ReplyEvent.Thought) {
            events.add(event);
        }
    }

    List<ReplyEvent> drain() {
        flush();
        List<ReplyEvent> all = List.copyOf(events);
        events.clear();
        return all;
    }

    private StringBuilder run(Kind wanted) {
        if (kind != wanted) {
            flush();
            kind = wanted;
        }
        return run;
    }

    private void flush() {
        if (!run.isEmpty()) {
            put(
                    switch (kind) {
                        case TEXT -> new ReplyEvent.Text(run.toString());
                        case THOUGHT -> new ReplyEvent.Thought(run.toString());
                        case ARGUMENTS -> new ReplyEvent.Arguments(run.toString());
                    });
            run.setLength(0);
        }
    }
}
