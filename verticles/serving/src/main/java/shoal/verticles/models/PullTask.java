package shoal.verticles.models;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.generate.HeaderCheck;
import shoal.bridge.model.ModelFile;
import shoal.bridge.vision.PictureInput;
import shoal.bridge.vision.Projector;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.models.ModelEntry;
import shoal.codec.models.ModelFiles;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.verticles.hub.DiskSpaceCheck;
import shoal.verticles.hub.EarlyHeaderCheck;
import shoal.verticles.hub.ModelPreview;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.RemoteGgufReader;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.store.StoredFile;
import shoal.verticles.web.PermanentFailureException;

/** The task of one pull: it finds room for a model, gets its files, and describes them. It blocks. */
final class PullTask {
    private final ModelsContext host;
    private final DiskReportCollector disks;
    private final PullHandle pull;
    private final Set<String> origins;
    private final LongSupplier promised;
    private final ModelResolver resolver;
    private final PullTarget name;
    private final String file;

    /** @param promised what this machine's pulls have set aside */
    PullTask(
            ModelsContext host,
            DiskReportCollector disks,
            PullHandle pull,
            Set<String> origins,
            LongSupplier promised) {
        this.host = host;
        this.disks = disks;
        this.pull = pull;
        this.origins = origins;
        this.promised = promised;
        resolver = ModelResolver.forClients(host.variables(), pull);
        name = pull.note().name();
        file = ModelEntry.fileOf(name.shown(), pull.note().stamp());
    }

    ModelEntry run() throws IOException {
        boolean isElsewhere = resolver.isElsewhere(name.typed());
        ModelFiles files = withLastProjector(isElsewhere ? fromWeb() : resolved());
        if (!isSavedOver(files.root())) {
            DisplacedModels.keep(host, name.shown(), files.root(), disks::survey, pull::warn);
        }
        return ModelEntry.of(
                name.shown(),
                pull.note().stamp(),
                name.shown(),
                isElsewhere ? ModelPreset.NONE : resolver.preset(name.typed()),
                files.with(earlierOverlays(files)));
    }

    /** Whether the name's earlier file lay where the new one does. Its user has then replaced it, and wants the same of the copies. */
    private boolean isSavedOver(Hash256 root) throws IOException {
        ModelListRecord book = host.book().models();
        if (PullTarget.meansFile(name.typed())
                && host.disk().notePull(name.shown(), root, name.typed()).orElse(null)
                        instanceof LocalModelFiles.Pulled last
                && book.list().find(name.shown()).map(ModelEntry::files).orElse(null) instanceof ModelFiles listed
                && listed.root().toHex().equals(last.hash())) {
            return !last.wasDeleted() && last.path().equals(name.typed());
        }
        // Neither up nor an earlier version has left such a note.
        Path link = book.pulledLinks().resolve(file);
        for (ModelEntry old : book.list().find(name.shown()).stream().toList()) {
            for (Path earlier : List.of(book.pulledLinks(), book.namedLinks())) {
                if (Files.exists(link)
                        && Files.exists(earlier.resolve(old.file()))
                        && Files.isSameFile(link, earlier.resolve(old.file()))) {
                    return true;
                }
            }
        }
        return false;
    }

    private ModelFiles withLastProjector(ModelFiles files) {
        return host.list()
                .find(name.shown())
                .map(ModelEntry::files)
                .map(earlier -> DisplacedModels.withLastProjector(host, earlier, files))
                .orElse(files);
    }

    /** Those that the model was given under its own name outlast another pull of the same weights. */
    private Overlays earlierOverlays(ModelFiles files) {
        return host.list()
                .find(name.shown())
                .map(ModelEntry::files)
                .filter(earlier -> earlier.root().equals(files.root()))
                .map(ModelFiles::overlays)
                .orElse(Overlays.NONE);
    }

    private ModelFiles fromWeb() throws IOException {
        Path path = host.disk().downloads().resolve(file);
        Path partial = host.disk().downloads().resolve(ModelEntry.fileOf(name.shown(), 0) + ".part");
        var watch = new EarlyHeaderCheck(file, partial, pull::warn, header -> {
            try {
                requireRunnable(header);
            } catch (MalformedException unusable) {
                throw new UncheckedIOException(new PermanentFailureException(ModelsContext.reason(unusable)));
            }
        });
        new UrlPull(pull, partial, room(path), watch).run(host.variables(), origins, path);
        try {
            requireRunnable(ModelPreview.of(path).header());
        } catch (MalformedException noModel) {
            Files.delete(path);
            throw noModel;
        }
        return whole(path, null, List.of());
    }

