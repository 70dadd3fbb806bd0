package shoal.verticles.proof;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import java.lang.reflect.RecordComponent;
import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.core.audit.Claim;
import shoal.core.audit.Evidence;
import shoal.core.audit.SignedReceipt;
import shoal.core.audit.Verdict;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.SerializationContext;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.ValueSerializer;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.node.ObjectNode;

/** Writes the records of audits as JSON, and reads them back. The field {@code shoal} says which record an object is. */
public final class ProofJson {
    private static final String KIND = "shoal";

    private static final Map<Class<? extends Record>, String> KINDS =
            Map.of(SignedReceipt.class, "receipt 2", Evidence.class, "evidence 1", Verdict.class, "verdict 1");

    private static final JsonMapper JSON = JsonMapper.builder()
            .addModule(asTexts())
            .addMixIn(Claim.class, OptionalHelpers.class)
            .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
            .enable(MapperFeature.INFER_RECORD_GETTERS_FROM_COMPONENTS_ONLY)
            .enable(
                    DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES,
                    DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
            .disable(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
            .build();

    /** The same fields, but its claims name no helpers. */
    private static final String RECEIPT_WITHOUT_HELPERS = "receipt 1";

    private interface OptionalHelpers {
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
        @JsonSetter(nulls = Nulls.AS_EMPTY)
        List<Claim.Help> helpers();
    }

    private ProofJson() {}

    private static SimpleModule asTexts() {
        var module = new SimpleModule();
        asText(module, Hash256.class, Hash256::toHex, Hash256::parse);
        asText(module, NodeId.class, NodeId::toHex, NodeId::parse);
        asText(module, LayerRange.class, LayerRange::toString, LayerRange::parse);
        // A seed has 64 bits, and JavaScript would round it.
        asText(module, long.class, String::valueOf, Long::valueOf);
        asText(
                module,
                ByteBuffer.class,
                bytes -> Base64.getEncoder().encodeToString(Frame.copy(bytes)),
                text -> ByteBuffer.wrap(Base64.getDecoder().decode(text)));
        return module;
    }

    private static <T> void asText(
            SimpleModule module, Class<T> type, Function<T, String> write, Function<String, T> read) {
        module.addSerializer(type, new ValueSerializer<T>() {
            @Override
            public void serialize(T value, JsonGenerator out, SerializationContext context) {
                out.writeString(write.apply(value));
            }
        });
        module.addDeserializer(type, new ValueDeserializer<T>() {
            @Override
            public T deserialize(JsonParser in, DeserializationContext context) {
                return read.apply(in.getString());
            }
        });
    }

    /** @param record a {@link SignedReceipt}, {@link Evidence} or {@link Verdict} */
    public static ObjectNode write(Record record) {
        ObjectNode fields = JSON.valueToTree(record);
        return JSON.createObjectNode()
                .put(KIND, Objects.requireNonNull(KINDS.get(record.getClass())))
                .setAll(fields);
    }

    /** Whether the value says that it is a record of this type, in any version. */
    public static boolean is(JsonNode value, Class<? extends Record> type) {
        String kind = Objects.requireNonNull(KINDS.get(type));
        return value.path(KIND).isString()
                && value.path(KIND).asString().startsWith(kind.substring(0, kind.indexOf(' ') + 1));
    }

    /** @throws MalformedException naming the field that is missing, unknown or out of bounds */
    public static <T extends Record> T read(JsonNode value, Class<T> type) {
        if (!is(value, type)
                || !List.of(Objects.requireNonNull(KINDS.get(type)), RECEIPT_WITHOUT_HELPERS)
                        .contains(value.path(KIND).asString())) {
            throw new MalformedException("its field " + KIND + " is "
                    + Bounds.abridge(value.path(KIND).toString(), 40) + ", and this version of Shoal reads \""
                    + KINDS.get(type) + "\"; update Shoal");
        }
        ObjectNode fields = JSON.createObjectNode().setAll((ObjectNode) value);
        fields.remove(KIND);
        try {
            T record = JSON.treeToValue(withWholeNumbers(fields), type);
            requireWhole(record, "");
            return record;
        } catch (JacksonException wrong) {
            String place = wrong.getPath().stream()
                    .map(step ->
                            step.getPropertyName() != null ? step.getPropertyName() : String.valueOf(step.getIndex()))
                    .collect(Collectors.joining("."));
            String why = switch (wrong.getCause()) {
                case NullPointerException _ -> "lacks a field";
                case RuntimeException cause -> "is wrong: " + Bounds.abridge(String.valueOf(cause.getMessage()), 120);
                case null, default -> "is unknown, missing or of another type";
            };
            throw new MalformedException((place.isEmpty() ? "it" : "its field " + place) + " " + why, wrong);
        }
    }

    /** Some languages know only one kind of number, and write a token as 7.0. */
    private static JsonNode withWholeNumbers(JsonNode value) {
        if (value.isFloatingPointNumber()) {
            int whole = (int) value.doubleValue();
            return Double.compare(whole, value.doubleValue()) == 0
                    ? JSON.getNodeFactory().numberNode(whole)
                    : value;
        }
        if (value.isArray()) {
            return JSON.createArrayNode()
                    .addAll(value.valueStream().map(ProofJson::withWholeNumbers).toList());
        }
        if (value.isObject()) {
            ObjectNode copy = JSON.createObjectNode();
            value.forEachEntry((key, field) -> copy.set(key, withWholeNumbers(field)));
            return copy;
        }
        return value;
    }

    /** Jackson fills a missing field with null, which only some of the records' components allow. */
    private static void requireWhole(Object value, String place) {
        if (value instanceof List<?> list) {
            list.forEach(each -> requireWhole(each, place));
        } else if (value instanceof Record record) {
            for (RecordComponent component : record.getClass().getRecordComponents()) {
                Object field;
                try {
                    field = component.getAccessor().invoke(record);
                } catch (ReflectiveOperationException impossible) {
                    throw new IllegalStateException(impossible);
                }
                if (field != null) {
                    requireWhole(field, place + component.getName() + ".");
                } else if (!component.getAnnotatedType().isAnnotationPresent(Nullable.class)) {
                    throw new MalformedException("its field " + place + component.getName() + " is missing");
                }
            }
        }
    }
}
