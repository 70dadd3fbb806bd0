package shoal.verticles.cli.model;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.SplitSet;
import shoal.core.prefix.StateKind;
import shoal.engine.arch.Architectures;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.Order;
import shoal.verticles.prefix.PrefixStore;
import shoal.verticles.store.FileHasher;

/** The made prefixes of the default store, as commands see them. */
final class MadePrefixes {
    private final Environment environment;
    private final Path store;

    MadePrefixes(Environment environment) {
        this.environment = environment;
        store = environment.defaultStore().root();
    }

    Path store() {
        return store;
    }

    Path directory() {
        return store.resolve(PrefixStore.MADE_DIRECTORY);
    }

    PrefixStore shelf() {
        return new PrefixStore(directory(), line -> warn(environment, line));
    }

    static void warn(Environment environment, String line) {
        environment.note("shoal: " + ErrorLine.printable(line));
    }

    /** What decides the bits that a model computes here. The model's file is hashed at the first call, unless that was done before. */
    Supplier<StateKind> kind(LocalModel model, Path file) {
        var known = new AtomicReference<@Nullable StateKind>();
        return () -> Objects.requireNonNull(
                known.updateAndGet(kind -> kind != null ? kind : StateKind.of(root(file), model.arithmetic())));
    }

    /** Whether this model has prefixes that only an F16 cache can use. */
    boolean needF16(Gguf header, Path model) {
        LayerRange layers = Architectures.config(header).allLayers();
        List<Hash256> roots;
        try {
            roots = shelf().inF16().stream()
                    .filter(prefix -> prefix.layers().equals(layers)) // This mostly saves hashing the model.
                    .map(prefix -> prefix.kind().model())
                    .toList();
        } catch (IOException unreadable) {
            return false; // The first prompt tells of it.
        }
        return !roots.isEmpty() && roots.contains(root(model));
    }

    /** Whether the swarm that this machine belongs to would compute this model with an int8 cache. If not, the user is told why. */
    boolean swarmAllowsInt8(Path model) {
        String obstacle = "";
        try {
            if (MachineStore.find(environment, null, MachineStore.OWNER, MachineStore.MEMBER)
                            .orElse(null)
                    instanceof MachineStore machine) {
                obstacle = machine.isRunning()
                        ? machine.give(new Order.KvCache(root(model).toHex())).obstacle()
                        : "";
            }
        } catch (IOException unanswered) {
            obstacle = "Shoal on this machine has not told which it uses";
        }
        if (!obstacle.isEmpty()) {
            warn(environment, "the KV cache is f16 as in your swarm, since " + obstacle + ".");
        }
        return obstacle.isEmpty();
    }

    /** A model in several files has a hash over all of them, by which no swarm knows it. */
    private Hash256 root(Path model) {
        try {
            var roots = new ArrayList<Hash256>();
            for (String part : SplitSet.fileNames(String.valueOf(model.getFileName()))) {
                roots.add(piecesRoot(model.resolveSibling(part).toRealPath()));
            }
            return roots.size() == 1
                    ? roots.getFirst()
                    : Hash256.sha256(roots.stream().map(Hash256::toBytes).toArray(byte[][]::new));
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable.getMessage(), unreadable);
        }
    }

    private Hash256 piecesRoot(Path file) throws IOException {
        BasicFileAttributes look = Files.readAttributes(file, BasicFileAttributes.class);
        String identity = file + " " + look.size() + " " + look.lastModifiedTime() + " " + look.fileKey();
        Path note = directory()
                .resolve("models")
                .resolve(Hash256.sha256(identity.getBytes(StandardCharsets.UTF_8))
                        .toHex());
        if (Files.isRegularFile(note) && Files.size(note) == Hash256.SIZE_BYTES) {
            return Hash256.of(Files.readAllBytes(note));
        }
        Hash256 root = new FileHasher(BlockHashers.best()).hash(file).piecesRoot();
        try {
            Files.createDirectories(note.getParent());
            AtomicFile.write(note, ByteBuffer.wrap(root.toBytes()));
        } catch (IOException unwritable) {
            return root; // The next command hashes it again.
        }
        return root;
    }
}
