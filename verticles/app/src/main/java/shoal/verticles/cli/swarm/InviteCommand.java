package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import shoal.codec.base.Hash256;
import shoal.codec.wire.Right;
import shoal.core.member.InvitationCode;
import shoal.core.member.Ledger;
import shoal.core.member.Roster;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.InstallLine;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Has the running {@code up} sign another invitation; lists and withdraws the earlier ones. */
@Command(
        name = "invite",
        description = "Make, list or withdraw invitations to this machine's swarm.",
        mixinStandardHelpOptions = true)
public final class InviteCommand implements Callable<Integer> {
    static final Duration VALID = Duration.ofHours(24);
    static final int USES = 10;

    private static final Pattern SPAN =
            Pattern.compile("(?i)\\s*([0-9]{1,6})\\s*(s|m|h|d)(ec|econds?|in|inutes?|ours?|ays?)?\\s*");
    private static final Duration LONGEST = Duration.ofDays(3650);

    private static final int LEAST_ID_DIGITS = 4;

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

    @Option(
            names = "--no-standby",
            description =
                    "Its holder never stands by or coordinates, which would show it all text. It cannot replace this machine then.")
    private boolean withoutStandby;

    @Option(
            names = "--other-home",
            description =
                    "It is for a machine outside this network. The router is asked for a port, which stays open while such an invitation or member exists.")
    private boolean otherHome;

    @Option(names = "--qr", description = "Draw the QR code also where the terminal seems too small for it.")
    private boolean qr;

    @Option(
            names = "--page",
            description = "Print an address under which this machine's page can invite. It holds until Shoal ends.")
    private boolean page;

    @Option(
            names = "--install",
            description = "Print a line that installs Shoal from here on a machine of the local network, and joins.")
    private boolean install;

    @Option(names = "--list", description = "List the open invitations, and those by which the members came.")
    private boolean list;

    @Option(
            names = "--withdraw",
            paramLabel = "ID|CODE|all",
            description = "Let no further machine join by an invitation, or by any.")
    private @Nullable String withdrawn;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    private final Environment environment;

    InviteCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (page) {
            requireAlone("--page");
            String address = store.find().give(new Order.Page()).ownPage();
            if (address == null) {
                throw new IOException("this machine has no page. Use shoal invite without --page.");
            }
            environment.println(
                    jsonOption.isJson() ? JsonMapper.shared().createObjectNode().put("page", address) : address);
        } else if (list) {
            requireAlone("--list");
            list(store.find().book());
        } else if (withdrawn != null) {
            requireAlone("--withdraw");
            withdraw(store.find(), withdrawn.strip());
        } else {
            invite();
        }
        return CommandLine.ExitCode.OK;
    }

    private void requireAlone(String option) {
        for (String other : List.of(
                "--right",
                "--expires",
                "--uses",
                "--no-standby",
                "--other-home",
                "--install",
                "--list",
                "--withdraw")) {
            if (!other.equals(option) && spec.commandLine().getParseResult().hasMatchedOption(other)) {
                throw new ProfileException(option + " does not go with " + other + ". Leave one of them out.");
            }
        }
    }

    private void invite() throws IOException, InterruptedException {
        Duration valid = valid();
        if (uses < 1 || uses > Roster.MAX_MEMBERS) {
            throw new ProfileException("--uses is " + uses + ", allowed are 1.." + Roster.MAX_MEMBERS + ".");
        }
        MachineStore found = store.find();
        Reply.Invitation answer = found.give(new Order.Invite(
                Right.valueOf(right.name()), valid.toSeconds(), uses, !withoutStandby, otherHome ? true : null));
        if (install) {
            tellInstall(found, answer);
        } else if (jsonOption.isJson()) {
            environment.println(OrderCodec.json(answer));
        } else {
            InvitationText.print(
                    environment,
                    answer.code(),
                    right.name().toLowerCase(Locale.ROOT) + ", " + expires.strip() + ", "
                            + (uses == 1 ? "one machine" : uses + " machines"),
                    environment.err(), // Scripts take the code from the one line of standard output.
                    InvitationText.sees(
                            Right.valueOf(right.name()),
                            !withoutStandby,
                            found.book().roster().charter().isPrivate()),
                    qr ? -1 : 1);
        }
    }

    private void tellInstall(MachineStore found, Reply.Invitation invitation) throws IOException, InterruptedException {
        KernelOffer.make(environment, !jsonOption.isJson());
        Reply.ProgramOffer offer = found.give(new Order.OfferProgram(String.valueOf(invitation.id())));
        String line = InstallLine.forBash(offer, invitation.code());
        String powershell = InstallLine.forPowerShell(offer, invitation.code());
        if (jsonOption.isJson()) {
            environment.println(((ObjectNode) OrderCodec.json(invitation))
                    .put("line", line)
                    .put("powershell_line", powershell)
                    .put("jar", InstallLine.address(offer) + "/lib/shoal.jar")
                    .put("jar_sha256", offer.jarHash()));
            return;
        }
        Terminal.noteWrapped(
                environment,
                "Paste this line into a terminal of the other machine, on Linux or macOS. It holds for "
                        + expires.strip() + ", or until Shoal ends here. "
                        + InvitationText.sees(
                                        Right.valueOf(right.name()),
                                        !withoutStandby,
                                        found.book().roster().charter().isPrivate())
                                .replace('\n', ' '));
        environment.note("");
        environment.println(line);
        environment.note("\nOn Windows, paste this one into PowerShell instead:\n\n" + powershell);
    }

    private void list(LocalSwarmRecords book) {
        long now = book.clock().instant().getEpochSecond();
        ArrayNode all = InvitationText.list(new Administrator(book).ledger(), book.roster(), now);
        environment.println(
                jsonOption.isJson() ? all.toString() : InvitationText.table(all, now, TerminalSize.now(environment)));
    }

    /** It works while nothing runs too, so that a leaked code need not be valid for a moment after the next start. */
    private void withdraw(MachineStore found, String typed) throws IOException {
        List<Ledger.Entry> meant = meant(found.book(), typed);
        Set<Hash256> tickets =
                meant.stream().map(entry -> entry.invitation().ticket()).collect(Collectors.toSet());
        if (found.isRunning()) {
            found.give(new Order.Withdraw(tickets.stream().map(Hash256::toHex).toList()));
        } else {
            try (FileChannel lock = SeedLinks.tryLock(found.path())) {
                if (lock == null) {
                    throw new IOException("this machine's swarm is still starting. Try again in a moment.");
                }
                new Administrator(LocalSwarmRecords.open(found.path()).orElseThrow()).withdraw(tickets);
            }
        }
        List<String> ids = meant.stream().map(entry -> entry.invitation().id()).toList();
        List<String> members = meant.stream()
                .flatMap(entry -> InvitationText.members(entry, found.book().roster()).stream())
                .distinct()
                .toList();
        if (jsonOption.isJson()) {
            ObjectNode told = JsonMapper.shared().createObjectNode();
            ids.forEach(told.putArray("withdrawn")::add);
            members.forEach(told.putArray("members")::add);
            environment.println(told);
            return;
        }
        environment.println(ids.isEmpty() ? "No invitation was open." : "withdrawn: " + String.join(", ", ids));
        if (!members.isEmpty()) {
            environment.println("Members that came by " + (ids.size() == 1 ? "it" : "them")
                    + " stay until shoal remove: " + String.join(", ", members));
        }
    }

    private static List<Ledger.Entry> meant(LocalSwarmRecords book, String typed) {
        List<Ledger.Entry> all = new Administrator(book).ledger().entries();
        if (typed.equalsIgnoreCase("all")) {
            long now = book.clock().instant().getEpochSecond();
            return all.stream()
                    .filter(entry -> entry.state(now) == Ledger.State.OPEN)
                    .toList();
        }
        String id = InvitationCode.isMeant(typed)
                ? Hash256.sha256(InvitationCode.parse(typed).ticket().duplicate())
                        .toHex()
                : typed.toLowerCase(Locale.ROOT);
        List<Ledger.Entry> meant = all.stream()
                .filter(entry -> id.length() >= LEAST_ID_DIGITS
                        && entry.invitation().ticket().toHex().startsWith(id))
                .toList();
        if (meant.size() != 1) {
            throw new ProfileException(
                    (meant.isEmpty() ? "this swarm has no invitation '" : "several invitations begin with '") + typed
                            + "'. Give an id of shoal invite --list, a code, or all.");
        }
        return meant;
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
}
