package shoal.verticles.cli.files;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ModelName;
import shoal.codec.base.WebAddress;
import shoal.codec.gguf.SplitSet;
import shoal.codec.wire.ModelPreset;
import shoal.engine.make.FileType;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.machine.ListedModel;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.Links;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ExternalModelScanner;
import shoal.verticles.hub.ModelCatalogue;
import shoal.verticles.hub.ModelPreview;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.power.SleepLock;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.RetryPolicy;

/** Resolves model names for commands and benches, with progress on standard error. */
public final class Models {
    /** The help text of an option that takes a model. */
    public static final String HELP =
            "A name from 'shoal search', a GGUF file, a folder or hf.co/OWNER/REPO (both may end in a type such as :Q4_K_M),"
                    + " a file's web address, a magnet link, a .torrent file, or a name from 'shoal list' or 'shoal ls --all'.";

    private Models() {}

    /** As {@link ModelResolver#resolve}, and also for web addresses, magnet links, torrents and names in the store. */
    public static Path resolve(String name, Environment environment) throws IOException {
        return resolve(name, environment, Duration.ZERO);
    }

    /** @param patience how long a download that has begun waits for a network that has gone */
    private static Path resolve(String name, Environment environment, Duration patience) throws IOException {
        try (var display = new Display(environment, patience)) {
            if (Links.isMeant(name)) {
                return new MagnetModel(
                                Links.read(name, environment::path),
                                environment,
                                LinkAccess.usual(environment),
                                display.bar)
                        .find(null, false)
                        .path();
            }
            var resolver = new ModelResolver(environment, display);
            if (resolver.isElsewhere(name)) {
                return WebModel.resolve(name, environment, display.bar, display);
            }
            Path stored = stored(name, environment);
            if (stored != null) {
                return stored;
            }
            if (!(ofSwarm(name, environment) instanceof ListedModel listed)) {
                return resolver.resolve(name);
            }
            if (listed.files().overlays().adapter() != null) {
                throw new IOException(listed.entry().name()
                        + " has a LoRA adapter, which only the swarm applies. Ask it with: shoal run "
                        + listed.entry().name());
            }
            // A published model is opened in the hub's cache, where it has its publisher's file name and its projector
            // beside it.
            boolean isPublished = resolver.isOnHub(listed.entry().source());
            Path here = isPublished && !listed.entry().isCopy()
                    ? null
                    : listed.wholeFile().orElse(null);
            if (here == null && !isPublished) {
                throw listed.notHere();
            }
            return here != null ? here : resolver.resolve(listed.entry().source());
        }
    }

    /** As {@link ModelResolver#preview}. The file of a link, or of a web address outside the hub, is downloaded for it. */
    public static ModelPreview preview(String name, Environment environment) throws IOException {
        return preview(name, environment, null);
    }

    /** @param machine whose swarm's names count; null for the user's own */
    public static ModelPreview preview(String name, Environment environment, @Nullable MachineStore machine)
            throws IOException {
        try (var display = new Display(environment, Duration.ZERO)) {
            var resolver = new ModelResolver(environment, display);
            if (ofSwarm(name, environment, machine) instanceof ListedModel listed) {
                if (listed.preview().orElse(null) instanceof ModelPreview preview) {
                    return preview;
                }
                if (!resolver.isOnHub(listed.entry().source())) {
                    throw listed.notHere();
                }
                return resolver.preview(listed.entry().source());
            }
            return Links.isMeant(name) || resolver.isElsewhere(name) || stored(name, environment) != null
                    ? ModelPreview.of(resolve(name, environment))
                    : resolver.preview(name);
        }
    }

    private static @Nullable ListedModel ofSwarm(String name, Environment environment) throws IOException {
        return ofSwarm(name, environment, null);
    }

    /** A path wins over the swarm's model of that name. */
    private static @Nullable ListedModel ofSwarm(String name, Environment environment, @Nullable MachineStore given)
            throws IOException {
        if (ModelResolver.isPath(name, environment::path)) {
            return null;
        }
        MachineStore machine = given != null
                ? given
                : MachineStore.find(
                                environment,
                                environment.defaultStore().machineRoot(),
                                MachineStore.OWNER,
                                MachineStore.MEMBER)
                        .orElse(null);
        return machine == null ? null : ListedModel.find(machine, name);
    }

    private static @Nullable Path stored(String name, Environment environment) throws IOException {
        boolean mayBeStored = !name.contains("/") && !new File(name).exists();
        return mayBeStored ? StoredModels.of(environment.variables()).find(name.strip()) : null;
    }

    /** What a command that computes the model itself applies: its own preset, over the catalogue's sampling. */
    public static ModelPreset preset(String name, Environment environment) throws IOException {
        String source = !Links.isMeant(name) && ofSwarm(name, environment) instanceof ListedModel listed
                ? listed.entry().source()
                : ModelName.withoutSecrets(name);
        return ModelCatalogue.withSampling(ownPreset(name, environment), source);
    }

