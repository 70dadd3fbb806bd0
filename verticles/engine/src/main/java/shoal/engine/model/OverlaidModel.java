package shoal.engine.model;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ArrivingRows;
import shoal.bridge.kernel.PagedWeights;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.Overlay;
import shoal.codec.gguf.TensorInfo;

/** A model's tensors and those of its {@link Overlay}s. The overlays are whole, while the model's may be arriving or paged. */
public final class OverlaidModel implements TensorSource {
    private final TensorSource model;
    private final Gguf header;
    private final Map<String, MemorySegment> own;

    private OverlaidModel(TensorSource model, Gguf header, Map<String, MemorySegment> own) {
        this.model = model;
        this.header = header;
        this.own = own;
    }

    /**
     * Maps the overlays for as long as the model's file is open.
     *
     * @param overlays perhaps none
     * @throws shoal.codec.base.MalformedException as {@link Overlay#merge}
     */
    public static OverlaidModel of(ModelFile model, List<Path> overlays) throws IOException {
        Gguf header = model.header();
        var own = new HashMap<String, MemorySegment>();
        for (Path path : overlays) {
            TensorSource overlay = model.alsoMap(path);
            header = Overlay.merge(header, overlay.header());
            for (TensorInfo tensor : overlay.header().tensors()) {
                own.put(Overlay.nameIn(model.header(), overlay.header(), tensor), overlay.tensor(tensor));
            }
        }
        return new OverlaidModel(model, header, own);
    }

    /** The same overlays on another source of the same model's tensors. */
    public TensorSource over(TensorSource other) {
        return own.isEmpty() ? other : new OverlaidModel(other, header, own);
    }

    @Override
    public Gguf header() {
        return header;
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        return own.get(tensor.name()) instanceof MemorySegment bytes ? bytes : model.tensor(tensor);
    }

    @Override
    public boolean isWhole() {
        return model.isWhole();
    }

    @Override
    public MemorySegment place(TensorInfo tensor) {
        return own.get(tensor.name()) instanceof MemorySegment bytes ? bytes : model.place(tensor);
    }

    @Override
    public void whenHere(TensorInfo tensor, Consumer<MemorySegment> reader) {
        if (own.get(tensor.name()) instanceof MemorySegment bytes) {
            reader.accept(bytes);
        } else {
            model.whenHere(tensor, reader);
        }
    }

    @Override
    public @Nullable ArrivingRows arriving(TensorInfo tensor, int firstRow, long rowBytes) {
        return own.containsKey(tensor.name()) ? null : model.arriving(tensor, firstRow, rowBytes);
    }

    @Override
    public @Nullable PagedWeights paged(TensorInfo tensor, int rows, int columns) {
        return own.containsKey(tensor.name()) ? null : model.paged(tensor, rows, columns);
    }

    @Override
    public long pagedOutBytes(LayerRange layers) {
        return model.pagedOutBytes(layers);
    }

    @Override
    public boolean hasUnreadVectors(int lastLayer) {
        return model.hasUnreadVectors(lastLayer);
    }

    @Override
    public void readVectors(int lastLayer) {
        model.readVectors(lastLayer);
    }
}
