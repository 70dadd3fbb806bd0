package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.abort;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code shoal convert} on a folder: its report and its refusals. */
class ConvertCommandTest {
    @TempDir
    private Path folder;

    @TempDir
    private Path target;

    @Test
    void convertsAFolderToAModelThatRuns() throws IOException {
        writeCheckpoint(32);
        String out = target.resolve("model.gguf").toString();
        assertTrue(run(0, "convert", folder.toString(), out).contains("BF16=8"));
        JsonNode report = JsonMapper.shared().readTree(run(0, "convert", folder.toString(), out, "q8_0", "--json"));
        assertEquals(Files.size(Path.of(out)), report.get("bytes").asLong());
        assertEquals(8, report.at("/tensor_types/Q8_0").asInt());
        assertTrue(run(0, "inspect", out).contains("runs here: yes"));
    }

    @Test
    void refusalsNameTheCause() throws IOException {
        String out = target.resolve("model.gguf").toString();
        Files.writeString(folder.resolve("adapter_config.json"), "{}");
        String refusal = run(1, "convert", folder.toString(), out);
        assertTrue(refusal.contains(folder.toString()) && refusal.contains("LoRA adapter"), refusal);
        assertTrue(run(1, "convert", folder.toString(), out, "Q9").contains("Q4_K_M"));
        assertTrue(run(2, "convert", folder.toString(), "Q8_0").contains("Q8_0 is a type"));
    }

    @Test
    void aProjectorThatLiesThereStays() throws IOException {
        writeCheckpoint(32);
        Path projector = Files.writeString(target.resolve("mmproj-model.gguf"), "published");
        Path out = target.resolve("model.gguf");
        run(0, "convert", folder.toString(), out.toString());
        Files.delete(out);

        Path config = folder.resolve("config.json");
        Files.writeString(config, "{\"model_type\": \"idefics3\", \"text_config\": " + Files.readString(config) + "}");
        String refusal = run(1, "convert", folder.toString(), out.toString());
        assertTrue(refusal.contains("the projector of model.gguf would replace it"), refusal);
        assertEquals("published", Files.readString(projector));
    }

    @Test
    void tooLittleDiskIsSaidBeforeWriting() throws IOException {
        FileStore disk;
        try {
            disk = Files.getFileStore(target);
        } catch (IOException inChroot) {
            disk = abort("a chroot hides the type of its file system");
        }
        assumeTrue(
                List.of("ext4", "xfs", "btrfs", "tmpfs", "overlay", "apfs").contains(disk.type()),
                "needs sparse files");
        assumeTrue(disk.getUsableSpace() < 1L << 40, "needs a disk with less than 1 TiB free");
        writeCheckpoint(1 << 18);
        String refusal = run(
                1, "convert", folder.toString(), target.resolve("model.gguf").toString(), "F32");
        assertTrue(refusal.contains("are free in"), refusal);
        assertEquals(0, target.toFile().list().length);
    }

    /** One Llama layer of square matrices, all zeros, in a sparse file. */
    private void writeCheckpoint(long width) throws IOException {
        Files.writeString(folder.resolve("config.json"), """
                {"model_type": "llama", "num_hidden_layers": 1, "num_attention_heads": 1, "tie_word_embeddings": true,
                 "hidden_size": %1$s, "intermediate_size": %1$s, "vocab_size": %1$s}
                """.formatted(width));
        Files.writeString(folder.resolve("tokenizer.json"), """
                {"pre_tokenizer": {"type": "ByteLevel", "add_prefix_space": false},
                 "model": {"type": "BPE", "vocab": {"a": 0, "aa": 1}, "merges": ["a a"]}}
                """);
        var names = new ArrayList<>(List.of("embed_tokens", "norm"));
        List.of("input", "post_attention").forEach(name -> names.add("layers.0." + name + "_layernorm"));
        List.of("q", "k", "v", "o").forEach(name -> names.add("layers.0.self_attn." + name + "_proj"));
        List.of("gate", "up", "down").forEach(name -> names.add("layers.0.mlp." + name + "_proj"));
        var header = new TreeMap<String, Object>();
        long end = 0;
        for (String name : names) {
            List<Long> shape = name.endsWith("norm") ? List.of(width) : List.of(width, width);
            long start = end;
            end += shape.stream().reduce(2L, Math::multiplyExact);
            header.put(
                    "model." + name + ".weight",
                    Map.of("dtype", "BF16", "shape", shape, "data_offsets", List.of(start, end)));
        }
        byte[] json = JsonMapper.shared().writeValueAsBytes(header);
        try (var file = new RandomAccessFile(folder.resolve("model.safetensors").toFile(), "rw")) {
            file.writeLong(Long.reverseBytes(json.length));
            file.write(json);
            file.setLength(file.length() + end);
        }
    }

    /** Returns standard output after a success, and standard error after a failure. */
    private static String run(int exitCode, String... arguments) {
        var printed = new ByteArrayOutputStream();
        PrintStream before = exitCode == 0 ? System.out : System.err;
        Consumer<PrintStream> redirect = exitCode == 0 ? System::setOut : System::setErr;
        redirect.accept(new PrintStream(printed, true, StandardCharsets.UTF_8));
        try {
            assertEquals(exitCode, Main.run(Environment.ofProcess(), arguments));
        } finally {
            redirect.accept(before);
        }
        return printed.toString(StandardCharsets.UTF_8);
    }
}