    /** As {@link ModelResolver#preset}. */
    public static ModelPreset ownPreset(String name, Environment environment) throws IOException {
        if (Links.isMeant(name) || WebAddress.isMeant(name) || stored(name, environment) != null) {
            return ModelPreset.NONE;
        }
        if (ofSwarm(name, environment) instanceof ListedModel listed
                && listed.entry().isCopy()) {
            return listed.entry().preset();
        }
        try (var display = new Display(environment, Duration.ZERO)) {
            return new ModelResolver(environment, display).preset(name);
        }
    }

    /** As {@link #resolve}, but a link's model is returned as soon as its header is here. */
    public static FoundModel find(Environment environment, String name, LinkOptions options) throws IOException {
        return find(name, environment, options.access(), null);
    }

    /** @param store where a link's model is fetched to; null for the default one */
    public static FoundModel find(String name, Environment environment, LinkAccess access, @Nullable Path store)
            throws IOException {
        if (!Links.isMeant(name)) {
            return new FoundModel(resolve(name, environment));
        }
        try (var display = new Display(environment, Duration.ZERO)) {
            return new MagnetModel(Links.read(name, environment::path), environment, access, display.bar)
                    .find(store, true);
        }
    }

    /** As {@link #find}, for a machine that nobody may be watching: it stays awake, and waits for a network that has gone. */
    public static FoundModel findUnattended(
            Environment environment, String name, LinkAccess access, @Nullable Path store) throws IOException {
        try (var _ = SleepLock.take(environment)) {
            return Links.isMeant(name)
                    ? find(name, environment, access, store)
                    : new FoundModel(resolve(name, environment, RetryPolicy.PATIENCE));
        }
    }

    /** Fetches the one file of a link, which need not be a model, unless this machine has it. */
    public static Path fetchFile(Environment environment, String link, LinkOptions options, Path store)
            throws IOException {
        try (var display = new Display(environment, Duration.ZERO)) {
            return new MagnetModel(Links.read(link, environment::path), environment, options.access(), display.bar)
                    .find(store, false)
                    .path();
        }
    }

    /** For commands that take any file: the path itself, or else the files of the model that 'shoal ls --all' shows under this name. */
    static List<Path> files(Environment environment, List<Path> typed) throws IOException {
        var files = new ArrayList<Path>();
        for (Path path : typed) {
            Path model = Files.exists(path) ? null : listed(environment, path.toString());
            if (model == null) {
                files.add(path);
            } else {
                SplitSet.fileNames(String.valueOf(model.getFileName()))
                        .forEach(part -> files.add(model.resolveSibling(part)));
            }
        }
        return files;
    }

    private static @Nullable Path listed(Environment environment, String name) throws IOException {
        Path stored = StoredModels.of(environment.variables()).find(name);
        return stored != null || new ExternalModelScanner(environment.variables()).find(name) == null
                ? stored
                : resolve(name, environment);
    }

    /** As {@link ModelResolver#projectors}. */
    public static List<Path> projectors(Environment environment, String name, Path model) throws IOException {
        try (var display = new Display(environment, Duration.ZERO)) {
            var resolver = new ModelResolver(environment, display);
            return Links.isMeant(name)
                            || resolver.isElsewhere(name)
                            || ofSwarm(name, environment) instanceof ListedModel listed
                                    && listed.entry().isCopy()
                    ? ModelResolver.projectorsBeside(model)
                    : resolver.projectors(name, model);
        }
    }

    /** As {@link ModelResolver#checkpoint}. */
    public static ModelResolver.Checkpoint checkpoint(
            Environment environment, String name, @Nullable FileType type, Path output) throws IOException {
        try (var display = new Display(environment, Duration.ZERO)) {
            return new ModelResolver(environment, display).checkpoint(name, type, output);
        }
    }

    private static final class Display implements ResolveListener, AutoCloseable {
        private final ProgressDisplay bar;
        private final Duration patience;
        private volatile String awaited = "";

        private final Environment environment;

        Display(Environment environment, Duration patience) {
            this.environment = environment;
            bar = new ProgressDisplay(environment);
            this.patience = patience;
        }

        @Override
        public Duration patience() {
            return bar.hasBegun() ? patience : Duration.ZERO;
        }

        @Override
        public void waits(String line) {
            if (!line.equals(awaited)) {
                awaited = line;
                note(line);
            }
        }

        @Override
        public void note(String line) {
            bar.endLine();
            environment.note(ErrorLine.printable(line));
        }

        @Override
        public void progress(Progress now) {
            bar.tell(now);
        }

        @Override
        public void close() {
            bar.endLine();
        }
    }
}
