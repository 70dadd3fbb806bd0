package shoal.verticles.cli;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelWriter;

/**
 * Writes a Llama model of 65,536 positions that calls tools, so that clients are tested with nothing between them and the swarm.
 *
 * <p>Its weights are constructed: the layers add nothing, and each token's embedding is the output row of its successor. Every reply is
 * thus a chain of tokens of its own. The chat template looks at the conversation and ends the prompt with the first token of one chain.
 */
final class ScriptedModel {
    static final String NAME = "scripted";
    static final String NOTE = "herring at noon";
    static final String DONE = "The note is copied.";

    static final String READ_ALL = "All parts are read.";
    static final int PARTS = 10;

    private static final int WIDTH = 64;
    private static final int NORMAL = 1;
    private static final int CONTROL = 3;

    /** Tokens of four characters cut through every marker. One ends with each call, where a grammar may end the reply. */
    private static final Pattern PIECE = Pattern.compile("[^>]{0,3}>|[^>]{1,4}");

    private static final String CONVERSATION = """
            {% set names = (tools or []) | map(attribute='function.name') | list %}
            {% set results = messages | selectattr('role', 'eq', 'tool') | map(attribute='content') | join(' ') %}
            {% set steps = messages | selectattr('role', 'eq', 'tool') | list | length %}
            {% set last = messages[-1].content %}
            {% if last == 'Raise.' %}{{ raise_exception('The template refuses this.') }}{% endif %}
            {{ tools | tojson if tools else '' }}
            {% for m in messages %}
            <s>{{ m.role }}
            {% if m.reasoning_content %}<think>{{ m.reasoning_content }}</think>{% endif %}{{ m.content }}
            {%- for c in m.tool_calls %}<tool_call>{"name": "{{ c.function.name }}", "arguments": {{ c.function.arguments | tojson }}}</tool_call>{% endfor %}</s>
            {% endfor %}
            {% if add_generation_prompt %}<s>assistant
            {% endif %}
            {% if not add_generation_prompt %}
            """;

    private final List<String> tokens = new ArrayList<>();
    private final List<Integer> types = new ArrayList<>();
    private final Map<Integer, Integer> successors = new HashMap<>();
    private final StringBuilder template = new StringBuilder(CONVERSATION);

    private final Gguf vocabulary;
    private final int layers;
    private final int end;
    private final char space;

    private ScriptedModel(Path vocabularyFile, int layers) throws IOException {
        this.layers = layers;
        vocabulary = GgufReader.read(MemorySegment.ofArray(Files.readAllBytes(vocabularyFile)));
        end = vocabulary.requiredInt("tokenizer.ggml.eos_token_id");
        space = vocabulary.requiredText("tokenizer.ggml.model").equals("llama") ? '▁' : 'Ġ';
        tokens.addAll(List.of(vocabulary.requiredTexts("tokenizer.ggml.tokens")));
        Arrays.stream(vocabulary.requiredInts("tokenizer.ggml.token_type")).forEach(types::add);
    }

    /** Returns the folder that holds the file. */
    static Path writeInto(Path folder) throws IOException {
        var model = new ScriptedModel(Checkout.MODEL, 2);
        model.script();
        model.write(Files.createDirectories(folder).resolve(NAME + ".gguf"));
        return folder;
    }

    /**
     * Writes a model that reads the part of which it was last told. With Qwen's vocabulary, prompts have their real lengths.
     *
     * @param qwensProject where Qwen Code reads the parts as files, since its shell loses a short command's output on a busy machine
     */
    static Path writeReader(Path file, Path qwensProject) throws IOException {
        var model = new ScriptedModel(PublishedModels.shared("testdata/vocab/ggml-vocab-qwen2.gguf"), 1);
        model.reply("'" + pointerTo(PARTS) + "' in results", READ_ALL);
        for (int part = PARTS - 1; part >= 0; part--) {
            String condition = part == 0 ? "steps == 0" : "'" + pointerTo(part) + "' in results";
            model.reply(
                    "'run_shell_command' in names and " + condition,
                    call("read_file", "{\"file_path\": \"" + qwensProject.resolve("part" + part) + "\"}"));
            model.shellReply(condition, "", "cat part" + part);
        }
        model.write(file);
        return file;
    }

    static String pointerTo(int part) {
        return "Go on with part" + part + ".";
    }

    /** The first condition that holds decides. A later turn is reached only if the results of the calls have come back. */
    private void script() {
        reply("last == 'Invent a tool.'", call("teleport", "{}"));
        reply("last == 'Break off.'", "<tool_call>{\"name\": \"get_weather\", \"arguments\": {\"city\": \"Os");
        reply("results == 'rain rain'", "Take an umbrella.");
        reply(
                "last == 'What is the weather?' and tools",
                "<think>Two cities.</think>I will look." + call("get_weather", "{\"city\": \"Oslo\"}")
                        + call("get_weather", "{\"city\": \"Tromsø\"}"));
        reply("'->' in results", DONE);
        shellReply("steps == 0", "<think>Read first.</think>", "cat note.txt");
        shellReply("steps == 1 and '" + NOTE + "' in results", "Now the copy.", "cp -v note.txt copy.txt");
    }

