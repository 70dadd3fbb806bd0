package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.Right;
import shoal.core.member.Signed;
import shoal.core.people.People;
import shoal.core.people.PeopleLists;
import shoal.core.people.Person;
import shoal.core.serving.Users;
import shoal.verticles.config.TextFile;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The swarm's people as this machine knows them. */
public final class PeopleRecord extends ReplicatedRecord<PeopleLists> {
    private static final Pattern USER = Pattern.compile(Users.PERSON + "[0-9a-f]{16}");

    private static final Logger LOG = LoggerFactory.getLogger(PeopleRecord.class);
    private static final int FORMAT = 1;
    private static final int MAX_LISTS = 2048;

    /** An empty list in the store itself says that the machine has had people, in whichever swarm. A tunnel may still lead to it. */
    private final Path mark;

    private volatile boolean hasHadPeople;
    private volatile People valid;

    PeopleRecord(LocalSwarmRecords book) throws IOException {
        super(book, read(book));
        mark = book.store().resolve(SwarmFolder.PEOPLE);
        valid = restricted(value().people());
        hasHadPeople = Files.exists(mark) || !valid.equals(People.NONE);
        onChange(() -> {
            valid = restricted(value().people());
            hasHadPeople |= !valid.equals(People.NONE);
        });
    }

    private static PeopleLists read(LocalSwarmRecords book) throws IOException {
        var lists = new PeopleLists(book.administration().signedRoster().owner().serial());
        for (Path file : book.folder.find(SwarmFolder.PEOPLE)) {
            try {
                JsonNode json = JsonMapper.shared().readTree(TextFile.read(file));
                if (json.path("format").asInt(0) > FORMAT) {
                    throw new IOException(file + " was written by a newer Shoal. Update Shoal on this machine.");
                }
                lists = lists.merge(
                        json.path("lists").valueStream().map(SwarmFile::signed).toList(),
                        book.administrators(),
                        book.administration()::wasAdministrator);
            } catch (JacksonException | IllegalArgumentException | MalformedException damaged) {
                LOG.warn(
                        "{} is damaged, so no person's key holds until another member tells them. Else add the people again",
                        file);
            }
        }
        return lists;
    }

    /** The founder of a successor may not have heard all that the old administrators took away. */
    private People restricted(People people) {
        People left = people;
        for (LocalSwarmRecords former = book.predecessor; former != null; former = former.predecessor) {
            left = left.restrictedBy(former.people().value().people());
        }
        return left;
    }

    public People all() {
        return book.right() == Right.GUEST ? People.NONE : valid;
    }

    /** Whether the local network is served. */
    public boolean isOpen() {
        return !all().persons().isEmpty();
    }

    /** Puts people's names in the place of their {@link Person#user}. Only an administrator may know who asks when. */
    public String spell(String message) {
        return USER.matcher(message)
                .replaceAll(user -> book.isAdministrator()
                                && all().persons().get(Person.idOf(user.group()).orElseThrow()) instanceof Person person
                        ? Matcher.quoteReplacement(person.name())
                        : "a person");
    }

    /** From then on other machines need a key, so that removing the last person does not let everybody in. */
    public boolean hasHadPeople() {
        return hasHadPeople;
    }

    public UsageRecord usage() {
        return book.usage();
    }

    public long nowSeconds() {
        return book.clock().instant().getEpochSecond();
    }

    /** Signs a change of this machine. It blocks. @throws IllegalStateException with the remedy, unless it is an administrator */
    public synchronized void change(UnaryOperator<People> change) throws IOException {
        Administrator.require(book);
        PeopleLists next = value().signing(change.apply(all().withoutExpiredLinks(nowSeconds())), book.key());
        if (!next.equals(value())) {
            decide(offerOf(next.signed()));
        }
    }

    /** Follows a change of the administrators. It blocks. */
    void reconsider() {
        hear(new byte[0], book.self());
    }

    /** An administrator signs all that it knows, so that the people outlast the machine that has added them. */
    @Override
    PeopleLists merge(PeopleLists held, byte[] offer, ExchangePeer from) {
        if (book.right() == Right.GUEST) {
            return held;
        }
        PeopleLists next = held.merge(
                RecordOfferCodec.split(offer, MAX_LISTS).stream()
                        .map(Signed::parse)
                        .toList(),
                book.administrators(),
                author -> !author.equals(from.id()) && book.administration().wasAdministrator(author));
        return book.isAdministrator() ? next.signing(restricted(next.people()), book.key()) : next;
    }

    @Override
    byte @Nullable [] offer(ExchangePeer to) {
        return isSharedWith(to) ? offerOf(value().signed()) : null;
    }

    /** Only machines with a page know of people. */
    boolean isSharedWith(ExchangePeer other) {
        return other.right().includes(Right.ASK) && book.right().includes(Right.ASK);
    }

    static byte[] offerOf(List<Signed> lists) {
        return RecordOfferCodec.join(lists.stream().map(Signed::toBytes));
    }

    @Override
    void write(PeopleLists next) throws IOException {
        if (Files.notExists(mark)) {
            writeMark();
        }
        book.folder.write(SwarmFolder.PEOPLE, json(next.signed()));
    }

    /** Takes the lists of an earlier version out of the mark. */
    void migrate() throws IOException {
        if (!Arrays.equals(Files.readAllBytes(mark), json(List.of()))) {
            write(value());
            writeMark();
        }
    }

    private void writeMark() throws IOException {
        AtomicFile.write(
                mark, ByteBuffer.wrap(json(List.of())), AtomicFile.Option.DURABLE, AtomicFile.Option.OWNER_ONLY);
    }

    private static byte[] json(List<Signed> lists) {
        ObjectNode json = JsonMapper.shared().createObjectNode();
        lists.stream().map(SwarmFile::text).forEach(json.putArray("lists")::add);
        return (json.put("format", FORMAT).toPrettyString() + "\n").getBytes(StandardCharsets.UTF_8);
    }
}
