package shoal.verticles.coordinator.images;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.StreamKind;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Presence;
import shoal.engine.vision.ProjectorConfig;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ModelFileSelector;
import shoal.verticles.coordinator.model.ModelOrigin;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.peer.PeerNetwork;

/** Finds the model's projector among the files that the bootstraps seed, and reads its header. One event loop. */
public final class ProjectorFinder {
    private static final Logger LOG = LoggerFactory.getLogger(ProjectorFinder.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelOrigin origin;
    private final Set<String> said = new HashSet<>();
    private final Map<Hash256, Found> ofVariants = new HashMap<>();
    private @Nullable Found found;

    record Found(FileEntry file, ProjectorConfig config) {}

    public ProjectorFinder(Vertx vertx, PeerNetwork endpoint, CommandBus bus, Profile profile, ModelOrigin origin) {
        this.origin = origin;
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
    }

    public @Nullable Found found() {
        return found;
    }

    /** The projector of a job's model, or null if it has none. One that was seeded after the start is found now. */
    Future<@Nullable Found> of(ServedModel model, JobMessage.@Nullable Variant variant) {
        if (variant == null) {
            return (model.images().kind() == null ? Future.<Void>succeededFuture() : look(model)).map(_ -> found);
        }
        if (!(variant.projector() instanceof FileEntry file)) {
            return Future.succeededFuture();
        }
        return ofVariants.get(file.piecesRoot()) instanceof Found known
                ? Future.succeededFuture(known)
                : read(model, file).onSuccess(read -> ofVariants.put(file.piecesRoot(), read));
    }

    /** Looks for it unless it is known. It fails only for a projector that the profile names. */
    public Future<Void> look(ServedModel model) {
        if (found == null && origin.projector() instanceof FileEntry given) {
            return read(model, given).onSuccess(this::use).mapEmpty();
        }
        String named = profile.coordinator().mmproj();
        if (found != null || origin.weights() != null || ProjectorNames.NONE.equals(named)) {
            return Future.succeededFuture();
        }
        return seeded().compose(files -> named == null ? choose(model, files) : take(model, files, named));
    }

    private Future<Void> take(ServedModel model, List<FileEntry> files, String named) {
        List<FileEntry> meant = files.stream()
                .filter(file -> List.of(
                                file.name(),
                                file.infoHash().toHex(),
                                file.piecesRoot().toHex())
                        .contains(named))
                .toList();
        if (meant.size() != 1) {
            throw new CommandException(
                    meant.isEmpty()
                            ? "no bootstrap seeds the projector " + named
                                    + ". Put it into the seed directory, and give --mmproj its name without a folder."
                            : ambiguous(meant));
        }
        return read(model, meant.getFirst()).onSuccess(this::use).mapEmpty();
    }

    private Future<Void> choose(ServedModel model, List<FileEntry> files) {
        List<String> names = files.stream().map(FileEntry::name).toList();
        boolean alone = names.stream()
                        .filter(name -> ModelFileSelector.isVocabulary(name) || ModelFileSelector.mayBeWholeModel(name))
                        .count()
                == 1;
        Future<Void> tried = Future.succeededFuture();
        for (String name : ProjectorNames.candidates(model.name(), names, alone)) {
            tried = tried.compose(_ -> found != null
                    ? Future.succeededFuture()
                    : tryNamesakes(
                            model,
                            files.stream()
                                    .filter(file -> file.name().equals(name))
                                    .toList()));
        }
        return tried;
    }

    /** In a library many folders have an {@code mmproj-F16.gguf}, and the list does not tell the folders. */
    private Future<Void> tryNamesakes(ServedModel model, List<FileEntry> files) {
        List<Future<Found>> reads = files.stream()
                .map(file -> read(model, file)
                        .onFailure(failure -> sayOnce("a projector is passed over: " + failure.getMessage())))
                .toList();
        return Future.join(reads).transform(_ -> {
            List<Found> fitting =
                    reads.stream().filter(Future::succeeded).map(Future::result).toList();
            if (fitting.size() == 1) {
                use(fitting.getFirst());
            } else if (fitting.size() > 1) {
                sayOnce(ambiguous(fitting.stream().map(Found::file).toList()));
            }
            return Future.succeededFuture();
        });
    }

    private static String ambiguous(List<FileEntry> files) {
        return "several projectors are called " + files.getFirst().name() + ". Give --mmproj one of their hashes: "
                + files.stream().map(file -> file.infoHash().toHex()).collect(Collectors.joining(", "));
    }

    private void use(Found projector) {
        found = projector;
        LOG.info("pictures go through {}", projector.file.name());
        if (projector.config.hasAudio()) {
            sayOnce(projector.file.name() + ": " + ProjectorConfig.AUDIO_NOTE);
        }
    }

    private void sayOnce(String line) {
        if (said.add(line)) {
            LOG.warn("{}", line);
        }
    }

    private Future<Found> read(ServedModel model, FileEntry file) {
        var wish = TransferMessage.FetchFile.of(file, new TransferMessage.Part.Header());
        return bus.ask(BusAddresses.FETCH, wish)
                .compose(fetched -> vertx.executeBlocking(() -> {
                    try (ModelFile start = ModelFile.openSparse(fetched.path(), Presence.ALL)) {
                        ProjectorConfig config = ProjectorConfig.of(start.header());
                        model.images().require(config);
                        return new Found(file, config);
                    } catch (MalformedException refused) {
                        throw new CommandException(file.name() + ": " + refused.getMessage());
                    }
                }));
    }

    /** The files of all bootstraps that answer. */
    private Future<List<FileEntry>> seeded() {
        List<Future<Frame>> lists = profile.bootstrapEndpoints().stream()
                .map(address -> endpoint.connect(address)
                        .compose(peer -> peer.ask(StreamKind.PIECES, new PieceFrame.ListFiles(), ASK_TIMEOUT)))
                .toList();
        return Future.join(lists)
                .transform(_ -> Future.succeededFuture(lists.stream()
                        .flatMap(list -> list.result() instanceof PieceFrame.FileList(var files)
                                ? files.stream()
                                : Stream.<FileEntry>empty())
                        .distinct()
                        .toList()));
    }
}
