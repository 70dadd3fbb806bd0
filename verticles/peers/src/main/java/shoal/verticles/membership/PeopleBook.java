package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.member.Signed;
import shoal.codec.people.Device;
import shoal.codec.people.People;
import shoal.codec.people.PeopleLists;
import shoal.codec.people.Person;
import shoal.codec.people.Usage;
import shoal.codec.wire.Right;
import shoal.verticles.config.TextFile;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The swarm's people as this machine knows them. Reading and counting never block, and any thread may do them. */
public final class PeopleBook {
    private static final Logger LOG = LoggerFactory.getLogger(PeopleBook.class);
    private static final int FORMAT = 1;
    private static final String FILE = "people.json";
    private static final String USAGE_FILE = "people-usage";

    private final SwarmBook book;
    private final Path file;
    private final Path usageFile;
    private final Usage usage = new Usage();
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile PeopleLists lists;
    private volatile boolean hasHadPeople;
    private volatile Runnable usageListener = () -> {};

    PeopleBook(SwarmBook book, Path store) throws IOException {
        this.book = book;
        file = store.resolve(FILE);
        usageFile = store.resolve(USAGE_FILE);
        lists = new PeopleLists(book.administration().signedRoster().owner().serial());
        hasHadPeople = Files.exists(file);
        try {
            if (hasHadPeople) {
                JsonNode json = JsonMapper.shared().readTree(TextFile.read(file));
                if (json.path("format").asInt(0) > FORMAT) {
                    throw new IOException(file + " was written by a newer Shoal. Update Shoal on this machine.");
                }
                lists = lists.merge(listsIn(json), book.administrators(), book.administration()::wasAdministrator);
            }
        } catch (JacksonException | IllegalArgumentException | MalformedException damaged) {
            LOG.warn(
                    "{} is damaged, so no person's key holds until another member tells them. Else add the people again",
                    file);
        }
        try {
            hearUsage(Files.readAllBytes(usageFile), null);
        } catch (IOException | MalformedException none) {
            LOG.debug("nobody's usage is known yet: {}", none.toString());
        }
    }

    /** For a machine that leaves its swarm or begins another. It goes on asking for keys, since a tunnel may still lead to it. */
    static void forget(Path store) throws IOException {
        Files.deleteIfExists(store.resolve(USAGE_FILE));
        if (Files.exists(store.resolve(FILE))) {
            write(store.resolve(FILE), new PeopleLists(0));
        }
    }

    public People all() {
        return book.right() == Right.GUEST ? People.NONE : lists.people();
    }

    /** Whether the local network is served. */
    public boolean isOpen() {
        return !all().persons().isEmpty();
    }

    /** From then on other machines need a key, so that removing the last person does not let everybody in. */
    public boolean hasHadPeople() {
        return hasHadPeople;
    }

    /** The listener is called on any thread. Returns what ends that. */
    public Runnable onChange(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    /** Signs a change of this machine. It blocks. @throws IllegalStateException with the remedy, unless it is an administrator */
    public synchronized void change(UnaryOperator<People> change) throws IOException {
        Administrator.require(book);
        PeopleLists next = lists.signing(change.apply(all().withoutExpiredLinks(nowSeconds())), book.key());
        write(next);
        hold(next);
    }

    /** Follows a change of the administrators. It blocks. */
    void reconsider() {
        hear(List.of(), book.machine());
    }

    /** Takes up another machine's {@link #toJson}. It blocks. */
    synchronized void hear(List<String> told, NodeId teller) {
        if (book.right() == Right.GUEST) {
            return;
        }
        PeopleLists next = lists.merge(
                told.stream().map(SwarmFile::signed).toList(),
                book.administrators(),
                author -> !author.equals(teller) && book.administration().wasAdministrator(author));
        if (book.isAdministrator() && !next.people().equals(People.NONE)) {
            next = next.signing(People.NONE, book.key());
        }
        try {
            write(next);
        } catch (IOException full) {
            // A removal must take effect here too. After a restart, other members tell it again.
            LOG.warn("the swarm's new list of people holds, but was not saved: {}", full.getMessage());
        }
        hold(next);
    }

    private void write(PeopleLists next) throws IOException {
        if (!next.equals(lists)) {
            write(file, next);
        }
    }

    private static void write(Path file, PeopleLists lists) throws IOException {
        AtomicFile.write(
                file,
                toJson(lists).put("format", FORMAT).toPrettyString() + "\n",
                AtomicFile.Option.DURABLE,
                AtomicFile.Option.OWNER_ONLY);
    }

    private void hold(PeopleLists next) {
        if (!next.equals(lists)) {
            hasHadPeople = true;
            lists = next;
            listeners.forEach(Runnable::run);
        }
    }

    List<String> signedLists() {
        return lists.signed().stream().map(SwarmFile::text).toList();
    }

    private static ObjectNode toJson(PeopleLists lists) {
        ObjectNode json = JsonMapper.shared().createObjectNode();
        ArrayNode all = json.putArray("lists");
        lists.signed().forEach(list -> all.add(SwarmFile.text(list)));
        return json;
    }

    private static List<Signed> listsIn(JsonNode json) {
        return json.path("lists").valueStream().map(SwarmFile::signed).toList();
    }

    public long nowSeconds() {
        return book.clock().instant().getEpochSecond();
    }

    private long today() {
        return LocalDate.ofInstant(book.clock().instant(), ZoneId.systemDefault())
                .toEpochDay();
    }

    public void count(long person, long tokens) {
        changeUsage(() -> {
            usage.count(book.machine(), person, today(), tokens);
            return true;
        });
    }

    public void see(Device device) {
        changeUsage(() -> usage.see(device.id(), nowSeconds()));
    }

    /** @param only as in {@link Usage#merge} */
    void hearUsage(byte[] told, @Nullable NodeId only) {
        changeUsage(() -> usage.merge(told, only, lists.people(), today(), nowSeconds()));
    }

    private void changeUsage(BooleanSupplier change) {
        if (readUsage(_ -> change.getAsBoolean())) {
            usageListener.run();
        }
    }

    /** It has a lock of its own, since the book's is held while the disk is written. */
    private <T> T readUsage(Function<Usage, T> reader) {
        synchronized (usage) {
            return reader.apply(usage);
        }
    }

    void onUsage(Runnable listener) {
        usageListener = listener;
    }

    public long tokensToday(Person person) {
        return readUsage(all -> all.tokensOn(person.id(), today()));
    }

    public long tokensOfWeek(Person person) {
        return readUsage(all -> all.tokensOfWeek(person.id(), today()));
    }

    /** As {@link Usage#lastSeen}. */
    public long lastSeen(Device device) {
        return readUsage(all -> all.lastSeen(device.id()));
    }

    byte[] usageBytes() {
        return readUsage(all -> {
            all.prune(lists.people(), today());
            return all.toBytes();
        });
    }

    /** It blocks. */
    synchronized void saveUsage() {
        try {
            if (hasHadPeople && book.right() != Right.GUEST) {
                AtomicFile.write(usageFile, ByteBuffer.wrap(usageBytes()), AtomicFile.Option.OWNER_ONLY);
            }
        } catch (IOException full) {
            LOG.debug("the people's usage was not saved: {}", full.getMessage());
        }
    }
}
