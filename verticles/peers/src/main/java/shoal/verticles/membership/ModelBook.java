package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.member.Charter;
import shoal.codec.models.ModelEntry;
import shoal.codec.models.ModelFacts;
import shoal.codec.models.ModelFiles;
import shoal.codec.models.ModelList;
import shoal.codec.models.SwarmModel;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Right;
import shoal.verticles.disk.AtomicFile;

/** The swarm's models as this machine knows them. Reading never blocks, and any thread may. */
public final class ModelBook {
    private static final Logger LOG = LoggerFactory.getLogger(ModelBook.class);

    private final SwarmBook book;
    private final Path store;
    private final Instant opened = Instant.now();
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

    private volatile ModelList list;
    private boolean isSaved = true;

    ModelBook(SwarmBook book, Path store) throws IOException {
        this.book = book;
        this.store = store;
        list = read(store);
    }

    /**
     * Those that can be asked for. The roster says which of them stay loaded, and these come first, in its order. It may name one before
     * the list has it.
     */
    public List<SwarmModel> all() {
        Charter charter = book.roster().charter();
        var presets = new HashMap<String, ModelPreset>();
        charter.models().stream()
                .filter(file -> list.find(ModelList.nameOf(file, charter.presetOf(file)))
                        .isEmpty())
                .forEach(file -> presets.put(file, charter.presetOf(file)));
        return list.resuming(presets).listed().stream()
                .filter(entry -> charter.models().contains(entry.file())
                        || entry.state() == ModelEntry.State.PULLED
                                && entry.files() != null
                                && !(entry.withheld() && book.right() == Right.COORDINATE))
                .sorted(Comparator.comparing(
                        entry -> Integer.toUnsignedLong(charter.models().indexOf(entry.file()))))
                .map(entry -> model(entry, charter.models().contains(entry.file())))
                .toList();
    }

    /** The owner takes what {@code up} has named from its links, since the file may have changed while the machine was off. */
    private SwarmModel model(ModelEntry entry, boolean isKept) {
        ModelFiles files = isKept && book.isOwner() ? null : entry.files();
        return new SwarmModel(
                entry.file(),
                isKept && !book.isOwner() ? book.roster().charter().presetOf(entry.file()) : entry.preset(),
                files == null ? null : files.weights(),
                files == null ? null : files.projector(),
                facts(entry),
                entry.stamp() == 0 ? opened : Instant.ofEpochMilli(entry.stamp()),
                isKept,
                entry.source(),
                files == null ? Overlays.NONE : files.overlays());
    }

    /** The weights of those that generate text. */
    public List<Frame.FileEntry> generators() {
        return list.listed().stream()
                .filter(entry -> entry.state() == ModelEntry.State.PULLED || entry.state() == ModelEntry.State.NAMED)
                .flatMap(entry -> Stream.ofNullable(entry.files()))
                .filter(files -> files.facts().capabilities().contains("completion"))
                .map(ModelFiles::weights)
                .toList();
    }

    private static @Nullable ModelFacts facts(ModelEntry entry) {
        ModelFiles files = entry.files();
        if (files == null) {
            return null;
        }
        ModelFiles.Facts facts = files.facts();
        String template = entry.preset().chatTemplate();
        return new ModelFacts(
                files.identity().toHex(),
                files.weights().size(),
                facts.architecture(),
                facts.quantization(),
                facts.layers(),
                facts.hidden(),
                facts.contextLength(),
                template.isEmpty() ? facts.chatTemplate() : template,
                facts.capabilities());
    }

    /** The listener is called on any thread. Returns what ends that. */
    public Runnable onChange(Runnable listener) {
        listeners.add(listener);
        Runnable ofRoster = book.onChange(listener);
        return () -> {
            listeners.remove(listener);
            ofRoster.run();
        };
    }

    /** Whether this machine hands whole models out while others are off: as the standby, or as a member that was invited for files. */
    public boolean isMirroredHere() {
        return book.right() == Right.FILES
                || book.roster()
                        .standby()
                        .filter(first -> first.id().equals(book.machine()))
                        .isPresent();
    }

    public ModelList list() {
        return list;
    }

    /** As {@link ModelList#stampFor}, by the swarm's clock. */
    public long stampFor(String name) {
        return list.stampFor(name, book.stampMillis());
    }

    /** Makes a change of this machine. It blocks. */
    public void put(ModelEntry entry) throws IOException {
        // The other half is for what machines change while they are apart.
        if (entry.isListed() && list.toBytes().length > ModelList.MAX_BYTES / 2) {
            throw new IOException("the swarm's list of models is full. Remove some: shoal rm MODEL");
        }
        merge(new ModelList(List.of(entry)));
    }

    /** It blocks. */
    public synchronized void merge(ModelList other) {
        ModelList merged = list.merge(other.plausibleAt(book.clock().millis()));
        if (merged.equals(list) || book.right() == Right.GUEST) {
            return;
        }
        Bounds.requireRange("bytes of the list of models", merged.toBytes().length, 0, ModelList.MAX_BYTES);
        for (ModelEntry entry : list.listed()) {
            merged.find(entry.name())
                    .filter(later -> !later.file().equals(entry.file()))
                    .ifPresent(later -> LOG.info(
                            "{} is {} by a change of {}",
                            entry.name(),
                            later.isListed() ? "replaced" : "removed",
                            Instant.ofEpochMilli(later.stamp())));
        }
        try {
            write(store, merged);
            isSaved = true;
        } catch (IOException full) {
            // A removal must take effect on a full disk above all.
            isSaved = false;
            LOG.warn("the swarm's new list of models holds, but was not saved: {}", full.getMessage());
        }
        list = merged;
        listeners.forEach(Runnable::run);
    }

    /** Writes the list if a full disk has kept its last change from being saved. It blocks. */
    public synchronized void save() throws IOException {
        if (!isSaved && book.right() != Right.GUEST) {
            write(store, list);
            isSaved = true;
        }
    }

    /** Has the list, and the machine's notes on its models. */
    public Path folder() {
        return store.resolve("models");
    }

    /** Has the links to the files that {@code up} has named. */
    public Path namedLinks() {
        return namedLinks(store);
    }

    public static Path namedLinks(Path store) {
        return store.resolve("model-links");
    }

    /** Has the links to the files that were pulled on this machine. */
    public Path pulledLinks() {
        return pulledLinks(store);
    }

    public static Path pulledLinks(Path store) {
        return store.resolve("models").resolve("links");
    }

    static Path file(Path store) {
        return store.resolve("models").resolve("list");
    }

    /** The list of a store, which need not belong to a swarm yet. */
    public static ModelList read(Path store) throws IOException {
        try {
            return Files.exists(file(store)) ? ModelList.parse(Files.readAllBytes(file(store))) : ModelList.EMPTY;
        } catch (MalformedException damaged) {
            throw new IOException(
                    file(store) + " is damaged. Delete it: other members tell it again, or pull the models again.",
                    damaged);
        }
    }

    /** A book that is open does not see this. */
    public static void write(Path store, ModelList list) throws IOException {
        Files.createDirectories(store.resolve("models"));
        AtomicFile.write(
                file(store), ByteBuffer.wrap(list.toBytes()), AtomicFile.Option.DURABLE, AtomicFile.Option.OWNER_ONLY);
    }
}
