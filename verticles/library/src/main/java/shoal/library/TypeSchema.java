package shoal.library;

import java.lang.invoke.MethodType;
import java.lang.reflect.AnnotatedArrayType;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.AnnotatedParameterizedType;
import java.lang.reflect.AnnotatedType;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/** Derives JSON schemas from Java types. */
final class TypeSchema {
    private static final String SUPPORTED =
            "records, enums, strings, numbers, booleans, LocalDate, Instant, OffsetDateTime, UUID,"
                    + " and arrays, List, Set, Optional or Map<String, …> of these";

    private static final Map<Class<?>, String> FORMATS = Map.of(
            LocalDate.class, "date", Instant.class, "date-time", OffsetDateTime.class, "date-time", UUID.class, "uuid");

    /** The largest value of each integer type. */
    private static final Map<Class<?>, Long> LARGEST = Map.of(
            Byte.class, (long) Byte.MAX_VALUE,
            Short.class, (long) Short.MAX_VALUE,
            Integer.class, (long) Integer.MAX_VALUE,
            Long.class, Long.MAX_VALUE);

    /** A record's component or a method's parameter. */
    record Property(String name, AnnotatedType type, AnnotatedElement declaration) {
        boolean isOptional() {
            // An annotation that is not made for record components, such as Jakarta's, lands on the accessor.
            return mayBeAbsent(type)
                    || isNullable(declaration instanceof RecordComponent part ? part.getAccessor() : declaration);
        }
    }

    private final boolean bounded;
    private final Set<Class<?>> open = new HashSet<>();
    private final Map<Class<?>, String> recursive = new HashMap<>();
    private final Map<String, Object> definitions = new LinkedHashMap<>();

    private TypeSchema(boolean bounded) {
        this.bounded = bounded;
    }

    /** Integers have the bounds of their types, so that no answer overflows. */
    static Map<String, Object> forGrammar(Class<?> type) {
        return new TypeSchema(true).whole(type);
    }

    /** The bounds are left out, because they would cost tokens and suggest their own numbers. */
    static Map<String, Object> forPrompt(Class<?> type) {
        return new TypeSchema(false).whole(type);
    }

    /** Optional parameters may be left out, which is how models are trained to call tools. */
    static Map<String, Object> ofParameters(String tool, List<Property> parameters) {
        var schemas = new TypeSchema(false);
        return schemas.withDefinitions(schemas.object(tool, parameters, false));
    }

    private Map<String, Object> whole(Class<?> root) {
        return withDefinitions(ofClass(root, "the answer"));
    }

    private Map<String, Object> withDefinitions(Map<String, Object> schema) {
        if (!definitions.isEmpty()) {
            schema.put("$defs", definitions);
        }
        return schema;
    }

    /** @param complete whether optional properties are required too and may be null; a small model would skip them all otherwise */
    private Map<String, Object> object(String owner, List<Property> members, boolean complete) {
        var properties = new LinkedHashMap<String, Object>();
        var required = new ArrayList<String>();
        for (Property member : members) {
            String place = owner + "." + member.name();
            Map<String, Object> schema = present(member.type(), place);
            if (member.declaration().getAnnotation(MaxLength.class) instanceof MaxLength most) {
                schema.put(
                        lengthKey(schema, place),
                        Options.within("@MaxLength of " + place, most.value(), 0, Integer.MAX_VALUE));
            }
            properties.put(
                    member.name(),
                    described(complete && member.isOptional() ? orNull(schema) : schema, member.declaration()));
            if (complete || !member.isOptional()) {
                required.add(member.name());
            }
        }
        return Json.ordered("type", "object", "properties", properties, "required", required);
    }

    private Map<String, Object> element(AnnotatedType type, String place) {
        return mayBeAbsent(type) ? orNull(present(type, place)) : present(type, place);
    }

