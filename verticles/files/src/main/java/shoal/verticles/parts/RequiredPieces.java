package shoal.verticles.parts;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.channels.FileChannel;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.function.Function;
import shoal.codec.base.ByteRange;
import shoal.codec.base.MalformedException;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.LayerBytes;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.store.StoredFile;

/**
 * Determines the pieces that a part of a file needs, as far as the data so far shows. A model's header gives the places
 * of its layers. All methods block.
 */
public final class RequiredPieces {
    /** What is fetched of a header whose length is not known yet. */
    public static final long FIRST_BYTES = 256 << 10;

    private RequiredPieces() {}

    /** @param isLast whether nothing more is needed when these are here */
    public record Need(Bitfield pieces, boolean isLast) {}

    /** @throws MalformedException if it is no model, or lacks the layers */
    public static Need of(StoredFile file, TransferMessage.Part part) throws IOException {
        Pieces pieces = file.metainfo().pieces();
        return switch (part) {
            case TransferMessage.Part.Whole _, TransferMessage.Part.Rest _ ->
                new Need(Bitfield.all(pieces.count()), true);
            case TransferMessage.Part.Metadata() -> new Need(Bitfield.none(pieces.count()), true);
            case TransferMessage.Part.Ranges(var ranges) -> new Need(StoredFile.covering(pieces, ranges), true);
            case TransferMessage.Part.Header() -> ofModel(file, pieces, model -> List.of(LayerBytes.header(model)));
            case TransferMessage.Part.Layers(var layers) ->
                ofModel(file, pieces, model -> LayerBytes.of(model, pieces.length(), layers));
            case TransferMessage.Part.Trunk(var layers) ->
                ofModel(file, pieces, model -> ExpertRegistry.of(model).rangesWith(ExpertShare.NONE, layers));
            case TransferMessage.Part.Experts(var layers, var share) ->
                ofModel(file, pieces, model -> ExpertRegistry.of(model).rangesWith(share, layers));
        };
    }

    /** As {@link #of}, but a whole file begins with its header too, which tells where another version's tensors belong. */
    public static Need headerFirst(StoredFile file, TransferMessage.Part part) throws IOException {
        if (part instanceof TransferMessage.Part.Whole && !file.isWhole()) {
            try {
                Need header = of(file, new TransferMessage.Part.Header());
                if (!header.isLast && !header.pieces.isFull()) {
                    return header;
                }
            } catch (MalformedException noModel) {
                // Any file can be fetched whole.
            }
        }
        return of(file, part);
    }

    private static Need ofModel(StoredFile file, Pieces pieces, Function<Gguf, List<ByteRange>> ranges)
            throws IOException {
        int missing = file.verified().nextClear(0);
        long here = missing < 0 ? pieces.length() : pieces.offsetOf(missing);
        if (here == 0) {
            return start(pieces, FIRST_BYTES);
        }
        GgufReader.Start start;
        try (Arena arena = Arena.ofConfined();
                FileChannel channel = FileChannel.open(file.path(), StandardOpenOption.READ)) {
            long size = Math.min(here, GgufReader.MAX_HEADER_BYTES);
            start = GgufReader.readStart(channel.map(FileChannel.MapMode.READ_ONLY, 0, size, arena), pieces.length());
        } catch (MalformedException noModel) {
            throw new MalformedException(
                    noModel.getMessage() + ", so no part of it can be told. Fetch all of it.", noModel);
        }
        return switch (start) {
            case GgufReader.Start.Partial(long needed) -> start(pieces, Math.max(needed, 2 * here));
            case GgufReader.Start.Whole(Gguf model) -> new Need(StoredFile.covering(pieces, ranges.apply(model)), true);
        };
    }

    private static Need start(Pieces pieces, long bytes) {
        var range = new ByteRange(0, Math.min(bytes, pieces.length()));
        return new Need(StoredFile.covering(pieces, List.of(range)), false);
    }
}
