package shoal.verticles.inferencestage;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.ModelFile;
import shoal.engine.model.TensorSource;
import shoal.verticles.bus.StageMessage;

/**
 * The tensors of a file that is still being fetched. Kernels that read weights where they lie get the places of all at once, and
 * {@link #await} brings them in the order of the layers, so that the first layers compute while later ones are on their way. For others
 * each tensor is waited for when it is asked for.
 */
final class DownloadingTensors implements TensorSource {
    private final TensorPlaces places;
    private final ModelFile file;
    private final LayerRange layers;
    private final StageMessage.PendingBytes coming;
    private final boolean inPlace;
    private final List<Asked> asked = new ArrayList<>();
    private int ready;

    /** From then on further stages are opened from this source, such as sections, and nobody would wait for their tensors. */
    private volatile boolean hasCome;

    /**
     * A tensor that will be needed.
     *
     * @param layer counted within the stage; that behind the last one for what follows it
     * @param reader what is done once it is here
     */
    private record Asked(int layer, TensorInfo tensor, Consumer<MemorySegment> reader) {}

    /** @param inPlace whether weights are read only when their layer is computed */
    DownloadingTensors(ModelFile file, LayerRange layers, StageMessage.PendingBytes coming, boolean inPlace) {
        this.file = file;
        places = new TensorPlaces(file.header());
        this.layers = layers;
        this.coming = coming;
        this.inPlace = inPlace;
    }

    @Override
    public Gguf header() {
        return file.header();
    }

    @Override
    public boolean isWhole() {
        return !inPlace || hasCome;
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        if (hasCome) {
            return file.tensor(tensor);
        }
        int layer = places.layerOf(tensor.name());
        if (layer >= 0) {
            tell(layer - layers.first());
        }
        try {
            coming.await(header().fileOffset(tensor), tensor.sizeBytes());
        } catch (IOException notComing) {
            throw new UncheckedIOException(notComing.getMessage(), notComing);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("loading layers " + layers + " was interrupted", interrupted);
        }
        return file.tensor(tensor);
    }

    @Override
    public MemorySegment place(TensorInfo tensor) {
        if (hasCome) {
            return file.placeOf(tensor);
        }
        if (!inPlace) {
            return tensor(tensor);
        }
        asked.add(new Asked(layerOf(tensor), tensor, _ -> {}));
        return file.placeOf(tensor);
    }

    @Override
    public void whenHere(TensorInfo tensor, Consumer<MemorySegment> reader) {
        if (!isWhole()) {
            asked.add(new Asked(layerOf(tensor), tensor, reader));
        } else {
            reader.accept(tensor(tensor));
        }
    }

    /** What belongs to no layer is needed by the first, if it is asked for before them, or behind the last. */
    private int layerOf(TensorInfo tensor) {
        int layer = places.layerOf(tensor.name());
        if (layer >= 0) {
            return layer - layers.first();
        }
        return asked.stream().allMatch(before -> before.layer() == 0 && !isOfLayer(before)) ? 0 : layers.count();
    }

    private boolean isOfLayer(Asked before) {
        return places.layerOf(before.tensor().name()) >= 0;
    }

    /**
     * Waits for all that was asked for, layer after layer.
     *
     * @param here told how many of the first layers are here, each time that it is one more; of all once nothing is missing
     */
    void await(IntConsumer here) {
        asked.sort(Comparator.comparingInt(Asked::layer));
        for (Asked next : asked) {
            int before = Math.min(next.layer(), layers.count() - 1); // the last one counts with what follows it
            if (before > ready) {
                tell(before);
                here.accept(before);
            }
            next.reader().accept(tensor(next.tensor()));
        }
        hasCome = true;
        here.accept(layers.count());
    }

    /** A tensor of a later layer is asked for: those before it are taken over. */
    private void tell(int before) {
        if (before > ready && before <= layers.count()) {
            ready = before;
            coming.layersReady(before);
        }
    }
}
