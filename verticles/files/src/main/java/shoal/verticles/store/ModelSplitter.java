package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.FileLayout;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.ShardJoiner;
import shoal.codec.gguf.ShardKeys;
import shoal.codec.gguf.SplitPlan;
import shoal.codec.gguf.SplitPlanner;
import shoal.codec.gguf.SplitSet;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.ModelManifest;
import shoal.engine.model.ModelFile;
import shoal.verticles.disk.AtomicFile;

/** Cuts a model file into shards and a vocabulary file, and puts shards together again. All methods block. */
public final class ModelSplitter {
    private static final String SET_OR_FILE = "(?i)(-\\d{5}-of-\\d{5})?\\.gguf$";

    private final FileHasher hasher = new FileHasher(BlockHashers.best());
    private final GgufLayoutWriter layouts = new GgufLayoutWriter(hasher);

    /**
     * Writes {@code shard-0.gguf} … and {@code vocabulary.gguf} into a directory; each appears whole or not at all, the vocabulary,
     * which names the others, last.
     *
     * @param model a GGUF file, or one of a set that llama.cpp split
     * @param prefix put before each name; empty for none
     */
    public ModelManifest split(Path model, int shards, Path directory, String prefix) throws IOException {
        String name = String.valueOf(model.getFileName()).replaceFirst(SET_OR_FILE, "");
        Path whole = whole(model, directory);
        try (ModelFile file = ModelFile.open(whole)) {
            Hash256 root = hasher.hash(whole).piecesRoot();
            SplitPlan plan = SplitPlanner.plan(file.header(), root, name, Files.size(whole), shards);
            requireOwn(directory.resolve(prefix + "vocabulary.gguf"), root);
            for (SplitPlan.Shard shard : plan.shards()) {
                requireOwn(directory.resolve(prefix + "shard-" + shard.index() + ".gguf"), root);
            }
            var written = new ArrayList<SplitPlan.ShardFile>();
            for (SplitPlan.Shard shard : plan.shards()) {
                String shardName = prefix + "shard-" + shard.index() + ".gguf";
                Metainfo part = layouts.write(directory.resolve(shardName), plan.layout(shard), List.of(whole));
                written.add(new SplitPlan.ShardFile(shardName, part.piecesRoot(), part.infoHash(), part.length()));
            }
            byte[] vocabulary = plan.vocabulary(written);
            layouts.write(
                    directory.resolve(prefix + "vocabulary.gguf"),
                    new FileLayout(vocabulary, List.of(), vocabulary.length),
                    List.of());
            return plan.manifest(written);
        } finally {
            if (!whole.equals(model)) {
                Files.deleteIfExists(whole);
            }
        }
    }

    /** Only what an earlier split of the same model has written is replaced. */
    private static void requireOwn(Path target, Hash256 root) throws IOException {
        try {
            if (!Files.exists(target)
                    || headers(List.of(target))
                            .getFirst()
                            .requiredText(ShardKeys.MODEL_ROOT)
                            .equals(root.toHex())) {
                return;
            }
        } catch (MalformedException noShard) {
            // It is somebody's own file.
        }
        throw new IOException(
                target + " belongs to another model, and stays. Choose another --out or a --prefix, or delete it.");
    }

    /** The model as one file: itself, or what a split set makes, written beside the shards to be. */
    private Path whole(Path model, Path directory) throws IOException {
        Path parent = model.toAbsolutePath().getParent();
        List<Path> files = SplitSet.fileNames(String.valueOf(model.getFileName())).stream()
                .map(part -> parent == null ? Path.of(part) : parent.resolve(part))
                .toList();
        if (files.size() == 1) {
            return model;
        }
        SplitSet set = SplitSet.of(headers(files));
        Path whole = directory.resolve(".whole-" + ProcessHandle.current().pid() + ".gguf");
        whole.toFile().deleteOnExit(); // An interrupted program would not delete it otherwise.
        layouts.write(whole, set.layout(), files);
        return whole;
    }

    /**
     * Puts shards, in any order, together to the model that they were cut from.
     *
     * @param verified whether the outcome must be that model's file, byte for byte, as it is for every model laid out as ggml does it
     * @return the file's size in bytes
     * @throws MalformedException if it must and is not; then there is no file
     */
    public long join(List<Path> shards, Path target, boolean verified) throws IOException {
        AtomicFile.requireReplaceable(target);
        List<Gguf> headers = headers(shards);
        Path parent = target.toAbsolutePath().getParent();
        Path temporary = Path.of(".joined-" + ProcessHandle.current().pid() + ".gguf");
        temporary = parent == null ? temporary : parent.resolve(temporary);
        temporary.toFile().deleteOnExit();
        try {
            Metainfo joined = layouts.write(temporary, ShardJoiner.plan(headers), shards);
            String root = headers.getFirst().requiredText(ShardKeys.MODEL_ROOT);
            if (verified && !root.equals(joined.piecesRoot().toHex())) {
                throw new MalformedException("the shards do not give the model that was split: its hash is " + root
                        + ", theirs together " + joined.piecesRoot()
                        + ". A shard is damaged, or the model was not laid out as ggml does it;"
                        + " --unverified joins them all the same.");
            }
            StoreFileMover.moveInPlace(temporary, target);
            return joined.length();
        } finally {
            Files.deleteIfExists(temporary);
        }
    }

    private static List<Gguf> headers(List<Path> files) throws IOException {
        var headers = new ArrayList<Gguf>();
        for (Path file : files) {
            try (Arena arena = Arena.ofConfined();
                    FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
                headers.add(GgufReader.read(
                        channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size(), arena),
                        String.valueOf(file.getFileName())));
            }
        }
        return headers;
    }
}
