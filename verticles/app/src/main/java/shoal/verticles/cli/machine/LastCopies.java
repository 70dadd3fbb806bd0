package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.List;
import shoal.verticles.models.ModelReplicationReport;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/** What a command must know before it takes a machine or a file from the swarm. */
public final class LastCopies {
    private LastCopies() {}

    /** The models that no machine which is on would have without this member. A machine that does not run knows of none that is on. */
    public static List<Reply.Copies> on(MachineStore machine, String member) throws IOException {
        List<Reply.Copies> all = machine.isRunning()
                ? machine.give(new Order.Status()).copies()
                : ModelReplicationReport.remembered(machine.book());
        return all.stream().filter(model -> model.lostWith().contains(member)).toList();
    }

    /** A sentence on the other machines that have all of this model, and do not count; empty if there is none. */
    public static String uncounted(MachineStore machine, String member, Reply.Copies model) throws IOException {
        List<String> others = model.machines().stream()
                .filter(copy ->
                        copy.off() && copy.percent() == 100 && !copy.machine().equals(member))
                .map(Reply.Copy::machine)
                .toList();
        if (others.isEmpty()) {
            return "";
        }
        boolean isOne = others.size() == 1;
        return String.join(", ", others)
                + (machine.isRunning()
                        ? (isOne ? " has a copy, but is off." : " have copies, but are off.")
                        : (isOne ? " had a copy" : " had copies") + ", but Shoal does not run here to ask.");
    }
}
