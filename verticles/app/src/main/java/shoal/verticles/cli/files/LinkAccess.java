package shoal.verticles.cli.files;

import java.io.BufferedReader;
import java.io.Console;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.config.Links;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;

/** The profile keys that a link is fetched with, and whether the user has allowed torrent.public. */
public final class LinkAccess {
    private final Environment environment;
    private final Consumer<ProfileReader> keys;
    private final @Nullable String remedy;
    private final boolean mayAsk;
    private boolean granted;

    /**
     * @param remedy ends the line that refuses a link which needs torrent.public; null for a command that takes --public
     * @param mayAsk whether a user at a terminal is asked instead
     */
    public LinkAccess(Environment environment, Consumer<ProfileReader> keys, @Nullable String remedy, boolean mayAsk) {
        this.environment = environment;
        this.keys = keys;
        this.remedy = remedy;
        this.mayAsk = mayAsk;
    }

    /** For commands without options for links. */
    static LinkAccess usual(Environment environment) {
        return new LinkAccess(environment, _ -> {}, "Fetch it first with shoal fetch --public.", true);
    }

    /** Whether the user has answered yes. */
    public boolean isGranted() {
        return granted;
    }

    ProfileReader settings() {
        var reader = environment.profileReader();
        keys.accept(reader);
        return granted ? reader.option("the answer", "torrent.public", true) : reader;
    }

    boolean isPublic() {
        return settings().read().torrent().isPublic();
    }

    /** @throws ProfileException unless the user allows it */
    void requirePublic(TorrentLink link) throws IOException {
        boolean mayBeCut = link.info() == null && link.trackers().isEmpty();
        String why = link.label() + " is not on this machine, and its link names no peer (x.pe=) or web seed (ws=)"
                + (mayBeCut ? "; outside quotes a shell cuts a link at the first &. " : ". ");
        Console console = environment.streams().console();
        if (!mayAsk || console == null || !console.isTerminal()) {
            throw new ProfileException(
                    why + (remedy == null ? Links.publicRemedy(link) : remedy + " " + Links.WHAT_OTHERS_SEE));
        }
        environment
                .err()
                .print(ErrorLine.printable(why) + "\n" + Links.WHAT_OTHERS_SEE + "\nLook for peers in public? [y/N] ");
        environment.err().flush();
        String answer = new BufferedReader(new InputStreamReader(environment.in(), StandardCharsets.UTF_8)).readLine();
        granted = answer != null && answer.strip().matches("(?i)y|yes");
        if (!granted) {
            throw new ProfileException(
                    "no tracker or peer was contacted. To fetch it in private, add &x.pe=HOST:PORT or &ws=URL to the link.");
        }
    }
}
