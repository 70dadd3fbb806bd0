package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import shoal.codec.base.Hash256;
import shoal.core.models.CopyPlan;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.models.HubProbe;
import shoal.verticles.models.ModelReplicationReport;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import shoal.verticles.store.OfflineStoreListing;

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

    /**
     * Who names a file may not know that it is all that is left of a model. Removing that model is the way to agree.
     *
     * @throws IOException if this file of a machine's store may be the last copy of a model that cannot be fetched again
     */
    public static void requireOtherThan(
            Environment environment, OfflineStoreListing catalog, OfflineStoreListing.Item item) throws IOException {
        Path store = catalog.root().getParent();
        if (store == null
                || !catalog.isWritten(item)
                || !(LocalSwarmRecords.open(store).orElse(null) instanceof LocalSwarmRecords book)) {
            return;
        }
        Hash256 root = item.metainfo().piecesRoot();
        List<ModelEntry> models =
                CopyPlan.entriesWith(book.models().list(), root).toList();
        var machine = new MachineStore(environment, store, book);
        for (Reply.Copies model : models.isEmpty() ? List.<Reply.Copies>of() : on(machine, book.name())) {
            if (models.stream()
                    .filter(entry -> entry.name().equals(model.model()))
                    .anyMatch(entry -> !(entry.files() instanceof ModelFiles files
                            && files.root().equals(root)
                            && HubProbe.canFetchAgain(environment.variables(), files)))) {
                String others = uncounted(machine, book.name(), model);
                throw new IOException(item.metainfo().name() + (others.isEmpty() ? " is" : " may be")
                        + " the last copy of " + model.model() + ", which cannot be fetched again. "
                        + (others.isEmpty() ? "" : others + " ")
                        + (machine.isRunning() ? "To" : "Start Shoal and try again. To")
                        + " delete the model on all machines: shoal rm " + model.model());
            }
        }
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
        return String.join(" and ", others)
                + (machine.isRunning()
                        ? (isOne ? " has a copy, but is off." : " have copies, but are off.")
                        : (isOne ? " had a copy" : " had copies") + ", but Shoal does not run here to ask.");
    }
}
