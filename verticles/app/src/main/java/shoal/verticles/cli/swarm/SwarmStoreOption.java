package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.verticles.cli.common.Version;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.swarm.Orders;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Finds the store of the swarm that a command is about. */
final class SwarmStoreOption {
    @Option(
            names = "--store",
            paramLabel = "DIR",
            description =
                    "The store of shoal up or shoal join (default: up or join in ~/.shoal when installed, else in models_cache).")
    private @Nullable Path named;

    /** A store with its swarm. */
    record Found(Path store, SwarmBook book, boolean running) {
        /** @throws ProfileException if nothing runs there */
        Orders orders() throws IOException {
            if (!running) {
                throw new IOException("\"" + book.roster().charter().name()
                        + "\" does not run on this machine. Start it with: shoal " + (book.isOwner() ? "up" : "join"));
            }
            return new Orders(store, "shoal " + Version.number());
        }

        JsonNode give(ObjectNode order) throws IOException {
            try (Orders orders = orders()) {
                return orders.give(order);
            }
        }
    }

    /** Of the two usual stores one that runs is preferred, and then the first. */
    Found find(String first, String second) throws IOException {
        var found = new ArrayList<Found>();
        List<Path> stores = named == null
                ? Stream.of(first, second)
                        .map(DefaultStore.ofProcess()::ofCommand)
                        .toList()
                : List.of(named);
        for (Path store : stores) {
            Optional<SwarmBook> book = SwarmBook.open(store);
            if (book.isPresent()) {
                found.add(new Found(store, book.get(), Orders.isRunning(store)));
            }
        }
        return found.stream()
                .min(Comparator.comparing(each -> !each.running()))
                .orElseThrow(
                        () -> new IOException(
                                "there is no swarm in "
                                        + (named == null
                                                ? stores.getFirst()
                                                        .toAbsolutePath()
                                                        .getParent()
                                                : named.toAbsolutePath())
                                        + ". Run this where shoal up or shoal join runs, or name its --store DIR, such as ~/.shoal/up."));
    }

    Found find() throws IOException {
        return find(MachineOptions.OWNER_STORE, MachineOptions.MEMBER_STORE);
    }
}
