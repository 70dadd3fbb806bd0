package shoal.verticles.membership;

import java.io.IOException;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.core.member.Member;
import shoal.core.people.Device;
import shoal.core.people.People;
import shoal.core.people.Person;
import shoal.core.people.Secrets;

/** What an administrator does about people. Each method blocks, and throws {@link IllegalArgumentException} with cause and remedy. */
public record PeopleKeys(PeopleRecord book) {
    public static final Duration LINK_LIFE = Duration.ofHours(24);

    private static final SecureRandom RANDOM = new SecureRandom();

    /** A null leaves that right as it is. */
    public record Rights(
            @Nullable Boolean mayManage, @Nullable Long dailyTokens) {
        public static final Rights UNCHANGED = new Rights(null, null);

        Person applyTo(Person person) {
            return person.withRights(
                    Objects.requireNonNullElse(mayManage, person.mayManage()),
                    Objects.requireNonNullElse(dailyTokens, person.dailyTokens()));
        }
    }

    /** @param secret a key or a link's ticket, which is kept nowhere */
    public record Given(Person person, String secret) {}

    /** Gives a new or a known person a further device, by a key or else by a link. */
    public Given add(String name, Rights rights, String device, boolean isKey) throws IOException {
        if (name.codePoints().noneMatch(Character::isLetterOrDigit)) {
            throw new IllegalArgumentException("a person's name needs a letter or a digit.");
        }
        requireWhole(name);
        requireWhole(device);
        String secret = isKey ? Secrets.key(RANDOM) : Secrets.ticket(RANDOM);
        long linkUntil = isKey ? 0 : book.nowSeconds() + LINK_LIFE.toSeconds();
        book.change(people -> {
            Person person = rights.applyTo(people.named(name).stream()
                    .findFirst()
                    .orElseGet(() -> new Person(RANDOM.nextLong(), Member.nameOf(name), false, 0, 0)));
            String label = freeName(people, person.id(), device, isKey ? "key" : "link");
            return people.with(person)
                    .with(new Device(
                            RANDOM.nextLong(),
                            person.id(),
                            label,
                            Secrets.hash(secret),
                            linkUntil,
                            book.nowSeconds(),
                            book.book.name()));
        });
        return new Given(named(book.all(), name).getFirst(), secret);
    }

    /** Turns a link into a key. @throws CommandException {@link ErrorCode#NOT_ALLOWED} if it is used or expired */
    public Given redeem(String ticket, String device) throws IOException {
        String key = Secrets.key(RANDOM);
        book.change(people -> {
            Device link = people.withTicket(ticket, book.nowSeconds()).orElseThrow(PeopleKeys::invalidLink);
            String label = link.name().matches("link( \\d+)?")
                    ? freeName(people, link.person(), device, "device")
                    : link.name();
            return people.with(new Device(
                    link.id(), link.person(), label, Secrets.hash(key), 0, book.nowSeconds(), book.book.name()));
        });
        People now = book.all();
        return new Given(
                now.withKey(key).map(own -> now.persons().get(own.person())).orElseThrow(PeopleKeys::invalidLink), key);
    }

    public static CommandException invalidLink() {
        return new CommandException(
                ErrorCode.NOT_ALLOWED, "this link has been used, or has expired. Ask for a new one.");
    }

    public Person set(String name, Rights rights) throws IOException {
        book.change(
                people -> named(people, name).stream().map(rights::applyTo).reduce(people, People::with, People::join));
        return named(book.all(), name).getFirst();
    }

    /** Returns the person's name as it was listed. @param device one of the person's; empty for the person with all of them */
    public String remove(String name, String device) throws IOException {
        requireWhole(device);
        List<Person> known = book.all().named(name);
        book.change(people -> {
            List<Long> persons = named(people, name).stream().map(Person::id).toList();
            List<Long> devices = persons.stream()
                    .flatMap(person -> people.devicesOf(person).stream())
                    .filter(each -> People.isSameName(each.name(), device))
                    .map(Device::id)
                    .toList();
            if (!device.isEmpty() && devices.isEmpty()) {
                throw new IllegalArgumentException(Member.nameOf(name) + " has no device '" + device
                        + "'. The devices are listed by: shoal people");
            }
            return people.without(device.isEmpty() ? persons : devices);
        });
        return known.isEmpty() ? name : known.getFirst().name();
    }

    /** Two names that differ only in what is cut off would mean one person. */
    private static void requireWhole(String name) {
        if (Member.isCutShort(name)) {
            throw new IllegalArgumentException("'" + Bounds.abridge(name, 80) + "' has more than "
                    + Member.MAX_NAME_LENGTH + " characters. Choose a shorter name, or take one from: shoal people");
        }
    }

    private static List<Person> named(People people, String name) {
        requireWhole(name);
        List<Person> meant = people.named(name);
        if (meant.isEmpty()) {
            throw new IllegalArgumentException(
                    "nobody is called '" + name + "'. The names are listed by: shoal people");
        }
        return meant;
    }

    private static String freeName(People people, long person, String wanted, String otherwise) {
        String base = wanted.isBlank() ? otherwise : Member.nameOf(wanted);
        return IntStream.iterate(1, number -> number + 1)
                .mapToObj(number -> number == 1 ? base : Bounds.abridge(base, 24) + " " + number)
                .filter(name ->
                        people.devicesOf(person).stream().noneMatch(each -> People.isSameName(each.name(), name)))
                .findFirst()
                .orElseThrow();
    }
}