    private ModelFiles resolved() throws IOException {
        ModelPreview preview = resolver.preview(name.typed());
        requireRunnable(preview.header());
        // A mirror's address may hold a login, which is not for the members.
        List<ModelFiles.Origin> parts = preview.isConverted()
                ? List.of()
                : preview.downloads().stream()
                        .filter(part -> part.url().getRawUserInfo() == null)
                        .map(part -> new ModelFiles.Origin(part.url(), part.size(), part.sha256()))
                        .toList();
        long needed = preview.isHere()
                ? 0
                : (preview.isConverted() ? preview.size() : 0)
                        + preview.downloads().stream()
                                .filter(part -> !part.isCached())
                                .mapToLong(ModelPreview.Download::size)
                                .sum();
        long room = room(preview.path());
        if (needed > room && parts.isEmpty()) {
            throw new IOException(name.shown() + " needs " + DiskSpaceCheck.format(needed) + " on one disk, and "
                    + host.book().name() + " has room for " + DiskSpaceCheck.format(room)
                    + ". Pull it on another machine, or pull a GGUF file of it, which the machines can share.");
        }
        if (needed > room) {
            return spread(preview, parts);
        }
        pull.promise(needed);
        host.disk().setAside(pull, preview.path(), promised.getAsLong());
        if (preview.isConverted() && !preview.isHere()) {
            pull.writes(preview.path());
        }
        Path path = resolver.resolve(name.typed());
        ModelFiles files = whole(path, projector(preview.header(), path), parts);
        return files.projector() == null && earlierProjector(files) instanceof Path earlier
                ? whole(path, host.disk().serve(name.shown(), ProjectorNames.forModel(file), List.of(earlier)), parts)
                : files;
    }

    /** One that {@code up --mmproj} has named lies elsewhere, and must outlast another pull of the same weights. */
    private @Nullable Path earlierProjector(ModelFiles files) {
        ModelListRecord book = host.book().models();
        return book.list().find(name.shown()).stream()
                .filter(entry -> entry.files() instanceof ModelFiles earlier
                        && earlier.projector() != null
                        && earlier.root().equals(files.root()))
                .flatMap(entry -> Stream.of(book.namedLinks(), book.pulledLinks())
                        .map(links -> links.resolve(ProjectorNames.forModel(entry.file()))))
                .filter(Files::exists)
                .findFirst()
                .orElse(null);
    }

    private long room(Path place) throws IOException {
        return Math.max(0, host.disk().roomAt(place, LocalModelFiles.bytes(pull.written())) - promised.getAsLong());
    }

    private void requireRunnable(Gguf header) {
        header.requireModel();
        EarlyHeaderCheck.requireRunnable(header);
        HeaderCheck.requireWhole(header);
        HeaderCheck.ofModel(header).forEach(pull::warn);
    }

    private ModelFiles whole(Path path, Frame.@Nullable FileEntry projector, List<ModelFiles.Origin> parts)
            throws IOException {
        return LocalModelFiles.whole(
                path,
                host.disk().serve(name.shown(), file, LocalModelFiles.partsOf(path), pull::hashing),
                projector,
                parts,
                host.book().machine());
    }

    private ModelFiles spread(ModelPreview preview, List<ModelFiles.Origin> parts) throws IOException {
        try (var remote = new RemoteGgufReader(host.variables(), parts, pull, Thread::sleep)) {
            var spread = new DistributedPull(host, pull, remote, parts, preview.header());
            List<ModelFiles.Share> shares = spread.plan(disks.survey());
            Frame.FileEntry projector = projector(preview.header(), preview.path());
            if (projector != null) {
                shares = spread.plan(disks.survey()); // It has taken some of the room.
            }
            StoredFile kept = spread.hash(file, shares);
            Frame.FileEntry weights = LocalModelFiles.entryOf(kept.metainfo());
            return new ModelFiles(
                    weights, projector, LocalModelFiles.facts(kept.path(), weights, projector != null), parts, shares);
        }
    }

    private Frame.@Nullable FileEntry projector(Gguf header, Path model) throws IOException {
        PictureInput input = PictureInput.of(header);
        for (Path candidate : input.kind() == null ? List.<Path>of() : resolver.projectors(name.typed(), model)) {
            try (ModelFile opened = ModelFile.open(candidate);
                    var projector = new Projector(opened, 1)) {
                input.require(projector.config());
                return host.disk().serve(name.shown(), ProjectorNames.forModel(file), List.of(candidate));
            } catch (MalformedException | IllegalArgumentException unfit) {
                pull.warn("a projector is passed over: " + unfit.getMessage());
            }
        }
        return null;
    }
}
