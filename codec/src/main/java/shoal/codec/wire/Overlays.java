package shoal.codec.wire;

import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;

/**
 * The small files that a model runs with beside its weights. Every machine that computes for the model has them whole.
 *
 * @param adapter a LoRA adapter
 * @param draft Gemma 4's draft file
 */
public record Overlays(
        @Nullable FileEntry adapter, @Nullable FileEntry draft) {
    public static final Overlays NONE = new Overlays(null, null);

    public List<FileEntry> all() {
        return Stream.of(adapter, draft).filter(Objects::nonNull).toList();
    }

    public boolean isEmpty() {
        return equals(NONE);
    }

    /**
     * The hash that stands for these weights with these overlays wherever a pieces root names a model. It is no file's, so stages, prefixes
     * and receipts of the plain model are never taken for this one's. Without overlays it is the root itself.
     */
    public Hash256 identity(Hash256 weights) {
        if (isEmpty()) {
            return weights;
        }
        ByteWriter roots = new ByteWriter().putText("overlays").putHash(weights);
        all().forEach(file -> roots.putHash(file.piecesRoot()));
        return Hash256.sha256(roots.toBytes());
    }

    public ByteWriter write(ByteWriter out) {
        return write(write(out, adapter), draft);
    }

    private static ByteWriter write(ByteWriter out, @Nullable FileEntry file) {
        return file == null
                ? out.putVarint(0)
                : out.putVarint(1)
                        .putHash(file.infoHash())
                        .putHash(file.piecesRoot())
                        .putText(file.name())
                        .putVarint(file.size());
    }

    public static Overlays read(ByteCursor in) {
        return new Overlays(file(in), file(in));
    }

    private static @Nullable FileEntry file(ByteCursor in) {
        return in.readVarint("has an overlay", 0, 1) == 0
                ? null
                : new FileEntry(
                        in.readHash("info-hash"),
                        in.readHash("root"),
                        Metainfo.checkName(in.readText("file name", Frame.MAX_TEXT_BYTES)),
                        in.readVarint("file size", 0, Long.MAX_VALUE));
    }
}
