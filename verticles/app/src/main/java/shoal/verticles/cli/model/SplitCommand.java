package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.metainfo.ModelManifest;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.ModelSplitter;

/** Splits a model file into shards. */
@Command(
        name = "split",
        description = "Cut a model by layers into shards and a vocabulary file.",
        mixinStandardHelpOptions = true)
public final class SplitCommand implements Callable<Integer> {
    @Parameters(index = "0", paramLabel = "MODEL", description = Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Option(
            names = "--shards",
            defaultValue = "4",
            paramLabel = "S",
            description = "How many shards (default: ${DEFAULT-VALUE}).")
    private int shards;

    @Option(
            names = "--out",
            required = true,
            paramLabel = "DIR",
            description = "Where they are written, such as a rendezvous's seed directory.")
    @SuppressWarnings("NullAway.Init")
    private Path directory;

    @Option(
            names = "--prefix",
            defaultValue = "",
            paramLabel = "TEXT",
            description = "Put before each file's name, for several models in one directory.")
    @SuppressWarnings("NullAway.Init")
    private String prefix;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ProjectorOptions projectorOptions;

    private final Environment environment;

    SplitCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Path model = Models.resolve(modelName, environment);
        Path projector = projectorOptions.find(modelName, model);
        ModelManifest manifest = new ModelSplitter().split(model, shards, directory, prefix);
        for (ModelManifest.Shard shard : manifest.shards()) {
            environment
                    .out()
                    .printf(
                            Locale.ROOT,
                            "%s  layers %s  %,d bytes  %s%n",
                            directory.resolve(shard.name()),
                            shard.layers(),
                            shard.size(),
                            shard.infoHash());
        }
        environment.println(directory.resolve(prefix + "vocabulary.gguf"));
        if (projector != null) {
            environment.println(copy(projector, ProjectorNames.forModel(manifest.modelName())));
        }
        return CommandLine.ExitCode.OK;
    }

    /** The folder is to be complete by itself. A rendezvous that watches it passes the hidden name over. */
    private Path copy(Path projector, String name) throws IOException {
        Path target = directory.resolve(name);
        if (Files.exists(target) && Files.mismatch(projector, target) >= 0) {
            throw new IOException(
                    target + " is another projector, and stays. Choose another --out, or delete it and split again.");
        }
        Path partial = directory.resolve("." + name);
        try {
            Files.copy(projector, partial, StandardCopyOption.REPLACE_EXISTING);
            return Files.move(partial, target, StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(partial);
        }
    }
}
