package shoal.verticles.cli.swarm;

import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalQr;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.membership.PeopleKeys;
import tools.jackson.databind.JsonNode;

/** Lays the answers of {@link PeopleDesk} out for a terminal. */
final class PeopleText {
    private PeopleText() {}

    /** The key or link is the one line of standard output, for scripts. In a terminal the QR code and all below it fit 24 rows. */
    static void printAdded(JsonNode added) {
        TerminalSize size = TerminalSize.now();
        PrintStream notes = TerminalSize.isTerminal() ? System.out : System.err;
        String name = added.path("name").asString();
        String page = added.path("page").asString();
        boolean isLocal = added.path("local_only").asBoolean();
        notes.println(size.wrap(
                rights(added) + (isLocal ? "" : " The page is open in this network, to holders of keys only.")));
        if (added.hasNonNull("secure_page")) {
            notes.println("  encrypted      " + added.path("secure_page").asString());
        }
        notes.println("  not encrypted  " + page);
        if (added.has("key")) {
            notes.println(size.wrap("This key is shown only once. OpenAI's clients want /v1 behind the address."));
            System.out.println(added.path("key").asString());
        } else {
            String link = added.path("link").asString();
            boolean draws = TerminalSize.isTerminal() && !isLocal;
            if (draws) {
                Terminal.control(System.out, TerminalQr.render(link));
            }
            notes.println(size.wrap((draws ? "Scan this, or open" : "Open") + " the link on " + name
                    + "'s device. It works once, within " + PeopleKeys.LINK_LIFE.toHours() + " hours."));
            System.out.println(link);
        }
        if (added.hasNonNull("fingerprint")) {
            String fingerprint = added.path("fingerprint").asString();
            int half = fingerprint.length() / 2 + 1;
            notes.println("certificate (SHA-256)  " + fingerprint.substring(0, half));
            notes.println("                       " + fingerprint.substring(half));
        }
        if (added.hasNonNull("trouble")) {
            notes.println(size.wrap(added.path("trouble").asString()));
        }
    }

    static String rights(JsonNode person) {
        long limit = person.path("daily_tokens").asLong();
        return person.path("name").asString() + " may chat"
                + (person.path("may_manage").asBoolean() ? " and manage models" : "")
                + (limit == 0 ? "." : ", with " + number(limit) + " tokens a day.");
    }

    static String removed(JsonNode person, @Nullable String device) {
        String name = person.path("name").asString();
        return device == null
                ? name + " is removed, with all keys and links."
                : name + "'s " + device.strip() + " is removed. The other devices stay.";
    }

    static String table(JsonNode people, long nowSeconds) {
        if (people.isEmpty()) {
            return "Nobody has a key yet. Add a person with: shoal people add NAME";
        }
        var rows = new ArrayList<List<String>>();
        rows.add(List.of("NAME", "MAY", "LAST SEEN", "TOKENS THIS WEEK", "LIMIT A DAY"));
        for (JsonNode person : people) {
            long limit = person.path("daily_tokens").asLong();
            rows.add(List.of(
                    person.path("name").asString(),
                    person.path("may_manage").asBoolean() ? "manage" : "chat",
                    seen(person, nowSeconds),
                    number(person.path("tokens_this_week").asLong()),
                    limit == 0 ? "none" : number(limit)));
            person.path("devices")
                    .forEach(device -> rows.add(
                            List.of("  " + device.path("name").asString(), "", seen(device, nowSeconds), "", "")));
            int links = person.path("open_links").asInt();
            if (links > 0) {
                rows.add(List.of("  (" + links + (links == 1 ? " open link)" : " open links)"), "", "", "", ""));
            }
        }
        return Columns.of(rows);
    }

    private static String seen(JsonNode row, long nowSeconds) {
        if (!row.hasNonNull("last_seen")) {
            return "never";
        }
        Duration ago = Duration.ofSeconds(nowSeconds - row.path("last_seen").asLong());
        return ago.toMinutes() < 2 ? "now" : InvitationText.span(ago) + " ago";
    }

    private static String number(long count) {
        return String.format(Locale.ROOT, "%,d", count);
    }
}
