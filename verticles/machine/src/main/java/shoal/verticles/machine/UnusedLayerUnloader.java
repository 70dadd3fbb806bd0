package shoal.verticles.machine;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.core.lifecycle.Runner;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;

/**
 * Drops the layers of the models that have left the swarm's memory, whichever coordinator had them loaded. They stay while any coordinator
 * still watches this node for that model, since a coordinator's orders can come before the plan does. One event loop.
 */
final class UnusedLayerUnloader {
    private final CommandBus bus;
    private final Consumer<Set<String>> listener;
    private final Map<String, Hash256> roots = new HashMap<>();

    /** Layers of any other file were loaded by a role or a program, and are left to it. */
    private final Set<Hash256> managed = new HashSet<>();

    private Set<String> planned = Set.of();
    private Set<Hash256> watched = Set.of();
    private Set<Hash256> used = Set.of();
    private Set<String> held = Set.of();

    /** @param listener is told the models of which layers are here, at each change */
    UnusedLayerUnloader(CommandBus bus, Consumer<Set<String>> listener) {
        this.bus = bus;
        this.listener = listener;
    }

    void start() {
        bus.listen(BusAddresses.STAGES_CHANGED, _ -> sweep());
        bus.listen(BusAddresses.WATCHED, now -> {
            watched = now;
            sweep();
        });
    }

    void learn(String file, Runner runner) {
        if (runner.weights() instanceof Hash256 root && !root.equals(roots.put(file, root))) {
            managed.add(root);
            sweep();
        }
    }

    void keep(Set<String> files) {
        planned = files;
        sweep();
    }

    private void sweep() {
        bus.ask(BusAddresses.LOADED, new StageMessage.AskLoaded()).onSuccess(this::sweep);
    }

    private void sweep(StageMessage.Loaded loaded) {
        var files = new HashMap<Hash256, String>();
        roots.forEach((file, root) -> {
            if (planned.contains(file)) {
                files.put(root, file);
            }
        });
        Set<Hash256> before = used;
        used = managed.stream()
                .filter(root -> files.containsKey(root) || watched.contains(root))
                .collect(Collectors.toSet());
        before.stream().filter(root -> !used.contains(root)).forEach(root -> bus.tell(BusAddresses.UNLOADED, root));
        var now = new HashSet<String>();
        for (StageMessage.LoadedShard shard : loaded.shards()) {
            Hash256 root = shard.piecesRoot();
            if (managed.contains(root) && shard.shardId() instanceof Integer id) {
                now.add(files.getOrDefault(root, root.toShortHex()));
                if (!used.contains(root)) {
                    bus.ask(BusAddresses.UNLOAD_SHARD, new Command.UnloadShard(id, shard.layers(), root));
                }
            }
        }
        if (!now.equals(held)) {
            held = now;
            listener.accept(Set.copyOf(now));
        }
    }
}
