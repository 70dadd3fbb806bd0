package shoal.verticles.store;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.LayerBytes;
import shoal.codec.gguf.TensorPlaces;
import shoal.core.swarm.Bitfield;
import shoal.engine.model.ModelFile;

/** Finds the layers that lie whole in a store's partial models. It is thread-safe, and blocks. */
public final class StoredLayers {
    private final ModelFileStore store;

    /** The pieces of each layer, since a header takes long to read. */
    private final Map<Hash256, List<Bitfield>> needs = new HashMap<>();

    public StoredLayers(ModelFileStore store) {
        this.store = store;
    }

    /** The runs of layers by pieces root. A file without any is left out. */
    public synchronized Map<Hash256, List<LayerRange>> all() {
        var all = new HashMap<Hash256, List<LayerRange>>();
        List<StoredFile> partial =
                store.list().stream().filter(file -> !file.isWhole()).toList();
        needs.keySet().retainAll(partial.stream().map(StoredFile::piecesRoot).toList());
        for (StoredFile file : partial) {
            List<Bitfield> layers = needsOf(file);
            var runs = new ArrayList<LayerRange>();
            for (int layer = 0; layer < layers.size(); layer++) {
                if (file.verified().containsAll(layers.get(layer))) {
                    boolean goesOn = !runs.isEmpty() && runs.getLast().last() == layer - 1;
                    runs.add(new LayerRange(goesOn ? runs.removeLast().first() : layer, layer));
                }
            }
            if (!runs.isEmpty()) {
                all.put(file.piecesRoot(), runs);
            }
        }
        return all;
    }

    private List<Bitfield> needsOf(StoredFile file) {
        if (needs.get(file.piecesRoot()) instanceof List<Bitfield> known
                && !known.isEmpty()
                && known.getFirst().size() == file.verified().size()) {
            return known;
        }
        if (!file.holds(0, 4)) {
            return List.of();
        }
        try (ModelFile model = ModelFile.openSparse(file.path(), file::holds)) {
            List<Bitfield> layers = IntStream.range(0, TensorPlaces.layerCount(model.header()))
                    .mapToObj(layer -> StoredFile.covering(
                            file.metainfo().pieces(),
                            LayerBytes.of(model.header(), file.metainfo().length(), new LayerRange(layer, layer))))
                    .toList();
            needs.put(file.piecesRoot(), layers);
            return layers;
        } catch (IOException | MalformedException noModelYet) {
            return List.of(); // Its header is still to come, it is no model, or it has just moved.
        }
    }
}
