package shoal.verticles.api.generation;

import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.kind;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.StringJoiner;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Replies;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.POJONode;

/** Takes any vendor's content apart into texts, {@link ImageParts}, and parts that no model here can read. */
public final class Contents {
    /**
     * Travels among the parts until it is known whether its message is the newest.
     *
     * @param label its title or the like; may be empty
     */
    record Unreadable(String path, String type, String label) {
        String note() {
            return "[A part of type " + type + (label.isEmpty() ? "" : " (" + label + ")")
                    + " is left out: this model cannot read it.]";
        }

        ApiException refusal() {
            return ApiException.wrong(
                    path,
                    path + " has a part of type " + type
                            + " that is not understood; send texts, and pictures as data URLs");
        }
    }

    /** Where blocks keep what they hold. Reading by these names also serves types that no vendor has published yet. */
    private static final List<String> BODIES = List.of(
            "text",
            "refusal",
            "transcript",
            "code",
            "content",
            "document",
            "file",
            "resource",
            "results",
            "output",
            "outputs",
            "logs",
            "stdout",
            "stderr",
            "tool_references",
            "tool_name");

    private static final List<String> LABELS = List.of(
            "/title",
            "/filename",
            "/file/filename",
            "/source",
            "/url",
            "/uri",
            "/context",
            "/action/query",
            "/input/query");

    private static final List<String> THOUGHTS = List.of(
            "reasoning_content", "reasoning", "reasoning_text", "thinking", "reasoning_details", "thinking_blocks");

    private static final int MAX_LABEL = 256;

    private Contents() {}

    /** @param content a text, a list of parts, or nothing @throws ApiException for anything else */
    static List<JsonNode> read(JsonNode content, String path) {
        if (isGiven(content) && !content.isString() && !content.isArray()) {
            throw ApiException.wrong(path, path + " is " + kind(content) + ", it must be a text or a list of parts");
        }
        var parts = new ArrayList<JsonNode>();
        add(content, path, parts);
        return parts;
    }

    private static void add(JsonNode value, String path, List<JsonNode> parts) {
        if (value.isString()) {
            parts.add(ImageParts.text(value.asString()));
        } else if (value.isArray()) {
            for (JsonNode each : value) {
                add(each.isString() || each.isPojo() || each.isObject() ? each : Replies.object(), path, parts);
            }
        } else if (value.isPojo()) {
            parts.add(value);
        } else if (value.isObject()) {
            parts.addAll(block(value, path));
        }
    }

    private static List<JsonNode> block(JsonNode block, String path) {
        JsonNode image = ImageParts.read(block);
        if (image != null) {
            return List.of(image);
        }
        String label = LABELS.stream()
                .map(block::at)
                .filter(JsonNode::isString)
                .map(JsonNode::asString)
                .filter(text -> !text.isEmpty() && !text.startsWith("data:"))
                .collect(Collectors.joining("\n"));
        var parts = new ArrayList<JsonNode>();
        body(block, path, parts);
        if (parts.isEmpty()) {
            return List.of(new POJONode(new Unreadable(
                    path, kind(block.path("type")), Bounds.abridge(label.replace("\n", ", "), MAX_LABEL))));
        }
        if (!label.isEmpty()) {
            parts.addFirst(ImageParts.text(label));
        }
        return parts;
    }

    private static void body(JsonNode block, String path, List<JsonNode> parts) {
        for (String name : BODIES) {
            if (name.equals("file") && block.path(name).isObject()) {
                body(block.path(name), path, parts);
            } else {
                add(block.path(name), path, parts);
            }
        }
        JsonNode source = block.path("source");
        add(source.path("content"), path, parts);
        if (source.path("type").asString("").equals("text")) {
            add(source.path("data"), path, parts);
        } else {
            Stream.of(source.path("data"), block.path("file_data"), block.path("blob"))
                    .filter(JsonNode::isString)
                    .flatMap(data -> Stream.ofNullable(plainText(data.asString())))
                    .forEach(text -> parts.add(ImageParts.text(text)));
        }
    }

    /** Judges a file by its bytes, since clients give most text files no better type than {@code application/octet-stream}. */
    private static @Nullable String plainText(String file) {
        try {
            String base64 = file.startsWith("data:") ? file.substring(file.indexOf(',') + 1) : file;
            byte[] bytes = Base64.getDecoder().decode(base64.replaceAll("\\s", ""));
            int start = bytes.length < 2 ? 0 : ByteBuffer.wrap(bytes).getChar();
            String text = (start == 0xFEFF || start == 0xFFFE ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8)
                    .newDecoder()
                    .decode(ByteBuffer.wrap(bytes))
                    .toString();
            return text.startsWith("%PDF") || text.indexOf(0) >= 0 || file.startsWith("data:application/pdf")
                    ? null
                    : text.replaceFirst("^\\uFEFF", "");
        } catch (IllegalArgumentException | CharacterCodingException binary) {
            return null;
        }
    }

    static @Nullable Unreadable unreadable(JsonNode part) {
        return part instanceof POJONode held && held.getPojo() instanceof Unreadable found ? found : null;
    }

    /** One text with a line for each part, or a list if not all of them are texts. */
    static JsonNode compact(List<JsonNode> parts) {
        ArrayNode list = Replies.object().arrayNode();
        StringJoiner texts = null;
        for (JsonNode part : parts) {
            if (part.has("text")) {
                texts = (texts == null ? new StringJoiner("\n") : texts)
                        .add(part.path("text").asString());
            } else {
                if (texts != null) {
                    list.add(ImageParts.text(texts.toString()));
                }
                texts = null;
                list.add(part);
            }
        }
        if (list.isEmpty()) {
            return list.stringNode(texts == null ? "" : texts.toString());
        }
        return texts == null ? list : list.add(ImageParts.text(texts.toString()));
    }

    /** For a place that takes only text. @throws ApiException for an image or an unreadable part */
    public static String text(JsonNode content, String path) {
        List<JsonNode> parts = read(content, path);
        for (JsonNode part : parts) {
            if (!part.has("text")) {
                String type = unreadable(part) instanceof Unreadable found ? found.type() : "image";
                throw ApiException.wrong(
                        path, path + " has a part of type " + type + "; only texts are understood there");
            }
        }
        return compact(parts).asString();
    }

    /** A message's reasoning. Clients repeat one thought under several names, so the first that has text counts. */
    public static String thought(JsonNode message) {
        return THOUGHTS.stream()
                .map(name -> thoughtIn(message.path(name)))
                .filter(text -> !text.isEmpty())
                .findFirst()
                .orElse("");
    }

    /** Encrypted reasoning has no text, and means nothing to another model. */
    static String thoughtIn(JsonNode value) {
        if (value.isString()) {
            return value.asString();
        }
        Stream<JsonNode> inner = value.isObject()
                ? Stream.of("text", "thinking", "reasoning", "summary").map(value::path)
                : value.valueStream();
        return inner.map(Contents::thoughtIn).filter(text -> !text.isEmpty()).collect(Collectors.joining("\n"));
    }
}
