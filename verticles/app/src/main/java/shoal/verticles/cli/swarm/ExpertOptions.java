package shoal.verticles.cli.swarm;

import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.ProfileReader;

/** What a machine or a node does with a mixture's experts. */
final class ExpertOptions {
    @Option(
            names = "--hold-experts",
            paramLabel = "LIST",
            description =
                    "compute.holdExperts: which experts of each layer this machine keeps for others, such as 0-3, even or all.")
    private @Nullable String held;

    @Option(
            names = "--expert-bytes",
            paramLabel = "BYTES",
            description =
                    "compute.expertBytes: most memory for the experts of a mixture, such as 4G; the others come when a token needs them.")
    private @Nullable String bytes;

    void apply(ProfileReader reader) {
        if (bytes != null) {
            reader.option("--expert-bytes", "compute.expertBytes", Amounts.bytes("--expert-bytes", bytes));
        }
        reader.option("--hold-experts", "compute.holdExperts", held);
    }
}
