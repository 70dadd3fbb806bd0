package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Right;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.SecretOption;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.client.NodeAdminClient;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.Order;
import shoal.verticles.service.PidFile;
import tools.jackson.databind.json.JsonMapper;

/** Pauses a node because the machine's owner needs it, or resumes it. */
public abstract class RestCommand implements Callable<Integer> {
    private final Environment environment;
    private final boolean rest;

    @Option(names = "--config", paramLabel = "FILE", description = "The node's profile, which names its store.")
    private @Nullable Path config;

    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "The store of up, join or a node. Default: " + DefaultStore.HELP)
    private @Nullable Path store;

    @Option(
            names = "--at",
            paramLabel = "HOST:PORT",
            description =
                    "The machine's page, or a node's QUIC address. From another machine only with the node's key, from --store.")
    private @Nullable String at;

    @Mixin
    private final SecretOption secretOption = new SecretOption();

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    RestCommand(Environment environment, boolean rest) {
        this.environment = environment;
        this.rest = rest;
    }

    @Override
    public Integer call() throws IOException {
        if (at != null && at.contains("://")) {
            requireOwnPage(at);
            at = null;
        }
        MachineStore machine =
                config == null && at == null && PidFile.read(directory()).isEmpty()
                        ? MachineStore.find(environment, store, MachineStore.OWNER, MachineStore.MEMBER)
                                .orElse(null)
                        : null;
        if (machine != null) {
            requireRelief(machine);
        }
        Path directory = machine == null ? directory() : LocalSwarmRecords.files(machine.path());
        PidFile note = at == null ? running(directory) : null;
        Endpoint target = note == null ? Endpoint.parse(String.valueOf(at)) : note.quic();
        Path secret = secretOption.file();
        if (secret == null && note != null && note.secretFile() != null) {
            secret = Path.of(note.secretFile());
        }
        Path key = directory.resolve("identity.pem");
        Identity identity = Files.isReadable(key) ? Identity.loadOrCreate(key) : Identity.create();
        LivenessFrame.Rested answer = NodeAdminClient.rest(
                environment,
                target,
                rest,
                identity,
                secret == null ? null : ClusterSecret.read(secret),
                "shoal " + Version.number());
        String who = machine == null ? "The node at " + target : machine.book().name();
        if (jsonOption.isJson()) {
            var line = new LinkedHashMap<String, Object>();
            line.put("node", target.toString());
            line.put("state", answer.availability().text());
            line.put("handed_over", answer.relieved());
            environment.println(JsonMapper.shared().writeValueAsString(line));
        } else if (!rest) {
            environment.println(who + " takes work again.");
        } else if (answer.relieved()) {
            environment.println(who + " rests: others have its work, its files stay.");
        }
        if (rest && !answer.relieved()) {
            environment.note(
                    "shoal: " + (machine == null ? "the node at " + target : who)
                            + " takes no new work, but no other node took its layers over within cluster.drainSeconds. Start another node, or wait and ask again.");
            return CommandLine.ExitCode.SOFTWARE;
        }
        return CommandLine.ExitCode.OK;
    }

    /** Only its own user may pause a machine, so a page's address can only be this one's. */
    private void requireOwnPage(String page) throws IOException {
        URI named = SwarmHttpClient.parse(page);
        MachineStore own = MachineStore.find(environment, store, MachineStore.OWNER, MachineStore.MEMBER)
                .orElse(null);
        InetAddress host = InetAddress.getByName(named.getHost());
        if (own == null
                || !(host.isLoopbackAddress() || NetworkInterface.getByInetAddress(host) != null)
                || !Objects.toString(own.give(new Order.Page()).page(), "").endsWith(":" + named.getPort())) {
            throw new IOException(named
                    + " is not the page of this machine. Run the command on that machine, or name its --store DIR.");
        }
    }

    private void requireRelief(MachineStore machine) throws IOException {
        machine.requireRunning();
        LocalSwarmRecords book = machine.book();
        if (rest
                && book.roster().members().stream()
                        .noneMatch(other -> !other.id().equals(book.machine())
                                && other.right().includes(Right.COMPUTE))) {
            throw new IOException("no other machine of \"" + machine.swarmName()
                    + "\" computes, so none can take this one's work. To end it: shoal down");
        }
    }

    private Path directory() {
        var reader = environment.profileReader();
        if (config != null) {
            reader.file(config);
        }
        if (store != null) {
            reader.storeDirectory(store);
        }
        return reader.read().store().directoryPath();
    }

    private static PidFile running(Path directory) throws IOException {
        PidFile note = PidFile.read(directory)
                .orElseThrow(() -> new IOException("no process has " + directory.toAbsolutePath()
                        + " open. Name the node's store with --store DIR, or its address with --at HOST:PORT."));
        if (!note.role().equals("node")) {
            throw new IOException(directory.toAbsolutePath() + " belongs to a " + note.role()
                    + ", which computes nothing; only a node can rest.");
        }
        return note;
    }

    /** {@code shoal pause} */
    @Command(
            name = "pause",
            description = "Let this machine rest: others take its work over, and it keeps its files.",
            mixinStandardHelpOptions = true)
    public static final class Pause extends RestCommand {
        Pause(Environment environment) {
            super(environment, true);
        }
    }

    /** {@code shoal resume} */
    @Command(name = "resume", description = "Let this machine take work again.", mixinStandardHelpOptions = true)
    public static final class Resume extends RestCommand {
        Resume(Environment environment) {
            super(environment, false);
        }
    }
}
