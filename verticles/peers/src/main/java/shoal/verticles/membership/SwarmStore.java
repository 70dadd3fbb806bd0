package shoal.verticles.membership;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.core.member.Administration;
import shoal.core.member.Charter;
import shoal.core.member.Ledger;
import shoal.core.member.Member;
import shoal.core.member.Membership;
import shoal.core.member.Roster;
import shoal.core.member.Signed;
import shoal.core.member.SwarmRecords;
import shoal.core.models.ModelList;
import shoal.core.people.People;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.identity.Identity;
import shoal.verticles.migration.RecordFolderMigration;
import shoal.verticles.migration.RoleStoreMigration;

/**
 * The swarms of one machine's store: the one that it is in, and those that it has set aside. A change of swarm writes the new records first,
 * and ends with one rename, so a crash leaves the machine in one of the two. Only {@link #forget} deletes records. All methods block, and
 * those that change the swarm need a machine that is off.
 */
public record SwarmStore(Path path) {
    /** The folder for the models that an earlier version has kept without their swarm. */
    private static final String UNKNOWN = "0";

    /** @param book null if the roster is lost */
    public record Aside(String id, @Nullable LocalSwarmRecords book, People people, ModelList models) {}

    /** The one that was entered or changed last comes first. */
    public List<Aside> aside() throws IOException {
        String present =
                LocalSwarmRecords.open(path).map(book -> book.folder.id()).orElse("");
        List<String> ids = Stream.ofNullable(SwarmFolder.all(path).toFile().listFiles(File::isDirectory))
                .flatMap(Stream::of)
                .sorted(Comparator.comparingLong(
                        folder -> -SwarmFile.in(folder.toPath()).toFile().lastModified()))
                .map(File::getName)
                .filter(id -> !id.equals(present))
                .toList();
        var all = new ArrayList<Aside>();
        for (String id : ids) {
            all.add(
                    LocalSwarmRecords.openAside(path, id, 0).orElse(null) instanceof LocalSwarmRecords book
                            ? new Aside(
                                    id,
                                    book,
                                    book.people().value().people(),
                                    book.models().list())
                            : new Aside(
                                    id,
                                    null,
                                    People.NONE,
                                    ModelListRecord.read(new SwarmFolder(path, id, false).find(SwarmFolder.MODELS))));
        }
        return all;
    }

    /** The present one first. */
    private List<LocalSwarmRecords> books() throws IOException {
        return Stream.concat(
                        LocalSwarmRecords.open(path).stream(),
                        aside().stream().flatMap(each -> Stream.ofNullable(each.book)))
                .toList();
    }

    /** The models of the swarms that this machine has owned before, or whose roster is lost. */
    public ModelList ownModels() throws IOException {
        return aside().stream()
                .filter(each -> each.book == null || each.book.isOwner())
                .map(Aside::models)
                .reduce(ModelList.EMPTY, ModelList::merge)
                .inherited();
    }

    /** Begins a swarm whose owner is this machine, with its {@link #ownModels}. */
    public LocalSwarmRecords found(Charter charter, String machineName) throws IOException {
        migrate();
        ModelList own = ownModels();
        LocalSwarmRecords book = founded(charter, machineName, "");
        book.models().change(_ -> own);
        return enter(book);
    }

    /** Begins a swarm that has the people and the models of the present one, and this machine for its owner. */
    public LocalSwarmRecords foundSuccessor(Charter charter) throws IOException {
        migrate();
        LocalSwarmRecords old = LocalSwarmRecords.open(path).orElseThrow();
        copyAside(old);
        LocalSwarmRecords book = founded(charter, old.name(), old.folder.id());
        book.models().change(_ -> book.inheritance());
        book.people().change(_ -> old.people().all());
        book.usage().hear(Frame.copy(old.usage().value()), book.self());
        return enter(book);
    }

