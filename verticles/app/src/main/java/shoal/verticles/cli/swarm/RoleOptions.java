package shoal.verticles.cli.swarm;

import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.cli.files.SetOption;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;

/** The profile of a role, which {@code doctor} checks with the same options. */
final class RoleOptions {
    @Option(
            names = "--config",
            paramLabel = "FILE",
            description = "A JSON profile, or a built-in one: node, coordinator or rendezvous.")
    private @Nullable Path config;

    @Option(names = "--listen-addr", paramLabel = "HOST", description = "quic.host: address to listen on.")
    private @Nullable String listenAddress;

    @Option(
            names = "--advertise-addr",
            paramLabel = "HOST[:PORT]",
            description = "quic.advertise: where others reach this machine.")
    private @Nullable List<String> advertise;

    @Option(
            names = "--relay",
            paramLabel = "HOST[:PORT]",
            description = "relay.use: a rendezvous that both sides can reach, for machines behind routers.")
    private @Nullable List<String> relays;

    @Option(names = "--cluster", paramLabel = "NAME", description = "cluster.name")
    private @Nullable String cluster;

    @Mixin
    private final SetOption set = new SetOption();

    /** @param own sets the keys of the command's other options */
    Profile read(Environment environment, Consumer<ProfileReader> own) {
        var reader = environment.profileReader();
        if (config != null) {
            reader.file(config);
        }
        own.accept(reader.option("--listen-addr", "quic.host", listenAddress)
                .option("--advertise-addr", "quic.advertise", advertise)
                .option("--relay", "relay.use", relays)
                .option("--cluster", "cluster.name", cluster));
        set.assignments().forEach(reader::set);
        return reader.read();
    }
}
