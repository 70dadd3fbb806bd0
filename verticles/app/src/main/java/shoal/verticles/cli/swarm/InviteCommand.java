package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.codec.member.Roster;
import shoal.verticles.cli.common.TerminalQr;
import shoal.verticles.config.ProfileException;
import shoal.verticles.swarm.Orders;
import tools.jackson.databind.JsonNode;

/** Has the running {@code up} sign another invitation. */
@Command(name = "invite", description = "Make an invitation to this machine's swarm.", mixinStandardHelpOptions = true)
public final class InviteCommand implements Callable<Integer> {
    static final Duration VALID = Duration.ofHours(24);
    static final int USES = 10;

    private static final Pattern SPAN =
            Pattern.compile("(?i)\\s*([0-9]{1,6})\\s*(s|m|h|d)(ec|econds?|in|inutes?|ours?|ays?)?\\s*");
    private static final Duration LONGEST = Duration.ofDays(3650);

    private enum Offer {
        COMPUTE,
        ASK,
        FILES
    }

    @Option(
            names = "--right",
            paramLabel = "RIGHT",
            description =
                    "compute (the default: run layers, and ask), ask (only use the model) or files (only hand out its files).")
    private Offer right = Offer.COMPUTE;

    @Option(
            names = "--expires",
            paramLabel = "TIME",
            description = "How long it can be used, such as 30m, 24h (the default) or 7d. Memberships do not expire.")
    private String expires = VALID.toHours() + "h";

    @Option(
            names = "--uses",
            paramLabel = "N",
            description = "How many machines can join by it (default: ${DEFAULT-VALUE}).")
    private int uses = USES;

    @Option(names = "--json", description = "Print one JSON object.")
    private boolean json;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    @Override
    public Integer call() throws IOException {
        Duration valid = valid();
        if (uses < 1 || uses > Roster.MAX_MEMBERS) {
            throw new ProfileException("--uses is " + uses + ", allowed are 1.." + Roster.MAX_MEMBERS + ".");
        }
        JsonNode answer = store.find()
                .give(Orders.order("invite")
                        .put("right", right.name())
                        .put("seconds", valid.toSeconds())
                        .put("uses", uses));
        if (json) {
            System.out.println(answer);
        } else {
            print(
                    answer.path("code").asString(),
                    right.name().toLowerCase(Locale.ROOT) + ", " + expires.strip() + ", "
                            + (uses == 1 ? "one machine" : uses + " machines"));
        }
        return CommandLine.ExitCode.OK;
    }

    private Duration valid() {
        Matcher span = SPAN.matcher(expires);
        if (span.matches()) {
            String unit = span.group(2).toUpperCase(Locale.ROOT);
            Duration valid = Duration.parse((unit.equals("D") ? "P" : "PT") + span.group(1) + unit);
            if (valid.isPositive() && valid.compareTo(LONGEST) <= 0) {
                return valid;
            }
        }
        throw new ProfileException("--expires is '" + expires + "'; write a number and s, m, h or d, from 1s to "
                + LONGEST.toDays() + "d.");
    }

    /** The code goes to standard output, and never through a logger. */
    static void print(String code, String terms) {
        boolean draws = StatusText.isTerminal();
        System.out.println(
                "others join with:  shoal join " + code + "    (" + terms + (draws ? "; QR code below)" : ")"));
        if (draws) {
            System.out.print(TerminalQr.render(code));
        }
    }
}
