package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.codec.wire.Role;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.PublicOption;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.Machine;
import shoal.verticles.launcher.RoleMembership;

/** Runs this machine in one role until it is told to end. Options are short names for keys of the profile. */
public abstract class RoleCommand implements Callable<Integer> {
    private final Environment environment;
    private final Role role;

    @Mixin
    private final RoleOptions options = new RoleOptions();

    @Option(names = "--port", paramLabel = "N", description = "quic.port: UDP port, 0 for any free one.")
    private @Nullable String port;

    @Option(
            names = "--bootstrap",
            paramLabel = "ADDRESS",
            description = "bootstrap: host:port, or a multiaddr whose port is read as QUIC's.")
    private @Nullable List<String> bootstrap;

    @Option(
            names = "--link",
            paramLabel = "LINK",
            description = "torrent.links: a magnet link or .torrent file to fetch the model from.")
    private @Nullable List<String> links;

    @Mixin
    private final PublicOption publicOption = new PublicOption();

    @Option(names = "--transport", paramLabel = "quic", description = "The transport; there is only quic.")
    private @Nullable String transport;

    @Option(names = "--events", hidden = true)
    private boolean events;

    @Option(names = "--exit-with-stdin", hidden = true)
    private boolean exitWithStandardInput;

    RoleCommand(Environment environment, Role role) {
        this.environment = environment;
        this.role = role;
    }

