package shoal.bridge.model.text.reply;

import java.util.ArrayList;
import java.util.List;

/** Collects the events of one piece of a reply, and joins neighbours of the same kind. */
final class Events {
    private enum Kind {
        TEXT,
        THOUGHT,
        ARGUMENTS
    }

    private final List<ReplyEvent> events = new ArrayList<>();
    private final StringBuilder run = new StringBuilder();
    private Kind kind = Kind.TEXT;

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
        events.add(event);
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
            events.add(
                    switch (kind) {
                        case TEXT -> new ReplyEvent.Text(run.toString());
                        case THOUGHT -> new ReplyEvent.Thought(run.toString());
                        case ARGUMENTS -> new ReplyEvent.Arguments(run.toString());
                    });
            run.setLength(0);
        }
    }
}
