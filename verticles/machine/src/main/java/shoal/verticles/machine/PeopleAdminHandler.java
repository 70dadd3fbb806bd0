package shoal.verticles.machine;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.people.Device;
import shoal.codec.people.People;
import shoal.codec.people.Person;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/** Carries out the orders of {@code shoal people}, which the page gives too. */
public record PeopleAdminHandler(CommandBus bus, PeopleRecord book) {
    /** The ticket follows in the fragment, which a browser sends to no server. */
    private static final String JOIN = "/join#";

    Future<Reply.AddedPerson> add(Vertx vertx, Order.AddPerson order) {
        var rights = new PeopleKeys.Rights(order.mayManage(), order.dailyTokens());
        String device = Objects.requireNonNullElse(order.device(), "");
        return vertx.executeBlocking(() -> new PeopleKeys(book).add(order.name(), rights, device, order.key()))
                .compose(given -> bus.ask(BusAddresses.ENTRANCE, true)
                        .map(entrance -> new Reply.AddedPerson(
                                rights(given.person()),
                                order.key() ? given.secret() : null,
                                order.key() ? null : entrance.plain() + JOIN + given.secret(),
                                entrance.plain(),
                                entrance.lasting(),
                                entrance.secure(),
                                entrance.fingerprint(),
                                entrance.whyLocal() != null,
                                entrance.whyLocal() != null ? entrance.whyLocal() : entrance.trouble())));
    }

    /** It blocks. */
    Reply.Person set(Order.SetPerson order) throws IOException {
        return rights(
                new PeopleKeys(book).set(order.name(), new PeopleKeys.Rights(order.mayManage(), order.dailyTokens())));
    }

    /** It blocks. */
    Reply.Named remove(Order.RemovePerson order) throws IOException {
        return new Reply.Named(
                new PeopleKeys(book).remove(order.name(), Objects.requireNonNullElse(order.device(), "")));
    }

    public static Reply.People list(PeopleRecord book) {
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

    private static Reply.Person rights(Person person) {
        return new Reply.Person(person.name(), person.mayManage(), person.dailyTokens());
    }
}
