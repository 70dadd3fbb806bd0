package shoal.verticles.cli.files;

import picocli.CommandLine.Option;
import shoal.verticles.config.ProfileReader;

/** The user's consent to a torrent's public swarm. */
public final class PublicOption {
    @Option(
            names = "--public",
            description =
                    "Be a peer of torrent clients: use trackers and the Mainline DHT, where anybody sees this machine's address and the files' hashes.")
    private boolean isGiven;

    public boolean isGiven() {
        return isGiven;
    }

    public void applyTo(ProfileReader reader) {
        reader.flag("--public", "torrent.public", isGiven);
    }
}
