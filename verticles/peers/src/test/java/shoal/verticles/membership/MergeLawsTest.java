package shoal.verticles.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.BinaryOperator;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.base.NodeId;
import shoal.core.member.Member;
import shoal.verticles.order.MemberOrder;

/** Three copies of one swarm go their own ways: the owner, its backup, and an administrator or a second backup. A member then hears them. */
final class MergeLawsTest {
    @TempDir
    private Path directory;

    private LocalSwarmRecords member;

    static LongStream seeds() {
        long first = Long.getLong("shoal.seed", 1);
        return LongStream.range(first, first + 12);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void eachMergeIsCommutativeAssociativeAndIdempotent(long seed) throws IOException {
        var random = new Random(seed);
        LocalSwarmRecords a = Books.found(directory.resolve("desk"));
        Books.addPerson(a, "p0");
        LocalSwarmRecords laptop = Books.join(a, directory.resolve("laptop"), 1);
        Books.admit(a, directory.resolve("guest"), 2);
        if (seed % 2 == 0) {
            Books.appoint(a, laptop);
        }
        member = Books.join(a, directory.resolve("attic"), 3);
        LocalSwarmRecords b = Books.copy(a);
        LocalSwarmRecords c = seed % 2 == 0 ? laptop : Books.copy(a);
        for (int step = 0; step < 30; step++) {
            change(List.of(a, b, c).get(random.nextInt(3)), random);
        }

        LocalSwarmRecords all = hearing(a, b, c);
        assertNotEquals(state(member), state(all));
        assertEquals(state(all), state(hearing(c, b, a)), "commutative");
        assertEquals(state(all), state(hearing(b, a, c)), "commutative");
        assertEquals(state(hearing(hearing(a, b), c)), state(hearing(a, hearing(b, c))), "associative");
        assertEquals(state(all), state(hearing(a, b, c, all, b, a)), "idempotent");
        assertEquals(state(all), state(Books.copy(all)), "all is saved");
        for (LocalSwarmRecords each : List.of(a, b, c)) {
            assertTrue(all.roster().removed().containsAll(each.roster().removed()));
            assertTrue(
                    all.people().all().removed().containsAll(each.people().all().removed()));
            assertTrue(each.roster().members().stream()
                    .allMatch(one -> all.roster().member(one.id()).isPresent()
                            || all.roster().removed().contains(one.serial())));
        }
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void soIsTheMergeOfCards(long seed) throws IOException {
        var random = new Random(seed);
        LocalSwarmRecords desk = Books.found(directory.resolve("desk"));
        PageAddressBook cards = Books.join(desk, directory.resolve("attic"), 1).cards();
        BinaryOperator<Map<NodeId, PageAddressBook.Numbered>> merge =
                (held, told) -> cards.merge(held, PageAddressBook.offerOf(told), desk.self());
        var drawn = Stream.generate(() -> Map.of(
                        desk.machine(),
                        new PageAddressBook.Numbered(
                                random.nextInt(2),
                                new MemberOrder.Entrance("", random.nextInt(9), 0, 0, "", null, null, null))))
                .iterator();
        var a = drawn.next();
        var b = drawn.next();
        var c = drawn.next();
        assertEquals(merge.apply(a, b), merge.apply(b, a));
        assertEquals(merge.apply(merge.apply(a, b), c), merge.apply(a, merge.apply(b, c)));
        assertEquals(a, merge.apply(a, a));
        assertEquals(
                Map.of(),
                cards.merge(Map.of(), PageAddressBook.offerOf(a), cards.book.self()),
                "nobody speaks for another");
    }

    private void change(LocalSwarmRecords at, Random random) throws IOException {
        String name = "p" + random.nextInt(2);
        var keys = new PeopleKeys(at.people());
        at.clearings()
                .clear(at.people().all().named(name).stream()
                        .map(person -> CacheOwners.ofPerson(person.id()))
                        .findFirst()
                        .orElse(CacheOwners.ALL));
        int what = random.nextInt(9);
        switch (what > 4 && at.people().all().named(name).isEmpty() ? 4 : what) {
            case 0 -> Books.admit(at, directory.resolve("guest" + random.nextLong()), random.nextLong());
            case 1 -> {
                for (Member guest : at.roster().members()) {
                    if (guest.name().startsWith("guest") && random.nextBoolean()) {
                        new Administrator(at).remove(guest.name());
                    }
                }
            }
            case 2 -> Books.addModel(at, name);
            case 3 -> Books.removeModel(at, name);
            case 4 -> Books.addPerson(at, name);
            case 5 -> keys.set(name, new PeopleKeys.Rights(random.nextBoolean(), null));
            case 6 -> keys.set(name, new PeopleKeys.Rights(null, random.nextLong(3)));
            case 7 -> keys.remove(name, "");
            default -> {
                at.usage().count(at.people().all().named(name).getFirst().id(), random.nextInt(1, 99));
                at.usage().flush();
            }
        }
    }

    /** A fresh copy of the member, which hears these in their order. */
    private LocalSwarmRecords hearing(LocalSwarmRecords... tellers) throws IOException {
        LocalSwarmRecords copy = Books.copy(member);
        for (LocalSwarmRecords teller : tellers) {
            copy.records()
                    .forEach((name, own) -> own.hear(teller.records().get(name).offer(copy.self()), teller.self()));
        }
        return copy;
    }

    private static List<Object> state(LocalSwarmRecords book) {
        return List.of(
                book.roster(),
                book.administrators(),
                book.people().all(),
                book.usage().value(),
                book.clearings().value(),
                book.models().list());
    }
}