    /** A membership names its signer and no swarm, so those that this key may have signed before begin as ended. */
    private LocalSwarmRecords founded(Charter charter, String machineName, String predecessor) throws IOException {
        Identity owner = LocalSwarmRecords.machineKey(path);
        Set<Long> ended = books().stream()
                .filter(book -> book.isOwner() || book.administration().hasActs())
                .map(LocalSwarmRecords::roster)
                .flatMap(roster ->
                        Stream.concat(roster.members().stream().map(Member::serial), roster.removed().stream()))
                .limit(Roster.MAX_SERIALS / 2)
                .collect(Collectors.toSet());
        var own = new Membership(new SecureRandom().nextLong(), owner.nodeId(), Right.COORDINATE);
        var first = new Member(
                own.serial(), own.machine(), Member.nameOf(machineName), own.right(), false, false, List.of());
        var known = Administration.of(
                own.machine(), new SwarmRecords(new Roster(1, charter, List.of(first), ended).sign(owner), List.of()));
        String id = SwarmFile.idOf(own.machine(), known);
        return new LocalSwarmRecords(
                new SwarmFolder(path, id, false),
                new SwarmFile(id, own.machine(), own.sign(owner), known, Ledger.EMPTY, predecessor));
    }

    /** The swarm that this machine has founded last, if it is in none now, and was not removed from that one. */
    public Optional<LocalSwarmRecords> resumable() throws IOException {
        return LocalSwarmRecords.open(path).isPresent()
                ? Optional.empty()
                : books().stream()
                        .filter(LocalSwarmRecords::isOwner)
                        .findFirst()
                        .filter(LocalSwarmRecords::isAdministrator);
    }

    /** Goes on with the {@link #resumable} swarm. The models that {@code up} has linked for it count as pulled, since their links are gone. */
    public void resume(LocalSwarmRecords own) throws IOException {
        own.models().change(ModelList::inherited);
        new Administrator(own).amend(Charter::withoutModels);
        enter(own);
    }

    /**
     * Keeps what an administrator has answered to its invitation. Of a swarm that this machine knows, only the membership is replaced.
     *
     * @throws MalformedException unless the answer admits this machine
     */
    public LocalSwarmRecords admitted(NodeId inviter, MembershipFrame.Admitted answer) throws IOException {
        migrate();
        SwarmRecords told = SwarmRecords.parse(answer.roster().signed());
        NodeId owner = told.roster().signer();
        Administration theirs = Administration.of(owner, told);
        Signed signed = Signed.parse(answer.membership());
        Membership membership = Membership.open(signed, inviter);
        if (theirs.rightOf(membership, inviter).isEmpty()) {
            throw new MalformedException("the machine that made the invitation may not admit members");
        }
        String id = SwarmFile.idOf(owner, theirs);
        List<LocalSwarmRecords> books = books();
        SwarmFile held = books.stream()
                .map(LocalSwarmRecords::file)
                .filter(file ->
                        SwarmFile.idOf(file.owner(), file.administration()).equals(id))
                .findFirst()
                .orElse(new SwarmFile(id, owner, signed, theirs, Ledger.EMPTY, predecessor(books, owner)));
        boolean isSame = held.membership().content().equals(signed.content());
        var book = new LocalSwarmRecords(
                new SwarmFolder(path, held.id(), false),
                new SwarmFile(
                        held.id(),
                        owner,
                        signed,
                        held.administration().hear(told, inviter, membership.machine()),
                        isSame ? held.ledger() : Ledger.EMPTY,
                        held.predecessor()));
        if (book.right() == Right.GUEST) {
            throw new IOException(
                    "this machine, or the one that made the invitation, has been removed from the swarm. Ask an administrator for another: shoal invite");
        }
        LocalSwarmRecords entered = enter(book);
        entered.hearTime(answer.roster().epochSeconds(), new ExchangePeer(inviter, Right.COORDINATE));
        return entered;
    }

    /** Whether a swarm is a successor shows only in the exchange. It is most likely that of one which has had its founder, or else of the last. */
    private static String predecessor(List<LocalSwarmRecords> books, NodeId founder) {
        return books.stream()
                .filter(book -> !book.owner().equals(founder) && !book.isOwner())
                .sorted(Comparator.comparing(
                        book -> book.roster().member(founder).isEmpty()))
                .map(book -> book.folder.id())
                .findFirst()
                .orElse("");
    }

    private LocalSwarmRecords enter(LocalSwarmRecords next) throws IOException {
        Path aside = SwarmFile.in(Files.createDirectories(next.folder()));
        LocalSwarmRecords present = LocalSwarmRecords.open(path).orElse(null);
        if (present != null) {
            copyAside(present);
        }
        // With a lesser right the machine may never compute again, and nothing else would then delete them.
        if (present == null
                || !present.folder.id().equals(next.folder.id())
                || !next.right().includes(present.right())) {
            deleteCaches();
        }
        next.file().write(SwarmFile.in(path));
        Files.deleteIfExists(aside);
        return LocalSwarmRecords.open(path).orElseThrow();
    }

