package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.Machine;
import shoal.verticles.proof.VerdictFolder;

/** Three nodes and a coordinator in this process, with the shipped profiles. They reach each other by QUIC. */
final class AuditedSwarm implements AutoCloseable {
    private static final Duration PATIENCE = Duration.ofSeconds(120);
    private static final int NODES = 3;

    private final LocalSwarm swarm;
    private final GenerateClient client = new GenerateClient(Environment.ofProcess(), null, "bench");
    private final Map<NodeId, Liar> liars = new HashMap<>();
    private final String cluster = "cluster.name=liars-" + UUID.randomUUID();
    private @Nullable Machine coordinator;

    AuditedSwarm(Path directory) {
        swarm = new LocalSwarm(Environment.ofProcess(), directory, "bench");
    }

    /** @param seeds a folder with the model @param vocabulary 0 for nodes that cannot lie */
    void start(Path seeds, int vocabulary) throws IOException, InterruptedException {
        start(Role.RENDEZVOUS, "rendezvous", "store.seedDirectory=" + seeds);
        for (int i = 0; i < NODES; i++) {
            var liar = new Liar(vocabulary);
            if (vocabulary > 0) {
                swarm.aroundKernels("node" + i, liar::around);
            }
            liars.put(
                    start(Role.NODE, "node" + i, "compute.threads=1")
                            .running()
                            .peers()
                            .nodeId(),
                    liar);
        }
    }

    /** Replaces the coordinator by one with these keys. */
    void coordinate(String... keys) throws IOException, InterruptedException {
        if (coordinator != null) {
            swarm.stop(coordinator);
        }
        var all = new ArrayList<>(List.of(
                "api.enabled=false",
                "coordinator.nodes=" + NODES,
                "coordinator.warmUpSeconds=0",
                "coordinator.drafting=false"));
        all.addAll(List.of(keys));
        coordinator = start(Role.COORDINATOR, "coordinator", all.toArray(String[]::new));
        swarm.awaitServing(coordinator);
    }

    private Machine start(Role role, String name, String... keys) throws IOException, InterruptedException {
        return swarm.start(role, name, profile -> {
            profile.set(cluster)
                    .set("quic.port=0")
                    .set("cluster.eventBus=false")
                    .set("compute.device=cpu");
            Stream.of(keys).forEach(profile::set);
        });
    }

    Liar liar(NodeId node) {
        return Objects.requireNonNull(liars.get(node));
    }

    Set<NodeId> nodes() {
        return liars.keySet();
    }

    GenerateClient.Answer generate(GenerationFrame.Generate request) {
        return client.generate(running().peers().advertised(), request, _ -> {});
    }

    StatusMessage.SwarmState state() {
        return running()
                .bus()
                .ask(BusAddresses.SWARM_STATE, new StatusMessage.AskSwarm(true))
                .toCompletionStage()
                .toCompletableFuture()
                .join();
    }

    /** Lets nodes in again as an owner would, and waits until the coordinator has noticed. */
    void pardon(List<NodeId> nodes) throws IOException, InterruptedException {
        for (NodeId node : nodes) {
            Files.delete(VerdictFolder.of(Objects.requireNonNull(coordinator).profile())
                    .verdictOf(node));
        }
        long until = System.nanoTime() + PATIENCE.toNanos();
        for (StatusMessage.SwarmState state = state();
                !state.ready() || !state.audits().liars().isEmpty();
                state = state()) {
            if (System.nanoTime() > until) {
                throw new IOException("the barred nodes were not let in again: " + state.trouble());
            }
            Thread.sleep(100);
        }
    }

    private Machine.Running running() {
        return Objects.requireNonNull(coordinator).running();
    }

    @Override
    public void close() {
        client.close();
        swarm.close();
    }
}
