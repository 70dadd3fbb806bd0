package shoal.core.serving;

import java.util.LinkedHashMap;
import java.util.Map;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;

/** The latest term under which work was given for each model, and its coordinator: what is older is refused. */
public final class Terms {
    private static final int MAX_MODELS = 1024;

    private final Map<Hash256, Held> latest = new LinkedHashMap<>();

    private record Held(int number, NodeId coordinator) {}

    /** @return 0 if the task may be carried out, else the term that outranks it */
    public int outranks(Command.ExecuteTask task) {
        Command.Term term = task.term();
        NodeId coordinator = task.coordinator().id();
        Held held = latest.get(term.model());
        if (held != null
                && (term.number() < held.number()
                        || (term.number() == held.number()
                                && !held.coordinator().equals(coordinator)))) {
            return held.number();
        }
        latest.remove(term.model());
        latest.put(term.model(), new Held(term.number(), coordinator));
        if (latest.size() > MAX_MODELS) {
            latest.remove(latest.keySet().iterator().next());
        }
        return 0;
    }

    /** Whether the stage that runs the first task must go for the second, since another coordinator has taken its model over. */
    public static boolean isReplaced(Command.ExecuteTask running, Command.ExecuteTask task) {
        return running.term().model().equals(task.term().model())
                && running.term().number() < task.term().number()
                && !running.coordinator().id().equals(task.coordinator().id());
    }
}
