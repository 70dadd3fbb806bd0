package shoal.verticles.cli.files;

import java.util.List;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.verticles.config.Links;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;

/** The options by which {@code seed} and {@code fetch} take part in a torrent's public swarm. */
final class PublicOptions {
    @Mixin
    private final PublicOption publicOption = new PublicOption();

    @Option(
            names = "--tracker",
            paramLabel = "URL",
            description =
                    "With --public: a tracker to announce at (http, https, udp, ws, wss); may be given several times.")
    private List<String> trackers = List.of();

    @Option(names = "--no-dht", description = "With --public: keep out of the Mainline DHT, and use trackers alone.")
    private boolean withoutDht;

    @Option(
            names = "--torrent-port",
            paramLabel = "N",
            description = "With --public: TCP and UDP port for torrent clients; 0, the default, for any free one.")
    private int port;

    @Mixin
    private final SetOption set = new SetOption();

    boolean isPublic() {
        return publicOption.isGiven() || set.assignments().contains("torrent.public=true");
    }

    void applyTo(ProfileReader settings) {
        if (!isPublic() && (!trackers.isEmpty() || port != 0)) {
            throw new ProfileException((port != 0 ? "--torrent-port" : "--tracker")
                    + " needs --public; add --no-dht to use trackers alone. " + Links.WHAT_OTHERS_SEE);
        }
        if (isPublic()) {
            settings.option("--public", "torrent.public", true)
                    .option("--tracker", "torrent.trackers", trackers)
                    .option("--no-dht", "torrent.dht", !withoutDht)
                    .option("--torrent-port", "torrent.port", port);
        }
        set.assignments().forEach(settings::set);
    }
}