    /** Calls whichever shell the agent offers. */
    private void shellReply(String condition, String text, String command) {
        for (String shell : List.of("bash", "Bash", "run_shell_command", "exec_command")) {
            String arguments = shell.equals("exec_command")
                    ? "{\"cmd\": \"" + command + "\"}"
                    : "{\"command\": \"" + command + "\", \"description\": \"A step\"}";
            reply("'" + shell + "' in names and " + condition, text + call(shell, arguments));
        }
    }

    private static String call(String name, String arguments) {
        return "<tool_call>{\"name\": \"" + name + "\", \"arguments\": " + arguments + "}</tool_call>";
    }

    private void reply(String condition, String text) {
        String cue = "<|reply" + tokens.size() + "|>";
        template.append("{% elif ").append(condition).append(" %}").append(cue);
        add(cue, CONTROL);
        PIECE.matcher(text).results().forEach(piece -> {
            successors.put(tokens.size() - 1, tokens.size());
            add(piece.group().replace(' ', space), NORMAL);
        });
    }

    private void add(String token, int type) {
        tokens.add(token);
        types.add(type);
    }

    private void write(Path file) throws IOException {
        reply("true", "Hello.");
        template.append("{% endif %}");

        var keys = new LinkedHashMap<String, MetadataValue>();
        new TreeMap<>(Map.of(
                        "general.architecture",
                        "llama",
                        "general.name",
                        NAME,
                        "tokenizer.chat_template",
                        template.toString()))
                .forEach((key, text) -> keys.put(key, new MetadataValue.Text(text)));
        new TreeMap<>(Map.of(
                        "context_length",
                        65_536,
                        "embedding_length",
                        WIDTH,
                        "feed_forward_length",
                        WIDTH,
                        "block_count",
                        layers,
                        "attention.head_count",
                        1))
                .forEach((key, number) -> keys.put("llama." + key, new MetadataValue.UInt32(number)));
        keys.put("llama.attention.layer_norm_rms_epsilon", new MetadataValue.Float32(1e-5f));
        vocabulary.metadata().forEach((key, value) -> {
            if (key.matches("tokenizer\\.ggml\\.(model|pre|merges|eos_token_id)")) {
                keys.put(key, value);
            }
        });
        keys.put("tokenizer.ggml.tokens", MetadataValue.Array.ofTexts(tokens));
        keys.put(
                "tokenizer.ggml.token_type",
                MetadataValue.Array.ofInts(types.stream().mapToInt(type -> type).toArray()));
        new ModelWriter(GgufWriter.write(keys, tensors()).gguf(), FileType.Q8_0, true)
                .write(file, this::read, 1, _ -> {});
    }

    private List<TensorInfo> tensors() {
        List<TensorInfo> tensors = new ArrayList<>(List.of(
                tensor("token_embd", WIDTH, tokens.size()),
                tensor("output", WIDTH, tokens.size()),
                tensor("output_norm", WIDTH)));
        for (int layer = 0; layer < layers; layer++) {
            String block = "blk." + layer + ".";
            Stream.of("attn_norm", "ffn_norm").forEach(name -> tensors.add(tensor(block + name, WIDTH)));
            Stream.of("attn_q", "attn_k", "attn_v", "attn_output", "ffn_gate", "ffn_up", "ffn_down")
                    .forEach(name -> tensors.add(tensor(block + name, WIDTH, WIDTH)));
        }
        return tensors;
    }

    private static TensorInfo tensor(String name, long... dimensions) {
        return new TensorInfo(
                name + ".weight", Arrays.stream(dimensions).boxed().toList(), GgmlType.F32, 0);
    }

    /** A row holds 64 random signs, so a successor's logit is 64 and all others are far lower at any usual temperature. */
    private void read(String tensor, long first, int count, float[] into) {
        for (int i = 0; i < count; i++) {
            int row = (int) ((first + i) / WIDTH);
            int column = (int) ((first + i) % WIDTH);
            into[i] = switch (tensor) {
                case "token_embd.weight" -> sign(successors.getOrDefault(row, end), column);
                case "output.weight" -> sign(row, column);
                default -> tensor.contains("norm") ? 1 : 0;
            };
        }
    }

    private static int sign(int token, int column) {
        return (new SplittableRandom(token).nextLong() >> column & 1) == 0 ? 1 : -1;
    }
}
