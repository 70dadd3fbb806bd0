package shoal.verticles.hub;

import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/** The bundled model, and versions of it as a publisher would upload them. */
public final class EditedModel {
    private EditedModel() {}

    public static byte[] original() throws IOException {
        try (InputStream in = EditedModel.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            return in.readAllBytes();
        }
    }

    /** The model with another chat template, which shifts all tensors. The named tensors get other values too. */
    public static byte[] withTemplate(byte[] model, String template, String... changed) {
        Gguf old = GgufReader.read(MemorySegment.ofArray(model));
        var metadata = new LinkedHashMap<>(old.metadata());
        metadata.put("tokenizer.chat_template", new MetadataValue.Text(template));
        GgufWriter.Written written = GgufWriter.write(metadata, old.tensors());
        byte[] edited = Arrays.copyOf(written.header(), (int) written.fileSize());
        for (TensorInfo tensor : old.tensors()) {
            int to = (int) written.gguf().fileOffset(written.gguf().requiredTensor(tensor.name()));
            if (!List.of(changed).contains(tensor.name())) {
                System.arraycopy(model, (int) old.fileOffset(tensor), edited, to, (int) tensor.sizeBytes());
            }
        }
        return edited;
    }

    /** An update with a new template and one new tensor. */
    public static byte[] updated() throws IOException {
        return withTemplate(original(), "{{ messages[0].content }}".repeat(9), "blk.4.ffn_up.weight");
    }
}