    /** The schema of a value that is not null. */
    private Map<String, Object> present(AnnotatedType type, String place) {
        if (type instanceof AnnotatedArrayType array) {
            return array(element(array.getAnnotatedGenericComponentType(), place));
        }
        if (type instanceof AnnotatedParameterizedType generic) {
            Type raw = raw(type.getType());
            AnnotatedType[] arguments = generic.getAnnotatedActualTypeArguments();
            if (raw == Optional.class) {
                return present(arguments[0], place);
            } else if (raw == List.class || raw == Set.class || raw == Collection.class) {
                return array(element(arguments[0], place));
            } else if (raw == Map.class && arguments[0].getType() == String.class) {
                return Json.ordered("type", "object", "additionalProperties", element(arguments[1], place));
            }
        } else if (type.getType() instanceof Class<?> plain) {
            return ofClass(plain, place);
        }
        throw unsupported(type.getType(), place);
    }

    private Map<String, Object> ofClass(Class<?> type, String place) {
        Class<?> boxed = MethodType.methodType(type).wrap().returnType();
        if (type.isRecord()) {
            return ofRecord(type);
        } else if (type.isArray()) {
            return array(ofClass(type.getComponentType(), place));
        } else if (type.isEnum()) {
            List<String> names = Stream.of(type.getEnumConstants())
                    .map(each -> ((Enum<?>) each).name())
                    .toList();
            return described(Json.ordered("type", "string", "enum", names), type);
        } else if (type == String.class) {
            return Json.ordered("type", "string");
        } else if (FORMATS.get(type) instanceof String format) {
            return Json.ordered("type", "string", "format", format);
        } else if (boxed == Boolean.class) {
            return Json.ordered("type", "boolean");
        } else if (bounded && LARGEST.get(boxed) instanceof Long largest) {
            return Json.ordered("type", "integer", "minimum", -largest - 1, "maximum", largest);
        } else if (LARGEST.containsKey(boxed) || type == BigInteger.class) {
            return Json.ordered("type", "integer");
        } else if (boxed == Double.class || boxed == Float.class || type == BigDecimal.class) {
            return Json.ordered("type", "number");
        }
        throw unsupported(type, place);
    }

    /** A record is written in place, unless it contains itself. */
    private Map<String, Object> ofRecord(Class<?> type) {
        if (!open.add(type)) {
            return reference(recursive.computeIfAbsent(type, _ -> type.getSimpleName() + (recursive.size() + 1)));
        }
        List<Property> components = Stream.of(type.getRecordComponents())
                .map(each -> new Property(each.getName(), each.getAnnotatedType(), each))
                .toList();
        Map<String, Object> schema = described(object(type.getSimpleName(), components, true), type);
        open.remove(type);
        if (recursive.get(type) instanceof String name) {
            definitions.put(name, schema);
            return reference(name);
        }
        return schema;
    }

    private static String lengthKey(Map<String, Object> schema, String place) {
        return switch (String.valueOf(schema.get("type"))) {
            case "array" -> "maxItems";
            case "string" -> "maxLength";
            default ->
                throw new IllegalArgumentException(place + " has @MaxLength, but it is neither a list nor a string");
        };
    }

    private static Map<String, Object> reference(String name) {
        return Json.ordered("$ref", "#/$defs/" + name);
    }

    private static Map<String, Object> array(Map<String, Object> items) {
        return Json.ordered("type", "array", "items", items);
    }

    private static Map<String, Object> orNull(Map<String, Object> schema) {
        return Json.ordered("anyOf", List.of(schema, Map.of("type", "null")));
    }

    private static Map<String, Object> described(Map<String, Object> schema, AnnotatedElement element) {
        if (element.getAnnotation(Description.class) instanceof Description description) {
            schema.put("description", description.value());
        }
        return schema;
    }

    private static boolean mayBeAbsent(AnnotatedType type) {
        return raw(type.getType()) == Optional.class || isNullable(type);
    }

    /** Any annotation of that name counts: JSpecify's, Jakarta's or Spring's. */
    private static boolean isNullable(AnnotatedElement element) {
        return Stream.of(element.getAnnotations())
                .anyMatch(each -> each.annotationType().getSimpleName().equals("Nullable"));
    }

    private static Type raw(Type type) {
        return type instanceof ParameterizedType generic ? generic.getRawType() : type;
    }

    private static IllegalArgumentException unsupported(Type type, String place) {
        return new IllegalArgumentException(place + " has the type " + type.getTypeName()
                + ", which has no JSON schema; supported are " + SUPPORTED);
    }
}
