package shoal.verticles.models;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.ModelName;
import shoal.codec.command.CommandException;
import shoal.codec.gguf.Gguf;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Presence;
import shoal.engine.vision.PictureInput;
import shoal.engine.vision.Projector;
import shoal.engine.vision.ProjectorNames;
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
    private static final String FETCH_EACH =
            "Get each part with shoal fetch ADDRESS --out FOLDER, and pull the first from that folder.";

    private final ModelsContext host;
    private final DiskReportCollector disks;
    private final PullHandle pull;
    private final Set<String> origins;
    private final LongSupplier promised;
    private final ModelResolver resolver;
    private final PullTarget name;
    private final String file;

    /** The entry that has the name now, if that is an earlier pull of it; else null. */
    private @Nullable ModelEntry earlier;

    private List<PulledSource.Version> versions = List.of();
    private String publishedProjector = "";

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
        earlier = listed();
    }

    private @Nullable ModelEntry listed() {
        return host.list()
                .find(name.shown())
                .filter(entry -> entry.isListed() && entry.files() != null)
                .orElse(null);
    }

    ModelEntry run() throws IOException {
        if (earlier != null && earlier.withheld()) {
            throw new CommandException(
                    ErrorCode.NOT_ALLOWED,
                    "a private swarm keeps the system prompt and parameters of " + earlier.name()
                            + " on its owner's machine. Pull it there, so that they stay.");
        }
        boolean isElsewhere = resolver.isElsewhere(name.typed());
        ModelFiles files = withLastProjector(isElsewhere ? fromWeb() : resolved());
        boolean isSavedOver = isSavedOver(files.root());
        ModelPreset published = isElsewhere ? ModelPreset.NONE : resolver.preset(name.typed());
        ModelPreset preset = published;
        earlier = listed(); // It may have got a system prompt during the download.
        ModelEntry changed = null;
        if (earlier != null && earlier.files() instanceof ModelFiles before) {
            // Another folder's file of the same name is another model.
            boolean isUpdate = before.root().equals(files.root())
                    || !earlier.isCopy() && (isSavedOver || !PullTarget.meansFile(name.typed()));
            boolean hasOwnPreset = hasOwnPreset(earlier, published);
            if (isUpdate) {
                preset = hasOwnPreset ? earlier.preset() : published;
                files = files.with(haveOneShape(before, files) ? before.overlays() : Overlays.NONE);
            }
            if (!isUpdate && hasOwnPreset || !before.overlays().equals(files.overlays())) {
                changed = earlier;
            }
        }
        if (changed != null) {
            DisplacedModels.keepChanged(host, changed, pull::warn);
        } else if (!isSavedOver) {
            DisplacedModels.keep(host, name.shown(), files.root(), disks::survey, pull::warn);
        }
        host.disk()
                .noteSource(new PulledSource(
                        name.shown(),
                        files.root().toHex(),
                        versions,
                        publishedProjector,
                        PulledSource.hashOf(published)));
        ModelEntry entry = ModelEntry.of(name.shown(), pull.note().stamp(), name.shown(), preset, files);
        return isElsewhere || resolver.dependsOnQuery(name.typed())
                ? entry.alsoNamed(List.of(new ModelName(name.typed()).qualified()))
                : entry;
    }

    /** Whether {@code cp} or a Modelfile has given it, as opposed to the source. */
    private boolean hasOwnPreset(ModelEntry entry, ModelPreset published) {
        return host.disk()
                .sourceOf(entry)
                .map(source -> !source.preset().equals(PulledSource.hashOf(entry.preset())))
                .orElse(entry.preset().changesAnswers() && !published.changesAnswers());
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
            for (Path links : List.of(book.pulledLinks(), book.namedLinks())) {
                if (Files.exists(link)
                        && Files.exists(links.resolve(old.file()))
                        && Files.isSameFile(link, links.resolve(old.file()))) {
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
                .map(before -> DisplacedModels.withLastProjector(host, before, files))
                .orElse(files);
    }

    /** Only then does an adapter or draft file outlast an update. */
    private static boolean haveOneShape(ModelFiles before, ModelFiles now) {
        return before.facts().architecture().equals(now.facts().architecture())
                && before.facts().layers() == now.facts().layers()
                && before.facts().hidden() == now.facts().hidden();
    }

    private ModelFiles fromWeb() throws IOException {
        var source = WebSource.of(name, host.variables(), origins);
        pull.usesOnly(_ -> false);
        int count = source.parts().size();
        Path downloads = host.disk().downloads();
        host.disk().requireLinks(downloads);
        List<Path> paths = LocalModelFiles.partsOf(downloads.resolve(
                count == 1
                        ? file
                        : file.replaceFirst("\\.gguf$", String.format(Locale.ROOT, "-00001-of-%05d.gguf", count))));
        // A missing part, or too little room for all, is found before the first one travels.
        List<PulledSource.Version> listed = count == 1 ? List.of(PulledSource.Version.UNKNOWN) : versionsOfSet(source);
        long room = room(paths.getFirst());
        var seen = new ArrayList<PulledSource.Version>();
        for (int part = 0; part < count; part++) {
            Path partial =
                    downloads.resolve(ModelEntry.fileOf(name.shown(), 0) + (count == 1 ? "" : "." + part) + ".part");
            long later = listed.stream()
                    .skip(part + 1L)
                    .mapToLong(each -> Math.max(0, each.size()))
                    .sum();
            var watch = new EarlyHeaderCheck(file, partial, pull::warn, header -> {
                try {
                    requirePart(header, count);
                } catch (MalformedException unusable) {
                    throw new UncheckedIOException(new PermanentFailureException(ModelsContext.reason(unusable)));
                }
            });
            seen.add(new UrlPull(pull, partial, room, watch, later)
                    .run(source.web(), source.parts().get(part), paths.get(part)));
            room -= Files.size(paths.get(part));
        }
        versions = seen;
        try {
            if (count == 1) {
                try (ModelFile lone = ModelFile.openSparse(paths.getFirst(), Presence.ALL)) {
                    requireAllParts(lone.header(), count);
                }
            }
            requireRunnable(ModelPreview.of(paths.getFirst()).header());
        } catch (MalformedException noModel) {
            for (Path path : paths) {
                Files.delete(path);
            }
            throw noModel;
        }
        return whole(paths.getFirst(), null, List.of());
    }

    private List<PulledSource.Version> versionsOfSet(WebSource source) throws IOException {
        try {
            return source.versions();
        } catch (IOException failure) {
            throw new IOException(
                    name.shown() + " cannot be downloaded: "
                            + String.valueOf(failure.getMessage()).replaceFirst("\\.$", "") + ". " + FETCH_EACH,
                    failure);
        }
    }

    private void requirePart(Gguf header, int count) {
        requireAllParts(header, count);
        if (count == 1) {
            requireRunnable(header);
        } else {
            EarlyHeaderCheck.requireRunnable(header);
        }
    }

    private static void requireAllParts(Gguf header, int count) {
        if (header.intValue("split.count", 1) > count) {
            throw new MalformedException("it is one of " + header.intValue("split.count", 1)
                    + " parts, and its address does not tell those of the others. " + FETCH_EACH);
        }
    }

    private ModelFiles resolved() throws IOException {
        String source =
                earlier == null ? name.typed() : ModelUpdateCheck.withEarlierType(resolver, name.typed(), earlier);
        ModelPreview preview = resolver.preview(source);
        requireRunnable(preview.header());
        // A repository's downloads and their conversions lie in folders of the same name.
        for (Path folder : preview.path()) {
            if (folder.toString().startsWith("models--")) {
                pull.usesOnly(other -> other.toString().contains(folder.toString()));
            }
        }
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
        if (needed > 0) {
            host.disk().requireLinks(preview.path());
        }
        pull.promise(needed);
        host.disk().setAside(pull, preview.path(), promised.getAsLong());
        if (preview.isConverted() && !preview.isHere()) {
            pull.writes(preview.path());
        }
        Path path = resolver.resolve(source);
        ModelFiles files = whole(path, projector(preview.header(), path), parts);
        return files.projector() == null && earlierProjector(files) instanceof Path named
                ? whole(path, host.disk().serve(name.shown(), ProjectorNames.forModel(file), List.of(named)), parts)
                : files;
    }

    /** One that {@code up --mmproj} has named lies elsewhere, and must outlast another pull of the same weights. */
    private @Nullable Path earlierProjector(ModelFiles files) {
        ModelListRecord book = host.book().models();
        return book.list().find(name.shown()).stream()
                .filter(entry -> entry.files() instanceof ModelFiles before
                        && before.projector() != null
                        && before.root().equals(files.root()))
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

    private ModelFiles whole(Path path, @Nullable FileEntry projector, List<ModelFiles.Origin> parts)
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
            FileEntry projector = projector(preview.header(), preview.path());
            if (projector != null) {
                shares = spread.plan(disks.survey()); // It has taken some of the room.
            }
            StoredFile kept = spread.hash(file, shares);
            FileEntry weights = LocalModelFiles.entryOf(kept.metainfo());
            return new ModelFiles(
                    weights, projector, LocalModelFiles.facts(kept.path(), weights, projector != null), parts, shares);
        }
    }

    private @Nullable FileEntry projector(Gguf header, Path model) throws IOException {
        PictureInput input = PictureInput.of(header);
        List<Path> candidates = input.kind() == null ? List.of() : resolver.projectors(name.typed(), model);
        if (!candidates.isEmpty()
                && resolver.publishedProjector(name.typed(), model) instanceof ModelPreview.Download published) {
            publishedProjector = PulledSource.versionOf(published);
        }
        for (Path candidate : candidates) {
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
