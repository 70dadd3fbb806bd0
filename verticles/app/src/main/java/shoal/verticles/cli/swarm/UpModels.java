package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.ModelName;
import shoal.codec.gguf.SplitSet;
import shoal.codec.wire.ModelPreset;
import shoal.core.member.Charter;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.LinkAccess;
import shoal.verticles.cli.files.ModelArrival;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.model.ProjectorOptions;
import shoal.verticles.config.ProfileException;
import shoal.verticles.disk.FileLink;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.MovedFiles;
import shoal.verticles.machine.DownloadingModel;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.models.DisplacedModels;
import shoal.verticles.store.FileHasher;

/** Finds the models of one {@code shoal up}. Of a link's model it fetches only the header, into the machine's store. */
final class UpModels {
    private final Environment environment;
    private final MachineSettings settings;
    private final LinkAccess access;
    private final ProjectorOptions projectorOptions;
    private final List<Path> files = new ArrayList<>();
    private final Map<Path, Path> projectors = new HashMap<>();
    private final Map<Path, DownloadingModel> arriving = new LinkedHashMap<>();

    private final UpPresets presets = new UpPresets();
    private final @Nullable String chatTemplate;
    private UnaryOperator<ModelList> listing = UnaryOperator.identity();

    /** @param chatTemplate the Jinja text for the one model; null for none */
    UpModels(
            Environment environment,
            MachineSettings settings,
            LinkAccess access,
            ProjectorOptions projectorOptions,
            @Nullable String chatTemplate) {
        this.environment = environment;
        this.chatTemplate = chatTemplate;
        this.settings = settings;
        this.access = access;
        this.projectorOptions = projectorOptions;
    }

    /** @param names as on the command line. @param book null at the first start */
    SeedLinks named(List<String> names, @Nullable LocalSwarmRecords book) throws IOException {
        if (projectorOptions.isNamed() && names.size() > 1) {
            throw new ProfileException(
                    "--mmproj goes with one model. With several, put each projector beside its model.");
        }
        requireOneForTemplate(names);
        FileLink.requirePossible(ModelListRecord.namedLinks(settings.store()), settings.store());
        var given = new HashMap<String, ModelPreset>();
        for (String name : names) {
            files.add(find(name));
            String file = seededName(files.getLast());
            ModelPreset preset =
                    Models.ownPreset(name, environment).withNames(UpPresets.names(environment, name, file));
            given.put(
                    file, book == null ? preset : withUsersChanges(book.models().list(), file, preset));
            Path projector = projectorOptions.find(name, files.getLast());
            if (projector != null) {
                projectors.put(files.getLast(), projector);
            }
        }
        List<ModelEntry> staying = book == null ? List.of() : onlyOnMembers(book);
        return seeds(given, (list, all) -> list.merge(new ModelList(staying)).naming(all, System.currentTimeMillis()));
    }

    /** What {@code cp} or {@code create} has given a model under its own name stays. An earlier {@code --chat-template} does not. */
    private static ModelPreset withUsersChanges(ModelList list, String file, ModelPreset preset) {
        return list.find(ModelList.nameOf(file, preset))
                .filter(entry -> entry.state() == ModelEntry.State.PULLED && !preset.changesAnswers())
                .map(entry -> entry.file().equals(file) ? entry.preset().withChatTemplate("") : entry.preset())
                .orElse(preset)
                .withNames(preset.names());
    }

    /**
     * The members delete a model that {@code up} no longer names. One whose file is gone from here counts as pulled instead. Like a
     * pulled one whose file is not here, it gets another name if other weights take its own.
     */
    private List<ModelEntry> onlyOnMembers(LocalSwarmRecords book) throws IOException {
        ModelList list = book.models().list();
        var staying = new ArrayList<ModelEntry>();
        for (ModelEntry entry : book.roster().members().size() > 1 ? list.listed() : List.<ModelEntry>of()) {
            if (!(entry.files() instanceof ModelFiles earlier)
                    || SplitSet.fileNames(entry.file()).stream()
                            .allMatch(part -> Files.exists(SeedLinks.place(settings.store(), part))
                                    || Files.exists(book.models().pulledLinks().resolve(part)))) {
                continue;
            }
            Path namesake = files.stream()
                    .filter(file -> seededName(file).equals(entry.file())
                            || ModelName.plain(seededName(file)).equals(ModelName.plain(entry.name())))
                    .findFirst()
                    .orElse(null);
            if (namesake == null && entry.state() == ModelEntry.State.NAMED) {
                staying.add(entry.pulledAt(entry.stamp() + 1));
                tell(entry.name()
                        + " stays in the swarm: its file is gone from here, so a member may have the last copy."
                        + " To delete it: shoal rm " + entry.name());
            } else if (namesake != null && DisplacedModels.hasNoOtherName(list, entry) && !isMoved(earlier, namesake)) {
                staying.add(DisplacedModels.renamed(list, entry, earlier, System.currentTimeMillis()));
                tell(DisplacedModels.note(entry, staying.getLast()));
            }
        }
        return staying;
    }

