package shoal.engine.convert;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collection;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.zip.CRC32;
import shoal.codec.gguf.GgmlType;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.engine.make.FileType;
import shoal.engine.model.ModelFile;
import tools.jackson.core.json.JsonReadFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** A checkpoint folder with seeded weights, as described in the resource convert/checkpoints.json. */
final class TinyCheckpoint {
    static final JsonMapper JSON =
            JsonMapper.builder().enable(JsonReadFeature.ALLOW_SINGLE_QUOTES).build();
    static final JsonNode REFERENCES = json("checkpoints.json");

    final Path folder;
    final Path out;
    final JsonNode reference;
    final ObjectNode shapes;

    TinyCheckpoint(Path parent, String name) throws IOException {
        this(parent, REFERENCES.get(name));
    }

    TinyCheckpoint(Path parent, JsonNode description) throws IOException {
        folder = Files.createTempDirectory(parent, "checkpoint");
        out = Files.createTempDirectory(parent, "out").resolve("model.gguf");
        reference = description.deepCopy();
        shapes = (ObjectNode) reference.get("shapes");
        write("config.json", reference.get("config").toString());
        Files.write(folder.resolve("tokenizer.model"), resource("tokenizer.model"));
        writeWeights(_ -> {});
    }

    static byte[] resource(String name) {
        try (InputStream in = TinyCheckpoint.class.getResourceAsStream("/convert/" + name)) {
            return in.readAllBytes();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    static ObjectNode json(String resource) {
        return (ObjectNode) JSON.readTree(resource(resource));
    }

    static int[] ints(JsonNode list) {
        return list.valueStream().mapToInt(JsonNode::asInt).toArray();
    }

    void write(String name, String text) throws IOException {
        Files.writeString(folder.resolve(name), text);
    }

    /** Sets top-level keys of a JSON file, which is made if need be. The members may use single quotes. */
    void set(String name, String members) throws IOException {
        Path file = folder.resolve(name);
        var root = Files.exists(file) ? (ObjectNode) JSON.readTree(file) : JSON.createObjectNode();
        root.setAll((ObjectNode) JSON.readTree("{" + members + "}"));
        write(name, root.toString());
    }

    /** Writes the tokenizer.json of an entry of convert/tokenizers.json. */
    ObjectNode useTokenizer(String name) throws IOException {
        JsonNode entry = json("tokenizers.json").get(name);
        ObjectNode tokenizer = json(entry.get("base").asString());
        tokenizer.setAll((ObjectNode) entry.get("steps"));
        tokenizer.withObject("model").set("ignore_merges", entry.get("ignore_merges"));
        write("tokenizer.json", tokenizer.toString());
        return tokenizer;
    }

    void writeWeights(Consumer<ObjectNode> editHeader) throws IOException {
        writeWeights("model.safetensors", shapes.propertyNames(), editHeader);
    }

    void writeWeights(String file, Collection<String> names, Consumer<ObjectNode> editHeader) throws IOException {
        String dtype = reference.get("dtype").asString();
        ObjectNode header = JSON.createObjectNode();
        header.putObject("__metadata__").put("format", "pt");
        var data = new ByteArrayOutputStream();
        for (String name : names) {
            byte[] bytes = weights(name, ints(shapes.get(name)), GgmlType.valueOf(dtype));
            ObjectNode entry = header.putObject(name).put("dtype", dtype);
            entry.set("shape", shapes.get(name));
            entry.putArray("data_offsets").add(data.size()).add(data.size() + bytes.length);
            data.write(bytes);
        }
        editHeader.accept(header);
        byte[] json = JSON.writeValueAsBytes(header);
        var whole = ByteBuffer.allocate(Long.BYTES + json.length + data.size()).order(ByteOrder.LITTLE_ENDIAN);
        Files.write(
                folder.resolve(file),
                whole.putLong(json.length).put(json).put(data.toByteArray()).array());
    }

    /** Replaces model.safetensors with a.safetensors for the matching tensors, b.safetensors and an index. */
    void shard(Predicate<String> inFirst) throws IOException {
        Files.delete(folder.resolve("model.safetensors"));
        ObjectNode index = JSON.createObjectNode();
        var parts = shapes.propertyNames().stream()
                .collect(Collectors.groupingBy(name -> inFirst.test(name) ? "a.safetensors" : "b.safetensors"));
        for (var part : parts.entrySet()) {
            writeWeights(part.getKey(), part.getValue().reversed(), _ -> {});
            part.getValue().forEach(name -> index.withObject("weight_map").put(name, part.getKey()));
        }
        write("model.safetensors.index.json", index.toString());
    }

    private static byte[] weights(String name, int[] shape, GgmlType type) {
        var seed = new CRC32();
        seed.update(name.getBytes(StandardCharsets.UTF_8));
        int count = Arrays.stream(shape).reduce(1, (a, b) -> a * b);
        var bytes = ByteBuffer.allocate(count * type.blockBytes()).order(ByteOrder.LITTLE_ENDIAN);
        for (int i = 0; i < count; i++) {
            float value = value((int) seed.getValue() + i, shape.length == 1);
            switch (type) {
                case F16 -> bytes.putShort(Float.floatToFloat16(value));
                case BF16 -> bytes.putShort((short) (Float.floatToRawIntBits(value) >> 16));
                default -> bytes.putFloat(value);
            }
        }
        return bytes.array();
    }

    /** The same values as weights() in make.py. */
    private static float value(int index, boolean vector) {
        int x = index;
        for (int round = 0; round < 2; round++) {
            x = (x ^ x >>> 16) * 0x45D9F3B;
        }
        return (float) (x >> 8) / (1 << (vector ? 23 : 25));
    }

    byte[] convert(FileType type) throws IOException {
        ModelConverter.convert(folder, out, type, (_, _) -> {});
        return Files.readAllBytes(out);
    }

    ModelFile open(FileType type) throws IOException {
        convert(type);
        return ModelFile.open(out);
    }

    Tokenizer tokenizer() throws IOException {
        try (ModelFile file = open(null)) {
            return Tokenizers.of(file.header());
        }
    }
}
