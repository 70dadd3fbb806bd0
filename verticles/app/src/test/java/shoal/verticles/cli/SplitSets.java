package shoal.verticles.cli;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.verticles.hub.ModelPreview;

/** Cuts a model into a set of two files, as gguf-split of llama.cpp does. */
final class SplitSets {
    private SplitSets() {}

    static List<byte[]> of(Path path) throws IOException {
        byte[] model = Files.readAllBytes(path);
        Gguf whole = ModelPreview.of(path).header();
        int count = whole.tensors().size();
        var parts = new ArrayList<byte[]>();
        for (int part = 0; part < 2; part++) {
            var keys = new LinkedHashMap<String, MetadataValue>(part == 0 ? whole.metadata() : Map.of());
            keys.put("split.no", new MetadataValue.UInt16(part));
            keys.put("split.count", new MetadataValue.UInt16(2));
            List<TensorInfo> tensors = whole.tensors().subList(part * count / 2, (part + 1) * count / 2);
            var written = GgufWriter.write(keys, tensors);
            byte[] file = Arrays.copyOf(written.header(), (int) written.fileSize());
            for (int i = 0; i < tensors.size(); i++) {
                System.arraycopy(
                        model,
                        (int) whole.fileOffset(tensors.get(i)),
                        file,
                        (int) written.gguf().fileOffset(written.gguf().tensors().get(i)),
                        (int) tensors.get(i).sizeBytes());
            }
            parts.add(file);
        }
        return parts;
    }
}
