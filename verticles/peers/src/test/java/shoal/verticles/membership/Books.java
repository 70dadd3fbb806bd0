package shoal.verticles.membership;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Right;
import shoal.core.member.Act;
import shoal.core.member.Administration;
import shoal.core.member.Charter;
import shoal.core.member.Member;
import shoal.core.member.Membership;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.people.Person;

/** Real keys and stores, whose records meet without a network. */
final class Books {
    static final Charter CHARTER = new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0);

    private Books() {}

    static LocalSwarmRecords found(Path store) throws IOException {
        return new SwarmStore(store).found(CHARTER, store.getFileName().toString());
    }

    /** What the inviter answers to the machine of that store. */
    static MembershipFrame.Admitted admit(LocalSwarmRecords inviter, Path store, long serial) throws IOException {
        return admit(inviter, store, serial, Right.COMPUTE);
    }

    static MembershipFrame.Admitted admit(LocalSwarmRecords inviter, Path store, long serial, Right right)
            throws IOException {
        var member = new Member(
                serial,
                LocalSwarmRecords.machineKey(store).nodeId(),
                store.getFileName().toString(),
                right,
                false,
                false,
                List.of());
        Administration known = inviter.administration();
        inviter.rosters.decide(
                known.hasActs()
                        ? known.act(new Act.Admit(member), inviter.key())
                        : known.withRoster(known.signedRoster().with(member).sign(inviter.key())),
                inviter.rosters.ledger());
        return new MembershipFrame.Admitted(
                new Membership(serial, member.id(), right).sign(inviter.key()).toBytes(), inviter.news());
    }

    static LocalSwarmRecords join(LocalSwarmRecords inviter, Path store, long serial) throws IOException {
        LocalSwarmRecords joined = new SwarmStore(store).admitted(inviter.machine(), admit(inviter, store, serial));
        meet(joined, inviter);
        meet(inviter, joined);
        return joined;
    }

    static void appoint(LocalSwarmRecords owner, LocalSwarmRecords member) throws IOException {
        Administration known = owner.administration();
        owner.rosters.decide(
                known.act(
                        known.appointment(
                                known.roster().member(member.machine()).orElseThrow()),
                        owner.key()),
                owner.rosters.ledger());
        meet(member, owner);
    }

    /** The four messages of one exchange. */
    static void meet(LocalSwarmRecords asker, LocalSwarmRecords other) {
        RecordUpdate news = new RecordExchange(null, asker).news(other.self(), Map.of());
        for (LocalSwarmRecords reader : List.of(other, asker, other, asker)) {
            news = new RecordExchange(null, reader)
                    .answer((reader == other ? asker : other).self(), RecordUpdate.of(news.toFrame()));
        }
    }

    static String addPerson(LocalSwarmRecords administrator, String name) throws IOException {
        return new PeopleKeys(administrator.people())
                .add(name, PeopleKeys.Rights.UNCHANGED, "", true)
                .secret();
    }

    static void addModel(LocalSwarmRecords book, String name) throws IOException {
        var files = new ModelFiles(
                new FileEntry(Hash256.ZERO, Hash256.ZERO, "m.gguf", 1),
                null,
                new ModelFiles.Facts("llama", "", 1, 1, 1, "", List.of()),
                List.of(),
                List.of());
        book.models().put(ModelEntry.of(name, book.models().stampFor(name), name, ModelPreset.NONE, files));
    }

    static void removeModel(LocalSwarmRecords book, String name) throws IOException {
        book.models().put(ModelEntry.tombstone(name, book.models().stampFor(name), ModelEntry.State.REMOVED));
    }

    /** The names of the people and of the models. */
    static String contents(LocalSwarmRecords book) {
        return Stream.concat(
                        book.people().all().persons().values().stream().map(Person::name),
                        book.models().list().listed().stream().map(ModelEntry::name))
                .sorted()
                .collect(Collectors.joining(" "));
    }

    /** A backup of the store, beside it. */
    static LocalSwarmRecords copy(LocalSwarmRecords book) throws IOException {
        Path copy = Files.createTempDirectory(book.store().getParent(), "copy");
        try (Stream<Path> all = Files.walk(book.store())) {
            for (Path each : all.skip(1).toList()) {
                Files.copy(each, copy.resolve(book.store().relativize(each)), StandardCopyOption.COPY_ATTRIBUTES);
            }
        }
        return LocalSwarmRecords.open(copy).orElseThrow();
    }
}
