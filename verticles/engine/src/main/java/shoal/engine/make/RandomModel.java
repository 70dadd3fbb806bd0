package shoal.engine.make;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.LongConsumer;
import java.util.regex.Pattern;
import shoal.bridge.kernel.scalar.Dequantizer;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/**
 * A model of random weights with the dimensions of a {@link Recipe}: it loads, runs at the speed of a real one, keeps
 * its activations within bounds, and writes noise. The same recipe, type and seed give the same bytes. Never more than
 * a part of one tensor is in memory.
 */
public final class RandomModel {
    private static final int BUFFER_BYTES = 8 << 20;
    private static final int QUANTISATION_VERSION = 2;

    private static final Pattern FACTORS = Pattern.compile("norm|scale|ssm_d$");

    /** These families leave it to the norm of the keys to keep attention's scores small. */
    private static final Set<Recipe.Family> UNSCALED_SCORES = Set.of(Recipe.Family.GEMMA3N, Recipe.Family.GEMMA4);

    private RandomModel() {}

    /**
     * Writes the file, through a temporary one beside it.
     *
     * @param pure every matrix has the main type of the file type; else as {@link Mixture} has it
     * @param progress receives the bytes written so far
     * @return the file's size in bytes
     * @throws IOException in one line if there is no room, or it can't be written
     */
    public static long write(Recipe recipe, FileType type, boolean pure, long seed, Path target, LongConsumer progress)
            throws IOException {
        SequencedMap<String, MetadataValue> metadata =
                recipe.metadata("random " + recipe.name() + " of seed " + seed + ", " + type);
        metadata.put("general.quantization_version", new MetadataValue.UInt32(QUANTISATION_VERSION));
        metadata.put("general.file_type", new MetadataValue.UInt32(type.id()));
        List<TensorInfo> plain = Mixture.ordered(recipe.tensors());
        var mixture = new Mixture(type, pure, GgufWriter.write(metadata, plain).gguf());
        var tensors = new ArrayList<TensorInfo>();
        for (TensorInfo tensor : plain) {
            tensors.add(new TensorInfo(tensor.name(), tensor.dimensions(), mixture.typeOf(tensor), 0));
        }
        GgufWriter.Written written = GgufWriter.write(metadata, tensors);
        try (NewFile file = NewFile.create(target, written.fileSize())) {
            file.write(ByteBuffer.wrap(written.header()));
            Gguf gguf = written.gguf();
            ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES).order(ByteOrder.nativeOrder());
            for (TensorInfo tensor : gguf.tensors()) {
                file.padTo(gguf.fileOffset(tensor));
                write(recipe, tensor, seed, buffer, file, progress);
            }
            file.padTo(written.fileSize());
            file.finish();
            return written.fileSize();
        }
    }

    private static void write(
            Recipe recipe, TensorInfo tensor, long seed, ByteBuffer buffer, NewFile file, LongConsumer progress)
            throws IOException {
        var random = new RandomBlocks(seed * 0x2545f4914f6cdd1dL ^ tensor.name().hashCode() * 0x9e3779b97f4a7c15L);
        GgmlType type = tensor.type();
        long left = tensor.sizeBytes();
        int most = BUFFER_BYTES / type.blockBytes() * type.blockBytes();
        while (left > 0) {
            buffer.clear().limit((int) Math.min(most, left));
            MemorySegment part = MemorySegment.ofBuffer(buffer);
            fill(recipe, tensor, random, part);
            file.write(buffer);
            left -= part.byteSize();
            progress.accept(file.position());
        }
    }

    /** Matrices keep the size of what goes through them; norms and factors are about 1, other vectors small. */
    static void fill(Recipe recipe, TensorInfo tensor, RandomBlocks random, MemorySegment part) {
        String name = tensor.name();
        long count = part.byteSize() / Float.BYTES;
        if (tensor.type() == GgmlType.I32) { // A token's experts are neighbours, so none occurs twice.
            for (long i = 0; i < count; i++) {
                part.setAtIndex(Dequantizer.INT, i, (int) (i % recipe.experts()));
            }
        } else if (name.equals("rope_freqs.weight")) { // Only a quarter of the pairs are rotated.
            for (long i = 0; i < count; i++) {
                part.setAtIndex(RandomBlocks.FLOAT, i, i < count / 4 ? 1 : 1e30f);
            }
        } else if (name.endsWith(".ssm_a")) { // The logarithm of a decay must be negative.
            around(-0.1f, 0.05, random, part);
        } else if (name.endsWith("attn_k_norm.weight") && UNSCALED_SCORES.contains(recipe.family())) {
            around((float) (1 / Math.sqrt(count)), 0.003, random, part);
        } else if (FACTORS.matcher(name).find()) {
            around(1, 0.05, random, part);
        } else if (tensor.dimensions().size() == 1 || tensor.name().endsWith(".bias")) {
            random.fill(GgmlType.F32, part, 0.02);
        } else {
            random.fill(tensor.type(), part, 1 / Math.sqrt(tensor.dimensions().getFirst()));
        }
    }

    private static void around(float mean, double deviation, RandomBlocks random, MemorySegment part) {
        random.fill(GgmlType.F32, part, deviation);
        for (long at = 0; at < part.byteSize(); at += Float.BYTES) {
            part.set(RandomBlocks.FLOAT, at, mean + part.get(RandomBlocks.FLOAT, at));
        }
    }
}
