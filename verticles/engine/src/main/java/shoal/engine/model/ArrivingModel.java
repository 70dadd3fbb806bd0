package shoal.engine.model;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ArrivingRows;
import shoal.codec.base.ByteRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.TensorPlaces;

/**
 * A model that computes while its file is fetched. Kernels wait at each matrix for the rows that they read, so of an embedding only the
 * rows of the tokens in use are needed, and of a mixture only the chosen experts. Vectors are copied out of the file, so they are read
 * before their layer is first computed. One thread at a time opens and runs its stages.
 */
public final class ArrivingModel implements TensorSource {
    private final ModelFile file;
    private final ArrivingBytes bytes;
    private final boolean inPlace;
    private final TensorPlaces places;

    /** The vectors that are not read yet, by layer; those outside of the layers are under -1. */
    private final NavigableMap<Integer, List<Unread>> unread = new TreeMap<>();

    private record Unread(TensorInfo tensor, Consumer<MemorySegment> reader) {}

    /**
     * @param file opened sparse on the same bytes; the caller closes it
     * @param inPlace as {@link shoal.bridge.kernel.Kernels#readsWeightsInPlace}; other kernels wait for all tensors when a stage opens
     */
    public ArrivingModel(ModelFile file, ArrivingBytes bytes, boolean inPlace) {
        this.file = file;
        this.bytes = bytes;
        this.inPlace = inPlace;
        places = new TensorPlaces(file.header());
    }

    @Override
    public Gguf header() {
        return file.header();
    }

    @Override
    public boolean isWhole() {
        return bytes.isWhole();
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        bytes.await(List.of(range(tensor)));
        return file.tensor(tensor);
    }

    @Override
    public MemorySegment place(TensorInfo tensor) {
        return inPlace ? file.placeOf(tensor) : tensor(tensor);
    }

    @Override
    public @Nullable ArrivingRows arriving(TensorInfo tensor, int firstRow, long rowBytes) {
        if (!inPlace) {
            return null;
        }
        long start = header().fileOffset(tensor) + firstRow * rowBytes;
        return (firstRows, count) -> {
            if (!bytes.isWhole()) {
                bytes.await(Arrays.stream(firstRows)
                        .mapToObj(row -> new ByteRange(start + row * rowBytes, count * rowBytes))
                        .toList());
            }
        };
    }

    @Override
    public void whenHere(TensorInfo tensor, Consumer<MemorySegment> reader) {
        if (inPlace) {
            int layer = places.isOfDraftBlock(tensor.name()) ? places.layers() : places.layerOf(tensor.name());
            unread.computeIfAbsent(layer, _ -> new ArrayList<>()).add(new Unread(tensor, reader));
        } else {
            reader.accept(tensor(tensor));
        }
    }

    @Override
    public boolean hasUnreadVectors(int lastLayer) {
        return unread.floorKey(lastLayer) != null;
    }

    @Override
    public void readVectors(int lastLayer) {
        Map<Integer, List<Unread>> due = unread.headMap(lastLayer, true);
        List<Unread> vectors = due.values().stream().flatMap(List::stream).toList();
        bytes.await(vectors.stream().map(vector -> range(vector.tensor())).toList());
        vectors.forEach(vector -> vector.reader().accept(file.tensor(vector.tensor())));
        due.clear();
    }

    private ByteRange range(TensorInfo tensor) {
        return new ByteRange(header().fileOffset(tensor), tensor.sizeBytes());
    }
}
