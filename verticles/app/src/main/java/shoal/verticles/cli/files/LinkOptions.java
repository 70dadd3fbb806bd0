package shoal.verticles.cli.files;

import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.environment.Environment;

/** How a model is fetched from a magnet link or a .torrent file. */
public final class LinkOptions {
    @Mixin
    private final PublicOption publicOption = new PublicOption();

    @Option(
            names = "--stall-seconds",
            paramLabel = "N",
            description = "Give a link's download up when nothing has come for so long (default: 120).")
    private @Nullable Integer stallSeconds;

    private final Environment environment;

    LinkOptions(Environment environment) {
        this.environment = environment;
    }

    LinkAccess access() {
        return new LinkAccess(
                environment,
                reader -> {
                    publicOption.applyTo(reader);
                    reader.option("--stall-seconds", "torrent.stallSeconds", stallSeconds);
                },
                null,
                true);
    }
}