    /** More options of the role. */
    void apply(ProfileReader reader) {}

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (transport != null && !transport.equals("quic")) {
            throw new ProfileException("--transport is '" + transport + "', allowed is quic.");
        }
        Profile profile = profile();
        if (profile.role() != null && !profile.role().equals(role.text())) {
            throw new ProfileException("the profile's role is " + profile.role() + ", the command is " + role.text()
                    + ". Use one of them for both.");
        }
        if (environment.log().askedLevel() == null) {
            ConsoleLog.setLevel(environment, profile.log().level());
        }
        if (role == Role.NODE) {
            VectorModule.requireFor(profile.compute().kernels());
        }
        var membership = new RoleMembership(role, events ? environment.out() : null);
        try (var machine = new Machine(environment, profile, membership, "shoal " + Version.number())) {
            if (exitWithStandardInput) {
                Thread.ofPlatform().daemon().name("standard input").start(() -> endWithStandardInput(machine));
            }
            machine.start();
            throw new IOException(machine.failure().get());
        } catch (ExecutionException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    private void endWithStandardInput(Machine machine) {
        if (!awaitDetach()) {
            machine.hurry(); // The parent process is gone.
            environment.lifetime().exit(0);
        }
    }

    /** Returns true at the line {@code detach}, and false when standard input closes. */
    private boolean awaitDetach() {
        try {
            int read;
            do {
                read = environment.in().read();
            } while (read >= 0 && read != 'd');
            return read >= 0;
        } catch (IOException closed) {
            return false;
        }
    }

    private Profile profile() {
        return options.read(environment, reader -> {
            reader.option("--port", "quic.port", number("--port", port))
                    .option("--bootstrap", "bootstrap", bootstrap)
                    .option("--link", "torrent.links", links);
            publicOption.applyTo(reader);
            apply(reader);
        });
    }

    static @Nullable Integer number(String option, @Nullable String value) {
        try {
            return value == null ? null : Integer.valueOf(value);
        } catch (NumberFormatException notANumber) {
            throw new ProfileException(option + " is '" + value + "', which is no whole number.");
        }
    }

    /** {@code shoal rendezvous} */
    @Command(
            name = "rendezvous",
            description = "Run a rendezvous: the cluster's bootstrap address, which seeds a directory of shards.",
            mixinStandardHelpOptions = true)
    public static final class Rendezvous extends RoleCommand {
        @Option(names = "--seed-dir", paramLabel = "DIR", description = "store.seedDirectory: files to seed.")
        private @Nullable String seedDirectory;

        @Option(
                names = "--tracker",
                description = "tracker.enabled: be a tracker too, and seed there to tabs and torrent clients.")
        private boolean tracker;

        Rendezvous(Environment environment) {
            super(environment, Role.RENDEZVOUS);
        }

        @Override
        void apply(ProfileReader reader) {
            reader.option("--seed-dir", "store.seedDirectory", seedDirectory);
            reader.flag("--tracker", "tracker.enabled", tracker);
        }
    }

    /** {@code shoal node} */
    @Command(
            name = "node",
            description = "Run a node, which fetches shards, seeds them, and computes their layers.",
            mixinStandardHelpOptions = true)
    public static final class Node extends RoleCommand {
        @Option(names = "--shard-id", paramLabel = "N", description = "shard.id: pin this node to a shard.")
        private @Nullable String shardId;

        @Option(names = "--total-shards", paramLabel = "N", description = "shard.total: how many shards there are.")
        private @Nullable String totalShards;

        @Option(
                names = "--shards-dir",
                paramLabel = "DIR",
                description = "store.shardsDirectory: where finished shards lie.")
        private @Nullable String shardsDirectory;

        @Option(
                names = "--device",
                paramLabel = "NAME",
                description = "compute.device: auto, cpu, or one that doctor lists, such as vulkan:0.")
        private @Nullable String device;

        @Option(
                names = "--device-layers",
                paramLabel = "N",
                description = "How many of a stage's layers devices take, the CPU the rest; auto for as many as fit.")
        private @Nullable String deviceLayers;

        @Option(names = "--threads", paramLabel = "N", description = "compute.threads: 0 for one a core.")
        private @Nullable String threads;

        @Option(
                names = "--max-memory",
                paramLabel = "BYTES",
                description = "compute.memoryBytes: most that layers and KV cache may take, such as 6G.")
        private @Nullable String maxMemory;

        @Mixin
        private final ExpertOptions experts = new ExpertOptions();

        @Option(names = "--enable-torrent", description = "torrent.enabled: fetch missing shards from peers.")
        private boolean enableTorrent;

        @Option(
                names = "--look-in",
                paramLabel = "DIR",
                arity = "1..*",
                description = "store.lookIn: directories whose GGUF files are used before anything is fetched.")
        private @Nullable List<String> lookIn;

        @Option(
                names = "--web-seed",
                paramLabel = "URL",
                arity = "1..*",
                description = "torrent.webSeeds: web servers to fetch from as a last resort.")
        private @Nullable List<String> webSeeds;

        Node(Environment environment) {
            super(environment, Role.NODE);
        }

        @Override
        void apply(ProfileReader reader) {
            reader.option("--shard-id", "shard.id", number("--shard-id", shardId));
            reader.option("--total-shards", "shard.total", number("--total-shards", totalShards));
            reader.option("--shards-dir", "store.shardsDirectory", shardsDirectory);
            reader.option("--device", "compute.device", device);
            reader.option("--device-layers", "compute.deviceLayers", deviceLayers);
            reader.option("--threads", "compute.threads", number("--threads", threads));
            if (maxMemory != null) {
                reader.option("--max-memory", "compute.memoryBytes", Amounts.bytes("--max-memory", maxMemory));
            }
            experts.apply(reader);
            reader.flag("--enable-torrent", "torrent.enabled", enableTorrent);
            reader.option("--look-in", "store.lookIn", lookIn);
            reader.option("--web-seed", "torrent.webSeeds", webSeeds);
        }
    }

    /** {@code shoal coordinator} */
    @Command(
            name = "coordinator",
            description = "Run a coordinator, which places layers on nodes and serves the HTTP APIs.",
            mixinStandardHelpOptions = true)
    public static final class Coordinator extends RoleCommand {
        @Option(
                names = "--model",
                paramLabel = "NAME",
                description = "coordinator.model: which model of the bootstrap's, or a magnet link or .torrent file.")
        private @Nullable String model;

        @Option(
                names = "--standby",
                description =
                        "coordinator.standby: while another coordinator works for the model, stand by; take over when it is lost.")
        private boolean standby;

        @Option(
                names = "--mmproj",
                paramLabel = "NAME",
                description = "coordinator.mmproj: which projector of the bootstrap's, or none.")
        private @Nullable String mmproj;

        @Option(
                names = "--chat-template",
                paramLabel = "FILE",
                description = "coordinator.chatTemplate: a Jinja chat template, instead of the model's own.")
        private @Nullable String chatTemplate;

        Coordinator(Environment environment) {
            super(environment, Role.COORDINATOR);
        }

        @Override
        void apply(ProfileReader reader) {
            reader.option("--model", "coordinator.model", model);
            reader.option("--mmproj", "coordinator.mmproj", mmproj);
            reader.option("--chat-template", "coordinator.chatTemplate", chatTemplate);
            reader.flag("--standby", "coordinator.standby", standby);
        }
    }
}
