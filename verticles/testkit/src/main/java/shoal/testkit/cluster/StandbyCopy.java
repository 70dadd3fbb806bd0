package shoal.testkit.cluster;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.wire.Frame;
import shoal.codec.wire.JournalFrame;

/** What one standby has acknowledged, as a witness on the wire sees it. It shares no code with the journal that it checks. */
final class StandbyCopy {
    private final ArrayDeque<Frame> unacknowledged = new ArrayDeque<>();
    private final Map<String, List<Integer>> answers = new HashMap<>();
    private boolean hasCaughtUp;

    void sent(Frame frame) {
        if (!(frame instanceof JournalFrame.JournalOpened)) {
            unacknowledged.add(frame);
        }
    }

    void acknowledged() {
        switch (unacknowledged.remove()) {
            case JournalFrame.JournalBegun begun -> answers.put(begun.id(), new ArrayList<>());
            case JournalFrame.JournalToken token -> {
                if (answers.get(token.id()) instanceof List<Integer> tokens) {
                    tokens.add(token.token());
                }
            }
            default -> {}
        }
        hasCaughtUp |= unacknowledged.isEmpty();
    }

    /** A standby that has just come may still lack tokens that clients have. */
    boolean lacks(String answer, int index, int token) {
        List<Integer> tokens = answers.getOrDefault(answer, List.of());
        return hasCaughtUp && (tokens.size() <= index || tokens.get(index) != token);
    }

    boolean owesAcknowledgements() {
        return !unacknowledged.isEmpty();
    }
}