    private static boolean isMoved(ModelFiles earlier, Path file) throws IOException {
        return Files.size(file) == earlier.weights().size()
                && new FileHasher(BlockHashers.best()).hash(file).piecesRoot().equals(earlier.root());
    }

    private void tell(String note) {
        Terminal.noteWrapped(environment, ErrorLine.printable(note));
    }

    /** Takes the models of the last start that were not removed since. @param earlier null at the first start */
    SeedLinks again(@Nullable Charter earlier, ModelList list) throws IOException {
        List<String> names = earlier == null ? List.of() : earlier.models();

        requireOneForTemplate(names);
        new MovedFiles(environment.variables(), settings.store()).relink(ModelListRecord.namedLinks(settings.store()));
        var given = new HashMap<String, ModelPreset>();
        for (String name : names) {
            ModelPreset preset = list.listed().stream()
                    .filter(entry -> entry.file().equals(name))
                    .map(ModelEntry::preset)
                    .findFirst()
                    .orElse(Objects.requireNonNull(earlier).presetOf(name));
            if (!list.stillHas(name, preset)) {
                continue;
            }
            Path link = SeedLinks.place(settings.store(), name);
            String unfinished = Files.exists(link) ? null : SeedLinks.unfinished(settings.store(), name);
            if (unfinished == null && Files.notExists(link, LinkOption.NOFOLLOW_LINKS)) {
                // A removal has taken the link, and a full disk has kept the list from saying so.
                environment.note(
                        "The swarm starts without " + name + ", which is gone. shoal up MODEL names it again.");
                continue;
            }
            given.put(name, preset);
            if (unfinished == null && !Files.exists(link)) {
                throw new ProfileException(
                        "the swarm's model " + name
                                + " was moved or deleted. Name it again: shoal up MODEL. If its disk is unplugged, plug that in");
            }
            files.add(unfinished == null ? link : find(unfinished));
            Path projector = link.resolveSibling(ProjectorNames.forModel(name));
            if (Files.exists(projector)) {
                projectors.put(files.getLast(), projector);
            }
        }
        return seeds(given, ModelList::resuming);
    }

    /** Complete once the models are found. */
    UpPresets presets() {
        return presets;
    }

    private void requireOneForTemplate(List<String> names) {
        if (chatTemplate != null && names.size() > 1) {
            throw new ProfileException("--chat-template goes with one model. Start that one alone.");
        }
    }

    private SeedLinks seeds(
            Map<String, ModelPreset> given, BiFunction<ModelList, Map<String, ModelPreset>, ModelList> change)
            throws IOException {
        if (chatTemplate != null) {
            given.replaceAll((_, preset) -> preset.withChatTemplate(chatTemplate));
        }
        presets.put(given);
        given.replaceAll((file, _) -> presets.all().getOrDefault(file, ModelPreset.NONE));
        var changed = new HashSet<String>();
        for (Path file : files) {
            if (!SeedLinks.wasChecked(SeedLinks.place(settings.store(), seededName(file)), file)) {
                changed.add(seededName(file));
            }
        }
        listing = list -> change.apply(list, given).withoutFilesOf(changed);
        return SeedLinks.create(settings.store(), files, projectors, arriving);
    }

    /** Call it once the models are found. */
    void enterIn(ModelListRecord book) throws IOException {
        if (!listing.apply(book.list()).equals(book.list())) {
            book.change(listing);
        }
    }

    private String seededName(Path model) {
        DownloadingModel coming = arriving.get(model);
        return coming != null ? coming.name() : SeedLinks.seededName(String.valueOf(model.getFileName()));
    }

    private Path find(String name) throws IOException {
        try (FoundModel model = Models.findUnattended(environment, name, access, settings.files())) {
            ModelArrival arrival = model.arrival();
            if (arrival != null) {
                arriving.put(
                        model.path(),
                        new DownloadingModel(SeedLinks.seededName(arrival.name()), arrival.size(), arrival.link()));
            }
            return model.path();
        }
    }
}
