package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;

import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.POJONode;

/** Takes any vendor's content apart into texts, {@link ImagePartTranslator}, and parts that no model here can read. */
public final class ContentPartParser {
    /**
     * Travels among the parts until it is known whether its message is the newest.
     *
     * @param label its title or the like; may be empty
     * @param reason with a remedy; empty if the type itself is not understood
     */
    record Unreadable(String path, String type, String label, String reason) {
        String note() {
            return "[A part of type " + type + (label.isEmpty() ? "" : " (" + label + ")") + " is left out: "
                    + (reason.isEmpty() ? "this model cannot read it." : reason) + "]";
        }

        ApiException refusal() {
            return ApiException.wrong(
                    path,
                    path + " has a part of type " + type
                            + (reason.isEmpty()
                                    ? " that is not understood; send texts, and pictures and documents as data URLs"
                                    : (label.isEmpty() ? "" : " (" + label + ")") + " that cannot be read: " + reason));
        }
    }

    /**
     * A file's bytes within a block.
     *
     * @param holder has them in this field
     */
    record File(ObjectNode block, ObjectNode holder, String field) {
        /** Of base64 in either alphabet, or of a data URL; null for anything else. */
        byte @Nullable [] bytes() {
            String file = holder.path(field).asString();
            String base64 = file.startsWith("data:") ? file.substring(file.indexOf(',') + 1) : file;
            try {
                return Base64.getDecoder()
                        .decode(base64.replaceAll("\\s+", "").replace('-', '+').replace('_', '/'));
            } catch (IllegalArgumentException other) {
                return null;
            }
        }

        /** Empty if it has none. */
        String name() {
            return Bounds.abridge(label(block).replace("\n", ", "), MAX_LABEL);
        }

        void becomePicture(byte[] bytes) {
            block.removeAll().setAll(ImagePartTranslator.of(Base64.getEncoder().encodeToString(bytes)));
        }

        void replaceBy(String text) {
            holder.remove(field);
            String own = block.path("text").asString("");
            block.put("text", own.isEmpty() ? text : own + "\n" + text);
        }

        void fail(String reason) {
            holder.remove(field);
            block.put(REASON, reason);
        }
    }

    /** It is a field, so that it lasts in a stored response. */
    private static final String REASON = "shoal_unreadable";

    /** Where blocks name a file that lies at its vendor, or in the web. */
    private static final List<String> REFERENCES =
            List.of("/file/file_id", "/file_id", "/file_url", "/source/file_id", "/source/url");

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

    private ContentPartParser() {}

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
            parts.add(ImagePartTranslator.text(value.asString()));
        } else if (value.isArray()) {
            for (JsonNode each : value) {
                add(each.isString() || each.isPojo() || each.isObject() ? each : JsonResponses.object(), path, parts);
            }
        } else if (value.isPojo()) {
            parts.add(value);
        } else if (value.isObject()) {
            parts.addAll(block(value, path));
        }
    }

    private static List<JsonNode> block(JsonNode block, String path) {
        JsonNode image = ImagePartTranslator.read(block);
        if (image != null) {
            return List.of(image);
        }
        String label = label(block);
        var parts = new ArrayList<JsonNode>();
        body(block, path, parts);
        if (parts.isEmpty()) {
            return List.of(new POJONode(new Unreadable(
                    path,
                    kind(block.path("type")),
                    Bounds.abridge(label.replace("\n", ", "), MAX_LABEL),
                    reason(block))));
        }
        if (!label.isEmpty()) {
            parts.addFirst(ImagePartTranslator.text(label));
        }
        return parts;
    }

    private static String label(JsonNode block) {
        return LABELS.stream()
                .map(block::at)
                .filter(JsonNode::isString)
                .map(JsonNode::asString)
                .filter(text -> !text.isEmpty() && !text.startsWith("data:"))
                .collect(Collectors.joining("\n"));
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
        }
    }

    private static String reason(JsonNode block) {
        return REFERENCES.stream().map(block::at).anyMatch(JsonNode::isString)
                ? "Shoal keeps no files and fetches no URLs. Send the file itself, in base64."
                : Bounds.abridge(block.path(REASON).asString(""), MAX_LABEL);
    }

    /** @param inner the block, or its {@code file} */
    private static Stream<File> filesOf(JsonNode block, JsonNode inner) {
        JsonNode source = inner.path("source");
        boolean isText = source.path("type").asString("").equals("text");
        return Stream.of(Map.entry(source, "data"), Map.entry(inner, "file_data"), Map.entry(inner, "blob"))
                .skip(isText ? 1 : 0)
                .filter(place -> place.getKey().path(place.getValue()).isString())
                .map(place -> new File((ObjectNode) block, (ObjectNode) place.getKey(), place.getValue()));
    }

    /** The files in a conversation of any vendor, in their order. The arguments of calls are not searched. */
    static List<File> files(ObjectNode body) {
        var found = new ArrayList<File>();
        Stream.of("system", "messages", "input").forEach(name -> findFiles(body.path(name), found));
        return found;
    }

    private static void findFiles(JsonNode value, List<File> found) {
        if (value.isArray()) {
            value.forEach(each -> findFiles(each, found));
        } else if (value.isObject() && ImagePartTranslator.read(value) == null) {
            for (String name : BODIES) {
                if (name.equals("file")) {
                    filesOf(value, value.path(name)).forEach(found::add);
                } else {
                    findFiles(value.path(name), found);
                }
            }
            findFiles(value.at("/source/content"), found);
            filesOf(value, value).forEach(found::add);
        }
    }

    static @Nullable Unreadable unreadable(JsonNode part) {
        return part instanceof POJONode held && held.getPojo() instanceof Unreadable found ? found : null;
    }

    /** One text with a line for each part, or a list if not all of them are texts. */
    static JsonNode compact(List<JsonNode> parts) {
        ArrayNode list = JsonResponses.object().arrayNode();
        StringJoiner texts = null;
        for (JsonNode part : parts) {
            if (part.has("text")) {
                texts = (texts == null ? new StringJoiner("\n") : texts)
                        .add(part.path("text").asString());
            } else {
                if (texts != null) {
                    list.add(ImagePartTranslator.text(texts.toString()));
                }
                texts = null;
                list.add(part);
            }
        }
        if (list.isEmpty()) {
            return list.stringNode(texts == null ? "" : texts.toString());
        }
        return texts == null ? list : list.add(ImagePartTranslator.text(texts.toString()));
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
        return inner.map(ContentPartParser::thoughtIn)
                .filter(text -> !text.isEmpty())
                .collect(Collectors.joining("\n"));
    }
}
