package shoal.verticles.membership;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Right;
import shoal.core.member.Charter;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.models.SwarmModel;
import shoal.verticles.peer.PeerConnection;

/** The swarm's models as this machine knows them. Its listeners also hear of each new roster, which says which models stay loaded. */
public final class ModelListRecord extends ReplicatedRecord<ModelList> {
    private static final Logger LOG = LoggerFactory.getLogger(ModelListRecord.class);

    private final Instant opened = Instant.now();

    ModelListRecord(LocalSwarmRecords book) throws IOException {
        super(book, read(book.folder.find(SwarmFolder.MODELS)));
    }

    /**
     * Those that can be asked for. The roster says which of them stay loaded, and these come first, in its order. It may name one before
     * the list has it.
     */
    public List<SwarmModel> all() {
        ModelList list = list();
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
    public List<FileEntry> generators() {
        return list().listed().stream()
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

    public ModelList list() {
        return value();
    }

    /** As {@link ModelList#stampFor}, by the swarm's clock. */
    public long stampFor(String name) {
        return list().stampFor(name, book.stampMillis());
    }

    /** Makes a change of this machine. A removal or a revision takes effect on a full disk too, since it may free room. It blocks. */
    public void put(ModelEntry entry) throws IOException {
        byte[] change = new ModelList(List.of(entry)).toBytes();
        if (!entry.isListed() || entry.revision() > 0) {
            hear(change, book.self());
            return;
        }
        // The other half is for what machines change while they are apart.
        if (list().toBytes().length > ModelList.MAX_BYTES / 2) {
            throw new IOException("the swarm's list of models is full. Remove some: shoal rm MODEL");
        }
        decide(change);
    }

    /** Merges the changed list into the present one. It blocks. */
    public void change(UnaryOperator<ModelList> change) throws IOException {
        decide(change.apply(list()).toBytes());
    }

    @Override
    ModelList merge(ModelList held, byte[] offer, ExchangePeer from) {
        if (!from.right().includes(ModelList.TO_CHANGE)) {
            return held;
        }
        ModelList merged =
                held.merge(ModelList.parse(offer).plausibleAt(book.clock().millis()));
        Bounds.requireRange("bytes of the list of models", merged.toBytes().length, 0, ModelList.MAX_BYTES);
        for (ModelEntry entry : held.listed()) {
            merged.find(entry.name())
                    .filter(later -> !later.file().equals(entry.file()))
                    .ifPresent(later -> LOG.info(
                            "{} is {} by a change of {}",
                            entry.name(),
                            later.isListed() ? "replaced" : "removed",
                            Instant.ofEpochMilli(later.stamp())));
        }
        return merged;
    }

    /** Of the list as this peer is told it. */
    public Hash256 digestFor(PeerConnection peer) {
        return Hash256.sha256(offer(ExchangePeer.of(peer)));
    }

    @Override
    byte[] offer(ExchangePeer to) {
        return (book.roster().charter().isPrivate() && !to.id().equals(book.owner()) ? list().withoutTexts() : list())
                .toBytes();
    }

    @Override
    void write(ModelList next) throws IOException {
        book.folder.write(SwarmFolder.MODELS, next.toBytes());
    }

    /** Has the machine's notes on its models. */
    public Path folder() {
        return book.store().resolve("models");
    }

    /** Has the links to the files that {@code up} has named. */
    public Path namedLinks() {
        return namedLinks(book.store());
    }

    public static Path namedLinks(Path store) {
        return store.resolve("model-links");
    }

    /** Has the links to the files that were pulled on this machine. */
    public Path pulledLinks() {
        return pulledLinks(book.store());
    }

    public static Path pulledLinks(Path store) {
        return store.resolve("models").resolve("links");
    }

    /** The union of the lists in those of the files that exist. */
    public static ModelList read(List<Path> files) throws IOException {
        ModelList all = ModelList.EMPTY;
        for (Path file : files) {
            try {
                all = Files.exists(file) ? all.merge(ModelList.parse(Files.readAllBytes(file))) : all;
            } catch (MalformedException damaged) {
                throw new IOException(
                        file + " is damaged. Delete it: other members tell it again, or pull the models again.",
                        damaged);
            }
        }
        return all;
    }
}
