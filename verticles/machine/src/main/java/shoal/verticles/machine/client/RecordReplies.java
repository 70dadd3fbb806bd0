package shoal.verticles.machine.client;

import java.util.Comparator;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.member.Roster;
import shoal.core.people.Device;
import shoal.core.people.People;
import shoal.core.people.Person;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerConnection;

/** The replies that follow from the swarm's records. A running machine gives them, and so does a command while its machine is off. */
public final class RecordReplies {
    private RecordReplies() {}

    /** It does not say who is online. */
    public static Reply.Roster roster(LocalSwarmRecords book, String software) {
        return roster(book, member -> row(book, software, member, null, null));
    }

    public static Reply.Roster roster(LocalSwarmRecords book, Function<Member, Reply.Member> row) {
        Roster roster = book.roster();
        return new Reply.Roster(
                roster.charter().name(),
                roster.charter().isPrivate(),
                book.name(),
                roster.members().stream().map(row).toList());
    }

    /** @param isOn null if that is unknown */
    public static Reply.Member row(
            LocalSwarmRecords book,
            String software,
            Member member,
            @Nullable Boolean isOn,
            @Nullable PeerConnection link) {
        boolean isOwner =
                book.administration().hasOwner() && member.equals(book.roster().owner());
        String right =
                member.right() == Right.COORDINATE ? "standby" : member.right().text();
        return new Reply.Member(
                member.name(),
                member.id().toHex(),
                book.administration().administrators().contains(member),
                member.id().equals(book.machine())
                        ? software.replaceFirst("^shoal ", "")
                        : book.versions().of(member.id()),
                book.versions().runsOther(member.id()),
                isOwner ? "owner" : right,
                isOn,
                link == null ? null : link.way().toString(),
                link == null ? null : link.way().why());
    }

    public static Reply.People people(PeopleRecord book) {
        People all = book.all();
        return new Reply.People(all.persons().values().stream()
                .sorted(Comparator.comparing(Person::name, String.CASE_INSENSITIVE_ORDER))
                .map(person -> usage(book, person, all.devicesOf(person.id())))
                .toList());
    }

    private static Reply.Usage usage(PeopleRecord book, Person person, List<Device> devices) {
        return new Reply.Usage(
                rights(person),
                book.usage().tokensToday(person),
                book.usage().tokensOfWeek(person),
                orNull(devices.stream().mapToLong(book.usage()::lastSeen).max().orElse(0)),
                devices.stream()
                        .filter(link -> link.linkUntil() > book.nowSeconds())
                        .count(),
                devices.stream()
                        .filter(Device::isKey)
                        .sorted(Comparator.comparing(Device::name))
                        .map(key -> new Reply.Device(
                                key.name(),
                                orNull(book.usage().lastSeen(key)),
                                orNull(key.addedAt()),
                                key.addedOn().isEmpty() ? null : key.addedOn()))
                        .toList());
    }

    private static @Nullable Long orNull(long seconds) {
        return seconds == 0 ? null : seconds;
    }

    public static Reply.Person rights(Person person) {
        return new Reply.Person(person.name(), person.mayManage(), person.dailyTokens());
    }
}
