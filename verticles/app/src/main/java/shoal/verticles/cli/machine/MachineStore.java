package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Right;
import shoal.core.models.ModelEntry;
import shoal.verticles.cli.common.Version;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import shoal.verticles.service.UpgradeNote;

/**
 * The store of this machine's swarm. {@code --store} and SHOAL_STORE may name that folder, or the one that has it as {@code up} or {@code join}.
 */
public record MachineStore(Environment environment, Path path, LocalSwarmRecords book) {
    public static final String OWNER = "up";
    public static final String MEMBER = "join";

    /** The folder that the user has named, or the default one. */
    public static Path root(Environment environment, @Nullable Path named) {
        return named == null ? environment.defaultStore().machineRoot() : named;
    }

    /** Prefers one that runs, then one with other machines, and then the order of the commands. */
    public static Optional<MachineStore> find(Environment environment, @Nullable Path named, String... commands)
            throws IOException {
        var places = new LinkedHashSet<Path>();
        if (named != null) {
            places.add(named);
        }
        for (String command : commands) {
            places.add(root(environment, named).resolve(command));
            if (named == null) {
                places.add(
                        environment.defaultStore().ofCommand(command)); // Earlier checkouts did not read SHOAL_STORE.
            }
        }
        places.add(root(environment, named).resolve(OWNER)); // A machine that was alone keeps its folder when it joins.
        places.add(root(environment, named).resolve(MEMBER)); // So does a member that founds a successor.
        places.add(root(environment, named));
        var found = new ArrayList<MachineStore>();
        for (Path place : places) {
            LocalSwarmRecords.open(place)
                    .map(book -> new MachineStore(environment, place, book))
                    .filter(store -> place.equals(named) || List.of(commands).contains(store.command()))
                    .ifPresent(found::add);
        }
        if (named == null && !found.isEmpty()) {
            environment.defaultStore().rememberMachineRoot();
        }
        found.sort(Comparator.comparing(MachineStore::isAlone));
        for (MachineStore store : found) {
            if (store.isRunning()) {
                return Optional.of(store);
            }
        }
        return found.stream().findFirst();
    }

    /** Where this command keeps its swarm, whether it has one yet or not. */
    public static Path of(Environment environment, @Nullable Path named, String command) throws IOException {
        Path usual = root(environment, named).resolve(command);
        Path other = root(environment, named).resolve(command.equals(OWNER) ? MEMBER : OWNER);
        // A machine that was alone before it joined has its settings and files there, also after it has left.
        boolean hasLeft = Files.notExists(usual)
                && Files.exists(other)
                && (command.equals(OWNER)
                        ? new SwarmStore(other).resumable().isPresent()
                        : LocalSwarmRecords.open(other).isEmpty());
        return find(environment, named, command)
                .map(MachineStore::path)
                .orElse(named != null ? named : hasLeft ? other : usual);
    }

    /** The command that starts it. */
    public String command() {
        return book.isOwner() ? OWNER : MEMBER;
    }

    /** Whether it is a swarm of this machine alone and without people, such as {@code shoal run} starts. */
    public boolean isAlone() {
        return book.isOwner()
                && book.roster().members().size() == 1
                && !book.people().isOpen();
    }

    public boolean computes() {
        return book.right().includes(Right.COMPUTE);
    }

    /** Known also while nothing runs. */
    public List<String> modelNames() {
        return book.models().list().listed().stream()
                .map(ModelEntry::name)
                .sorted()
                .toList();
    }

    public String swarmName() {
        return book.roster().charter().name();
    }

    public boolean isRunning() throws IOException {
        return AdminClient.isRunning(path);
    }

    public void requireRunning() throws IOException {
        if (!isRunning()) {
            // The remedy for an unfinished upgrade has been told, and names the machine's options.
            throw new IOException("Shoal does not run on this machine."
                    + (UpgradeNote.isIn(path) ? "" : " Start it with: shoal " + command() + " --background"));
        }
    }

    /** @throws IOException if nothing runs there */
    public AdminClient orders() throws IOException {
        requireRunning();
        return new AdminClient(environment, path, "shoal " + Version.number());
    }

    public <R extends Reply> R give(Order<R> order) throws IOException {
        try (AdminClient orders = orders()) {
            return orders.give(order);
        }
    }
}
