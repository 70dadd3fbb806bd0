package shoal.testkit.lab;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** A home's network: each machine has a namespace, and a cable to one switch. The switch has a namespace too, so no packet leaves. */
public final class Switch implements AutoCloseable {
    /** Also the name of each machine's end of its cable. */
    public static final String NAME = "switch";

    /** No machine has this address. */
    public static final String ROUTER = "192.168.7.1";

    private final Namespaces namespaces = new Namespaces(NAME);
    private final List<String> machines = new ArrayList<>();
    private final Map<Integer, NoisyCable> cables = new HashMap<>();

    public Switch() throws IOException, InterruptedException {
        namespaces.run(NAME, "ip link add name lan up type bridge");
    }

    /** Why no such network can be made here, with the remedy. */
    public static Optional<String> whyNot() throws InterruptedException {
        try (var network = new Switch()) {
            network.add("trial");
            network.link("trial", Conditions.PERFECT.withRate(1_000_000, Duration.ofSeconds(1)));
            return Optional.empty();
        } catch (IOException | UncheckedIOException refused) {
            return Optional.of(
                    "network namespaces with limited links cannot be made here. Run it as root, on Linux with iproute2: "
                            + refused.getMessage());
        }
    }

    public Namespaces namespaces() {
        return namespaces;
    }

    /** @param machine of at most 15 letters, since its port has this name too */
    public synchronized void add(String machine) throws IOException, InterruptedException {
        namespaces.add(machine);
        machines.add(machine);
        namespaces.cable(machine, address(machine) + "/24", NAME, "");
        link(machine, Conditions.PERFECT);
    }

    /** They count from 192.168.7.2. */
    public synchronized String address(String machine) {
        return "192.168.7." + (2 + machines.indexOf(machine));
    }

    /** A machine that is cut off keeps its address and its carrier, as behind a failing repeater: its packets only get lost. */
    public synchronized void link(String machine, Conditions link) throws IOException, InterruptedException {
        Conditions noise = link.withRate(0, Duration.ZERO);
        String plug = link.loss() == 1
                ? "nomaster"
                : "master "
                        + (noise.equals(Conditions.PERFECT) ? "lan" : noisyBridge(machines.indexOf(machine), noise));
        namespaces.run(machine, rate(NAME, link));
        namespaces.run(NAME, rate(machine, link) + "; ip link set dev " + machine + " " + plug);
    }

    /** The kernel limits the rate, which costs a bench no processor time. */
    private static String rate(String device, Conditions link) {
        long burst = Math.clamp(link.bytesPerSecond() / 48, 8 << 10, 256 << 10);
        return link.bytesPerSecond() == 0
                ? "tc qdisc del dev " + device + " root || true"
                : "tc qdisc replace dev " + device + " root tbf rate " + link.bytesPerSecond() + "bps burst " + burst
                        + " limit " + (burst + link.queueBytes());
    }

    /** Returns a bridge from which a noisy cable leads to the switch. */
    private String noisyBridge(int port, Conditions noise) throws IOException, InterruptedException {
        NoisyCable cable = cables.get(port);
        if (cable == null) {
            cable = Namespaces.call(namespaces.threads(NAME), () -> new NoisyCable("near" + port, "far" + port));
            cables.put(port, cable);
            namespaces.run(
                    NAME,
                    "ip link add name noisy# up type bridge; ip link set near# master noisy# up; ip link set far# master lan up"
                            .replace("#", String.valueOf(port)));
        }
        cable.become(noise);
        return "noisy" + port;
    }

    public long receivedBytes(String machine) throws IOException, InterruptedException {
        return Namespaces.call(
                namespaces.threads(machine),
                () -> Files.readAllLines(Path.of("/proc/thread-self/net/dev")).stream()
                        .map(line -> line.strip().split("[:\\s]+"))
                        .filter(fields -> fields[0].equals(NAME))
                        .mapToLong(fields -> Long.parseLong(fields[1]))
                        .sum());
    }

    @Override
    public synchronized void close() throws IOException, InterruptedException {
        try (namespaces) {
            for (Map.Entry<Integer, NoisyCable> each : cables.entrySet()) {
                namespaces.run(NAME, "ip link del near" + each.getKey() + "; ip link del far" + each.getKey());
                each.getValue().close();
            }
        }
    }
}
