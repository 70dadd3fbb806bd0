package shoal.verticles.config;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Cores;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;

/**
 * Reads a key's value as a person writes it, in a profile, an option, a variable or {@code shoal config}.
 *
 * @param rule the key's part of the schema
 * @param store the folder of whose disk a quota may be a share
 */
record TypedValue(String key, JsonNode rule, Supplier<Path> store) {
    private static final JsonNodeFactory NODES = JsonNodeFactory.instance;
    private static final long MIB = 1 << 20;
    private static final Set<String> ON = Set.of("on", "yes", "true", "1");
    private static final Set<String> OFF = Set.of("off", "no", "false", "0", "none");

    /** Returns the value that the schema wants, or the text itself if it means none. */
    JsonNode read(String typed) {
        String word = typed.strip().toLowerCase(Locale.ROOT);
        JsonNode meant;
        if (rule.has("enum")) {
            meant = choice(word);
        } else if (key.equals("compute.device")) {
            meant = NODES.stringNode(devices(typed.strip()));
        } else if (isOf("string")) {
            meant = isOf("null") && word.equals("off") ? nothing() : null;
        } else if (isOf("array")) {
            meant = word.equals("off") || word.equals("none") ? NODES.arrayNode() : null;
        } else if (word.equals("auto") || word.equals("default")) {
            meant = rule.get("default");
        } else if (isOf("boolean")) {
            meant = ON.contains(word) || OFF.contains(word) ? NODES.booleanNode(ON.contains(word)) : null;
        } else if (isOf("null") && (word.equals("off") || word.equals("none"))) {
            meant = nothing();
        } else {
            meant = isOf("integer") && amount(typed.strip(), word) instanceof Long number
                    ? NODES.numberNode(number)
                    : null;
        }
        return meant == null ? NODES.stringNode(typed) : meant;
    }

    /** Ends a refusal with the forms that this key takes beside a plain number. */
    String forms() {
        if (key.equals("compute.device")) {
            return "auto, cpu, or devices that shoal doctor lists, such as cuda:0, vulkan:0 or metal:0";
        }
        String share = whole() == null ? "" : " or 50%";
        return isOf("boolean")
                ? "true or false, or on or off"
                : !isOf("integer")
                        ? ""
                        : ProfileReader.isSize(key)
                                ? "such as 512M, 3G, 8GB" + share
                                : key.endsWith("Seconds")
                                        ? "or a time such as 90s, 5m or 1h"
                                        : key.equals("compute.contextLength") ? "such as 32k" : "";
    }

    /** For some keys, null means that Shoal chooses. */
    private JsonNode nothing() {
        return switch (key) {
            case "coordinator.mmproj", "compute.holdExperts" -> NODES.stringNode("none");
            case "prefix.quotaBytes" -> NODES.numberNode(0L);
            case "coordinator.draft" ->
                throw new ProfileException(
                        "coordinator.draft names a model. To draft nothing, set coordinator.drafting to off.");
            default -> NODES.nullNode();
        };
    }

    private boolean isOf(String type) {
        return rule.path("type").asString("").equals(type)
                || rule.path("type")
                        .valueStream()
                        .anyMatch(each -> each.asString().equals(type));
    }

    private @Nullable JsonNode choice(String word) {
        String wanted = ON.contains(word) ? "always" : OFF.contains(word) ? "never" : word;
        return rule.path("enum")
                .valueStream()
                .filter(each -> each.asString().equals(wanted))
                .findAny()
                .orElse(null);
    }

    /** A kind of device means the first of that kind. The names of ggml's own devices keep their case. */
    private static String devices(String typed) {
        return switch (typed.toLowerCase(Locale.ROOT)) {
            case "gpu", "on" -> "auto";
            case "off", "none" -> "cpu";
            default ->
                Stream.of(typed.split("\\s*,\\s*", -1))
                        .map(name -> name.startsWith("ggml:") ? name : name.toLowerCase(Locale.ROOT))
                        .map(name -> name.matches("metal|vulkan|opencl|cuda") ? name + ":0" : name)
                        .collect(Collectors.joining(","));
        };
    }

    private @Nullable Long amount(String typed, String word) {
        if (key.toLowerCase(Locale.ROOT).endsWith("port")) { // There 0 means any port, and not none.
            return word.matches("\\d{1,5}") ? Long.valueOf(word) : null;
        }
        if (rule.path("minimum").asLong(0) < 0 && word.matches("forever|-[\\d.]*[1-9].*")) {
            return -1L;
        }
        boolean isLimit = key.equals("store.quotaBytes") || key.contains(".bytesPer");
        if (word.equals("off") || word.equals("none") || isLimit && word.equals("unlimited")) {
            return 0L;
        }
        if (word.endsWith("%")) {
            Long share = whole() instanceof LongSupplier whole ? Amounts.share(word, whole) : null;
            if (share != null && share == 0 && !key.endsWith(".percent")) {
                return null; // There 0 leaves it to Shoal.
            }
            // Whole mebibytes can be read, and typed again.
            return share != null && share > MIB && ProfileReader.isSize(key) ? Long.valueOf(share / MIB * MIB) : share;
        }
        if (ProfileReader.isSize(key)) {
            return Amounts.bytes(typed);
        }
        return key.endsWith("Seconds") ? Amounts.seconds(word) : Amounts.count(word);
    }

    /** What 100% is; null for a key that takes no share. */
    private @Nullable LongSupplier whole() {
        return switch (key) {
            case "compute.memoryBytes", "compute.expertBytes" -> Profile.Compute::machineMemoryBytes;
            case "compute.threads" -> Cores::count;
            case "store.quotaBytes", "prefix.quotaBytes" -> this::diskBytes;
            default -> key.endsWith(".percent") ? () -> 100 : null;
        };
    }

    private long diskBytes() {
        Path folder = store.get().toAbsolutePath();
        while (!Files.exists(folder) && folder.getParent() instanceof Path above) {
            folder = above;
        }
        return folder.toFile().getTotalSpace();
    }
}
