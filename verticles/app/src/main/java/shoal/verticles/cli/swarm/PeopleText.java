package shoal.verticles.cli.swarm;

import java.io.PrintStream;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.core.people.Device;
import shoal.core.people.People;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalQr;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.SwarmCertificates;
import shoal.verticles.identity.SwarmNames;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.order.Reply;

/** Lays the replies to {@code shoal people} out for a terminal. */
final class PeopleText {
    private PeopleText() {}

    /** The key or link is the one line of standard output, for scripts. In a terminal the QR code and all below it fit 24 rows. */
    static void printAdded(Environment environment, Reply.AddedPerson added) {
        TerminalSize size = TerminalSize.now(environment);
        PrintStream notes = TerminalSize.isTerminal(environment) ? environment.out() : environment.err();
        String name = added.person().name();
        boolean isLocal = added.localOnly();
        notes.println(size.wrap(rights(added.person())
                + (isLocal ? "" : " The page is open in this network, to holders of keys only.")));
        if (added.key() != null) {
            notes.println(size.wrap("\n" + forPrograms(added) + "\n\nThis key is shown only once:"));
            environment.println(added.key());
        } else {
            if (added.securePage() != null) {
                notes.println("  encrypted      " + added.securePage());
            }
            notes.println("  not encrypted  " + Objects.requireNonNullElse(added.lastingPage(), added.page()));
            String link = Objects.requireNonNull(added.link());
            boolean draws = TerminalSize.isTerminal(environment) && !isLocal;
            if (draws) {
                Terminal.control(environment.out(), TerminalQr.render(link));
            }
            notes.println(size.wrap((draws ? "Scan this, or open" : "Open") + " the link on " + name
                    + "'s device. It works once, within " + PeopleKeys.LINK_LIFE.toHours() + " hours."));
            environment.println(link);
        }
        if (added.fingerprint() != null) {
            String fingerprint = added.fingerprint();
            int half = fingerprint.length() / 2 + 1;
            notes.println("certificate (SHA-256)  " + fingerprint.substring(0, half));
            notes.println("                       " + fingerprint.substring(half));
        }
        if (added.trouble() != null) {
            notes.println(size.wrap(added.trouble()));
        }
    }

    /** One base URL, and then what to do where it fails or is not safe enough. */
    static String forPrograms(Reply.AddedPerson added) {
        String secure = added.securePage();
        // Without a fingerprint the certificate is one that programs trust already.
        String base = secure != null && added.fingerprint() == null
                ? secure
                : Objects.requireNonNullElse(added.lastingPage(), added.page());
        var lines = new ArrayList<>(List.of("Base URL  " + base + "/v1"));
        if (base.equals(added.lastingPage())) {
            lines.add("It goes on working when a machine is off or gets a new address.");
        }
        lines.add("Anthropic's and Ollama's clients take it without /v1.");
        if (!base.equals(added.page()) && !added.localOnly()) {
            lines.add("\nWhere that name is not found, as in a container, take this machine's address:");
            lines.add("  " + added.page() + "/v1");
        }
        if (secure != null && added.fingerprint() != null) {
            lines.add("\nOthers in this network can read that traffic. To encrypt it, take");
            lines.add("  " + secure + "/v1");
            lines.add("and let the program trust the swarm's certificate:");
            lines.add("  curl -o shoal.crt " + added.page() + "/authority.crt");
            lines.add("  export SSL_CERT_FILE=\"$PWD/shoal.crt\" NODE_EXTRA_CA_CERTS=\"$PWD/shoal.crt\"");
        }
        return String.join("\n", lines);
    }

    static String rights(Reply.Person person) {
        long limit = person.dailyTokens();
        return person.name() + " may chat"
                + (person.mayManage() ? " and manage models" : "")
                + (limit == 0 ? "." : ", with " + number(limit) + " tokens a day.");
    }

    static String removed(Reply.Named person, @Nullable String device) {
        String name = person.name();
        return device == null
                ? name + " is removed, with all keys and links."
                : name + "'s " + device.strip() + " is removed. The other devices stay.";
    }

    /** Such as "Ann's phone, Ben's key". */
    static String devices(People people, Predicate<Device> which) {
        return people.persons().values().stream()
                .flatMap(person -> people.devicesOf(person.id()).stream()
                        .filter(which)
                        .map(device -> person.name() + "'s " + device.name()))
                .sorted()
                .collect(Collectors.joining(", "));
    }

    /** An administrator has had the authority's key, and has seen the keys that it made. @param book from before its office ended */
    static void printStepsAfterTheft(Environment environment, LocalSwarmRecords book, String machine) {
        if (!book.people().isOpen()
                || book.administration().administrators().stream()
                        .noneMatch(each -> each.name().equals(machine))) {
            return;
        }
        String keys = devices(
                book.people().all(),
                device -> device.addedOn().isEmpty() || device.addedOn().equals(machine));
        int next = Math.max(
                        1, new SwarmCertificates(book.folder(), SwarmNames.of(book.owner()), book.clock()).generation())
                + 1;
        Terminal.printWrapped(
                environment,
                "If " + machine
                        + " was stolen, its thief can still pose as the swarm to people's devices. Make a new certificate, and install it on each:");
        environment.println("  shoal config set api.authority " + next + "\n  shoal restart");
        if (!keys.isEmpty()) {
            Terminal.printWrapped(environment, "The thief may also know these keys: " + keys + ". Replace each:");
            environment.println("  shoal people remove NAME --device DEVICE\n  shoal people add NAME");
        }
    }

    static String table(List<Reply.Usage> people, long nowSeconds, TerminalSize screen) {
        if (people.isEmpty()) {
            return "Nobody has a key yet. Add a person with: shoal people add NAME";
        }
        var rows = new ArrayList<List<String>>();
        rows.add(List.of("NAME", "MAY", "LAST SEEN", "TOKENS THIS WEEK", "LIMIT A DAY", "ADDED"));
        for (Reply.Usage usage : people) {
            Reply.Person person = usage.person();
            long limit = person.dailyTokens();
            rows.add(List.of(
                    person.name(),
                    person.mayManage() ? "manage" : "chat",
                    seen(usage.lastSeen(), nowSeconds),
                    number(usage.tokensThisWeek()),
                    limit == 0 ? "none" : number(limit),
                    ""));
            usage.devices()
                    .forEach(device -> rows.add(List.of(
                            "  " + device.name(),
                            "",
                            seen(device.lastSeen(), nowSeconds),
                            "",
                            "",
                            device.addedAt() instanceof Long at
                                    ? LocalDate.ofInstant(Instant.ofEpochSecond(at), ZoneId.systemDefault()) + " on "
                                            + device.addedOn()
                                    : "")));
            long links = usage.openLinks();
            if (links > 0) {
                rows.add(List.of("  (" + links + (links == 1 ? " open link)" : " open links)"), "", "", "", "", ""));
            }
        }
        return Columns.of(screen, rows);
    }

    private static String seen(@Nullable Long lastSeen, long nowSeconds) {
        if (lastSeen == null) {
            return "never";
        }
        Duration ago = Duration.ofSeconds(nowSeconds - lastSeen);
        return ago.toMinutes() < 2 ? "now" : InvitationText.span(ago) + " ago";
    }

    private static String number(long count) {
        return String.format(Locale.ROOT, "%,d", count);
    }
}
