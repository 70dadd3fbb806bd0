package shoal.verticles.models;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.wire.FileEntry;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.migration.RecordFolderMigration;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/**
 * Migrates a machine's models when it changes its swarm. The new one gets those that the user brings along, and no other: the
 * store stops serving them, and deletes no whole file. All methods block.
 *
 * @param store of {@code up} or {@code join}
 */
public record SwarmSwitch(Path store) {
    private static final String TO_BRING = "to-bring";
    private static final String BROUGHT = "brought";
    private static final String CLAIMS = "swarms/files.json";

    private Path note(String name) {
        return store.resolve("models").resolve(name);
    }

    /** Where the files lie that this machine has fetched for its earlier swarms. */
    public Path earlierFiles() {
        return store.resolve("earlier-models");
    }

    /** Whether the store has had a swarm's models. */
    public boolean hasHistory() {
        return Files.exists(store.resolve(CLAIMS)) || Files.exists(RecordFolderMigration.formerClaims(store));
    }

    /** Says where the models' files lie, which no pull could find again. So it stands among the records that a backup has.  */
    Path claimsFile() throws IOException {
        Path file = store.resolve(CLAIMS).toAbsolutePath();
        RecordFolderMigration.moveClaims(store, file);
        return file;
    }

    /** The swarm gets the machine's own models once it has told which names are taken. Each is brought once, so its removal stays. */
    public void bring(LocalSwarmRecords book) throws IOException {
        List<ModelEntry> before =
                ModelListRecord.read(List.of(book.folder().resolve(BROUGHT))).entries();
        write(
                book.folder().resolve(TO_BRING),
                new ModelList(new SwarmStore(store)
                        .ownModels().listed().stream()
                                .filter(entry -> before.stream()
                                        .noneMatch(same -> same.file().equals(entry.file())))
                                .toList()));
    }

    private static void write(Path file, ModelList list) throws IOException {
        AtomicFile.write(
                file, ByteBuffer.wrap(list.toBytes()), AtomicFile.Option.DURABLE, AtomicFile.Option.OWNER_ONLY);
    }

    static List<ModelEntry> toBring(LocalSwarmRecords book) throws IOException {
        return ModelListRecord.read(List.of(book.folder().resolve(TO_BRING))).entries();
    }

    /**
     * Call it before each start, while no process has the store open.
     *
     * @param isNew whether the machine has just joined or founded this swarm. Earlier versions did not note whose files a store has
     * @return whether files have moved to {@link #earlierFiles}
     */
    public boolean enter(NodeId owner, boolean isNew) throws IOException {
        Path last = note("owner");
        boolean isNoted = Files.exists(last);
        if (isNoted && Files.readString(last).equals(owner.toHex())) {
            return false;
        }
        boolean hasMoved = (isNoted || isNew) && withdraw();
        carryOver(owner);
        return hasMoved;
    }

    /** Notes that the store's files are this owner's now, as they are for a swarm's successor. */
    public void carryOver(NodeId owner) throws IOException {
        Files.createDirectories(store.resolve("models"));
        AtomicFile.write(note("owner"), owner.toHex(), AtomicFile.Option.DURABLE);
    }

    private boolean withdraw() throws IOException {
        Files.deleteIfExists(note("pulls.json"));
        for (String ofOldSwarm : List.of(DiskMemory.REPORTS, DiskMemory.ABSENCES, OwnDiskIntent.FILE)) {
            Files.deleteIfExists(note(ofOldSwarm));
        }
        if (!hasHistory()) {
            return false;
        }
        Stream<ModelEntry> listed = LocalSwarmRecords.open(store).orElse(null) instanceof LocalSwarmRecords book
                ? Stream.concat(toBring(book).stream(), book.models().list().listed().stream())
                : new SwarmStore(store).ownModels().listed().stream();
        Set<Hash256> staying = listed.flatMap(entry -> Stream.ofNullable(entry.files()))
                .flatMap(files -> files.all().stream())
                .map(FileEntry::piecesRoot)
                .collect(Collectors.toSet());
        var claims = new PersistentJsonList<>(claimsFile(), LocalModelFiles.Claim[].class);
        boolean hasMoved = false;
        try (ModelFileStore files = ModelFileStore.open(LocalSwarmRecords.files(store), BlockHasher.plain())) {
            for (LocalModelFiles.Claim claim : claims.all()) {
                Path moved = staying.contains(claim.root()) || files.isUsersOwn(claim.root())
                        ? null
                        : withdraw(claim, files);
                hasMoved |= moved != null;
                // A model of the same name in the new swarm says nothing about this file.
                claims.replace(
                        claim::equals,
                        moved == null
                                ? claim.named("")
                                : new LocalModelFiles.Claim(claim.hash(), "", List.of(moved.toString()), null, null));
            }
        }
        return hasMoved;
    }

    /** Returns where a fetched file lies now. It is served from there once a list has it again. */
    private @Nullable Path withdraw(LocalModelFiles.Claim claim, ModelFileStore files) throws IOException {
        List<Path> folders =
                List.of(ModelListRecord.pulledLinks(store), files.shardsDirectory(), ModelListRecord.namedLinks(store));
        for (Path link : LocalModelFiles.linksTo(claim.files(), folders)) {
            Files.delete(link);
        }
        StoredFile fetched = files.find(claim.root())
                .filter(file -> file.isWhole() && files.ownBytes(claim.root()) > 0 && Files.exists(file.path()))
                .orElse(null);
        Path moved = null;
        if (fetched != null) {
            Path folder =
                    Files.createDirectories(earlierFiles().resolve(claim.root().toShortHex()));
            moved = Files.move(
                    fetched.path(),
                    folder.toRealPath().resolve(fetched.metainfo().name()),
                    StandardCopyOption.REPLACE_EXISTING);
        }
        files.remove(claim.root());
        return moved;
    }

    /** Lists what was brought. A name that the swarm has for another model gets this machine's name after it. */
    void listBrought(LocalSwarmRecords book) throws IOException {
        ModelListRecord models = book.models();
        for (ModelEntry entry : toBring(book)) {
            if (entry.files() instanceof ModelFiles files) {
                String name = entry.name();
                ModelEntry there;
                while ((there = models.list()
                                        .find(name)
                                        .filter(ModelEntry::isListed)
                                        .orElse(null))
                                != null
                        && !isSame(there, entry)) {
                    name = name.replaceFirst("(?i)(\\.gguf)?$", Matcher.quoteReplacement("-" + book.name()) + "$1");
                }
                if (there == null) {
                    models.put(ModelEntry.of(
                            name,
                            models.stampFor(name),
                            entry.isCopy() ? entry.source() : name,
                            entry.preset(),
                            files));
                }
            }
        }
        Path brought = book.folder().resolve(BROUGHT);
        write(brought, ModelListRecord.read(List.of(brought, book.folder().resolve(TO_BRING))));
        Files.deleteIfExists(book.folder().resolve(TO_BRING));
    }

    private static boolean isSame(ModelEntry one, ModelEntry other) {
        return one.files() instanceof ModelFiles own
                && other.files() instanceof ModelFiles files
                && own.identity().equals(files.identity())
                && one.preset().withNames(List.of()).equals(other.preset().withNames(List.of()));
    }
}
