package shoal.library;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Parameter;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/** A {@link Tool} method of one object. */
record ToolMethod(Object target, Method method, String description, List<TypeSchema.Property> parameters) {
    /** Sorted by name, because reflection has no order and a changed prompt would miss the cache. */
    static List<ToolMethod> allOf(Object target) {
        var bySignature = new TreeMap<String, Method>();
        collect(target.getClass(), bySignature);
        if (bySignature.isEmpty()) {
            throw new IllegalArgumentException(
                    target instanceof Class<?> type
                            ? "tools takes objects, not classes; give an instance of " + type.getName()
                            : target.getClass().getName() + " has no tool; annotate a method with @shoal.library.Tool");
        }
        return bySignature.values().stream().map(method -> of(target, method)).toList();
    }

    private static void collect(Class<?> type, Map<String, Method> found) {
        for (Method method : type.getDeclaredMethods()) {
            if (method.isAnnotationPresent(Tool.class) && !method.isBridge()) {
                found.putIfAbsent(method.getName() + Arrays.toString(method.getParameterTypes()), method);
            }
        }
        Stream.concat(Stream.ofNullable(type.getSuperclass()), Stream.of(type.getInterfaces()))
                .forEach(above -> collect(above, found));
    }

    private static ToolMethod of(Object target, Method method) {
        if (!method.trySetAccessible()) {
            throw new IllegalArgumentException(
                    "the tool " + method.getName() + " cannot be called; open its package to the module shoal.library");
        }
        List<String> names = ParameterNames.of(method);
        Parameter[] parameters = method.getParameters();
        return new ToolMethod(
                target,
                method,
                method.getAnnotation(Tool.class).value(),
                IntStream.range(0, parameters.length)
                        .mapToObj(i ->
                                new TypeSchema.Property(names.get(i), parameters[i].getAnnotatedType(), parameters[i]))
                        .toList());
    }

    String name() {
        return method.getName();
    }

    Map<String, Object> schema() {
        return TypeSchema.ofParameters(name(), parameters);
    }

    /** Returns the result for the model, which can often mend a failure by another call. An {@link Error} is thrown on. */
    String call(String arguments) {
        @Nullable Object[] values = new Object[parameters.size()];
        try {
            JsonNode given = Json.VALUES.readTree(arguments);
            for (int i = 0; i < values.length; i++) {
                TypeSchema.Property parameter = parameters.get(i);
                if (!given.hasNonNull(parameter.name()) && !parameter.isOptional()) {
                    return "Error: the argument " + parameter.name() + " is missing.";
                }
                values[i] = Json.VALUES.treeToValue(
                        given.has(parameter.name()) ? given.get(parameter.name()) : Json.VALUES.nullNode(),
                        Json.VALUES.constructType(parameter.type().getType()));
            }
        } catch (JacksonException wrong) {
            return "Error: the arguments are wrong: " + wrong.getOriginalMessage();
        }
        try {
            Object result = method.invoke(target, values);
            if (method.getReturnType() == void.class) {
                return "Done.";
            }
            return result instanceof CharSequence text ? text.toString() : Json.PLAIN.writeValueAsString(result);
        } catch (InvocationTargetException thrown) {
            return failure(Objects.requireNonNull(thrown.getCause()));
        } catch (IllegalAccessException | JacksonException unusable) {
            throw new ShoalException(
                    ShoalException.Reason.FAILED,
                    "the tool " + name() + " gives no result that can be written as JSON; return a string or a record",
                    unusable);
        }
    }

    private static String failure(Throwable thrown) {
        if (thrown instanceof Error error) {
            throw error;
        }
        if (thrown instanceof InterruptedException) {
            Thread.currentThread().interrupt();
        }
        return "Error: "
                + Objects.requireNonNullElse(
                        thrown.getMessage(), thrown.getClass().getSimpleName());
    }
}
