package shoal.verticles.cli.model;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;
import shoal.core.prefix.PrefixHeader;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.environment.Environment;
import shoal.verticles.prefix.PrefixStore;
import tools.jackson.databind.json.JsonMapper;

/** The parent command of {@code shoal prefix}; it lists the subcommands. */
@Command(
        name = "prefix",
        description = "Save, share or clear the KV caches of prompt prefixes.",
        subcommands = {
            PrefixMakeCommand.class,
            PrefixAddCommand.class,
            PrefixCommand.Ls.class,
            PrefixCommand.Rm.class,
            PrefixClearCommand.class
        },
        mixinStandardHelpOptions = true)
public final class PrefixCommand implements Runnable {
    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    @Override
    public void run() {
        throw new CommandLine.ParameterException(spec.commandLine(), "Say make, add, ls, rm or clear.");
    }

    static Map<String, Object> fields(Path file, PrefixHeader header, long bytes) {
        var fields = new LinkedHashMap<String, Object>();
        fields.put("name", header.name());
        fields.put("tokens", header.positions());
        fields.put("layers", header.layers().toString());
        fields.put("model", header.kind().model().toHex());
        fields.put("order", header.kind().order());
        fields.put("cache_type", header.kind().cache());
        fields.put("bytes", bytes);
        fields.put("file", file.toString());
        return fields;
    }

    /** The made prefixes, and those that nodes have kept in a store or in the stores below it. */
    static final class Stores {
        /** {@code up} has its node's store two levels down. */
        private static final int DEPTH = 3;

        @Option(names = "--store", paramLabel = "DIR", description = "Where to look; else " + DefaultStore.HELP)
        private @Nullable Path named;

        private final Environment environment;

        Stores(Environment environment) {
            this.environment = environment;
        }

        List<PrefixStore.Entry> entries() throws IOException {
            Path store = named == null ? new MadePrefixes(environment).store() : named;
            if (named != null && !Files.isDirectory(store)) {
                throw new IOException(store + " is no directory. Name a store with --store.");
            }
            Path made = store.resolve(PrefixStore.MADE_DIRECTORY);
            var entries =
                    new ArrayList<>(new PrefixStore(made, line -> MadePrefixes.warn(environment, line)).entries());
            var folders = new TreeSet<Path>();
            // A checkout has its roles in the working directory, and its swarm in the home.
            for (Path root :
                    List.of(store, named == null ? environment.defaultStore().machineRoot() : store)) {
                if (Files.isDirectory(root)) {
                    findKept(root.toRealPath(), DEPTH, folders);
                }
            }
            for (Path kept : folders) {
                entries.addAll(PrefixStore.keptIn(kept, line -> MadePrefixes.warn(environment, line)));
            }
            return entries;
        }

        /** Unlike {@code Files.walk}, it bears a running machine's files that vanish meanwhile. */
        private static void findKept(Path folder, int depth, Set<Path> found) {
            if (folder.endsWith(KvCacheFolder.NAME)) {
                found.add(folder);
            }
            if (depth > 0
                    && Files.isDirectory(folder, LinkOption.NOFOLLOW_LINKS)
                    && folder.toFile().listFiles() instanceof File[] below) {
                Stream.of(below).forEach(each -> findKept(each.toPath(), depth - 1, found));
            }
        }
    }

    @Command(
            name = "ls",
            description = "List made prefixes, and those that nodes have kept.",
            mixinStandardHelpOptions = true)
    static final class Ls implements Callable<Integer> {
        private static final String ROW = "%-32s  %-4s  %9s  %-7s  %-8s  %-5s  %15s";

        @Mixin
        @SuppressWarnings("NullAway.Init")
        private Stores stores;

        @Option(names = "--json", description = "Print one JSON line for each file.")
        private boolean json;

        private final Environment environment;

        Ls(Environment environment) {
            this.environment = environment;
        }

        @Override
        public Integer call() throws IOException {
            List<PrefixStore.Entry> entries = stores.entries();
            var rows = new ArrayList<>(List.of(List.of("name", "how", "tokens", "layers", "model", "cache", "bytes")));
            for (PrefixStore.Entry entry : entries) {
                PrefixHeader header = entry.header();
                if (json) {
                    Map<String, Object> fields = fields(entry.path(), header, entry.size());
                    fields.put("made", entry.isMade());
                    environment.println(JsonMapper.shared().writeValueAsString(fields));
                }
                rows.add(List.of(
                        header.name(),
                        entry.isMade() ? "made" : "kept",
                        String.format(Locale.ROOT, "%,d", header.positions()),
                        header.layers().toString(),
                        header.kind().model().toShortHex(),
                        header.kind().cache(),
                        String.format(Locale.ROOT, "%,d", entry.size())));
            }
            if (!json) {
                environment.println(
                        entries.isEmpty()
                                ? "There are no prefixes. shoal prefix make writes one."
                                : Columns.of(TerminalSize.now(environment), rows, ROW));
            }
            return CommandLine.ExitCode.OK;
        }
    }

    @Command(name = "rm", description = "Delete prefixes, also while a node runs.", mixinStandardHelpOptions = true)
    static final class Rm implements Callable<Integer> {
        private static final int LEAST_DIGITS = 6;

        @Parameters(paramLabel = "NAMES", description = "Names, or their first six or more digits.")
        private List<String> names = new ArrayList<>();

        @Option(
                names = "--kept",
                description =
                        "Delete all that nodes have kept on this machine. For the whole swarm: shoal prefix clear")
        private boolean kept;

        @Mixin
        @SuppressWarnings("NullAway.Init")
        private Stores stores;

        private final Environment environment;

        Rm(Environment environment) {
            this.environment = environment;
        }

        @Override
        public Integer call() throws IOException {
            if (names.isEmpty() && !kept) {
                throw new IllegalArgumentException(
                        "no prefix is named; shoal prefix ls shows the names, and --kept means all automatic ones");
            }
            List<PrefixStore.Entry> entries = stores.entries();
            var going = new LinkedHashSet<>(
                    entries.stream().filter(entry -> kept && !entry.isMade()).toList());
            for (String name : names) {
                String digits = PrefixAddCommand.digits(name);
                List<PrefixStore.Entry> meant = entries.stream()
                        .filter(entry -> digits.length() >= LEAST_DIGITS
                                && entry.header().name().startsWith(digits))
                        .toList();
                long different = meant.stream()
                        .map(entry -> entry.header().name())
                        .distinct()
                        .count();
                if (different != 1) {
                    throw new IOException(
                            "'" + name + "' means " + (different == 0 ? "no prefix" : different + " prefixes")
                                    + " here; shoal prefix ls shows the names.");
                }
                going.addAll(meant);
            }
            for (PrefixStore.Entry entry : going) {
                Files.deleteIfExists(entry.path());
                environment
                        .out()
                        .printf(
                                Locale.ROOT,
                                "%s: %,d bytes freed%n",
                                entry.header().name(),
                                entry.size());
            }
            return CommandLine.ExitCode.OK;
        }
    }
}