    private static void copyAside(LocalSwarmRecords present) throws IOException {
        present.file().write(SwarmFile.in(Files.createDirectories(present.folder())));
    }

    /** A command and its machine may both do it. */
    void setAside(String id) throws IOException {
        if (LocalSwarmRecords.open(path).orElse(null) instanceof LocalSwarmRecords present
                && present.folder.id().equals(id)) {
            migrate(present);
            deleteCaches();
            try {
                AtomicFile.move(SwarmFile.in(path), SwarmFile.in(present.folder()));
            } catch (NoSuchFileException moved) {
                // The other one was first.
            }
        }
    }

    /** The folder of the conversations' KV caches, which go with the membership. */
    public Path caches() {
        return LocalSwarmRecords.files(path).resolve(KvCacheFolder.NAME);
    }

    /** An earlier version has kept them when the machine left its last swarm. A role's store has had no swarm, and stays as it is. */
    public void deleteCachesLeftBehind() throws IOException {
        if (Files.isDirectory(SwarmFolder.all(path)) && Files.notExists(SwarmFile.in(path))) {
            deleteCaches();
        }
    }

    private void deleteCaches() throws IOException {
        KvCacheFolder.deleteTemporary(caches());
        KvCacheFolder.deleteKept(caches(), _ -> true);
    }

    /** The roster goes last, since a list without one counts as this machine's own. */
    public void forget(Aside swarm) throws IOException {
        Path folder = SwarmFolder.all(path).resolve(swarm.id);
        try (Stream<Path> files = Files.list(folder)) {
            for (Path file : files.sorted(Comparator.comparing(SwarmFile.in(folder)::equals))
                    .toList()) {
                Files.delete(file);
            }
        }
        Files.delete(folder);
    }

    /** Moves the records of an earlier version into their swarm's folder. Every step may be repeated. */
    public void migrate() throws IOException {
        if (LocalSwarmRecords.open(path).orElse(null) instanceof LocalSwarmRecords present) {
            migrate(present);
        }
        var unknown = new SwarmFolder(path, UNKNOWN, false);
        for (Path former : RecordFolderMigration.listsWithoutSwarm(path)) {
            unknown.write(
                    SwarmFolder.MODELS,
                    ModelListRecord.read(List.of(former))
                            .merge(ModelListRecord.read(unknown.find(SwarmFolder.MODELS)))
                            .toBytes());
            Files.delete(former);
        }
    }

    private void migrate(LocalSwarmRecords present) throws IOException {
        RecordFolderMigration.moveInto(
                present.folder(),
                path,
                present.people()::migrate,
                () -> present.models().change(both -> both));
    }

    /** As {@link #migrate}, and also merges the stores of its roles. Call it while nothing runs in the store. */
    public void migrateWithRoles() throws IOException {
        if (!Files.isDirectory(path)) {
            return;
        }
        migrate();
        List<Path> roles = RoleStoreMigration.rolesIn(path);
        if (!roles.isEmpty() && LocalSwarmRecords.open(path).orElse(null) instanceof LocalSwarmRecords book) {
            Path node = LocalSwarmRecords.files(path);
            if (book.isOwner() && !LocalSwarmRecords.machineKey(path).nodeId().equals(book.owner())) {
                RoleStoreMigration.takeOwnersKey(
                        path, node, SwarmFile.in(path), book.owner(), key -> signAsOwner(book, key));
            }
            RoleStoreMigration.mergeInto(node, roles);
        }
    }

    private void signAsOwner(LocalSwarmRecords book, Identity key) throws IOException {
        var own = new Membership(book.roster().owner().serial(), book.owner(), Right.COORDINATE);
        new SwarmFile(
                        book.folder.id(),
                        book.owner(),
                        own.sign(key),
                        book.administration()
                                .withRoster(
                                        book.roster().withOwnerAt(book.owner()).sign(key)),
                        book.rosters.ledger(),
                        "")
                .write(SwarmFile.in(path));
    }
}
