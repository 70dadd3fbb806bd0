package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import shoal.codec.command.Command;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FrameType;
import shoal.codec.wire.StreamKind;
import shoal.verticles.api.MountedRoutes;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Compares what scripts, programs, profiles, clients and peers rely on with the lists in {@code src/test/resources/surface}. With the environment
 * variable {@code SHOAL_RECORD=1} it adds what is new to them. It never removes a line.
 */
class SurfaceTest {
    private static final Path REPOSITORY = Path.of(System.getProperty("shoal.repository"));
    private static final String LISTS = "verticles/app/src/test/resources/surface/";

    @Test
    void commandsAndOptions() throws IOException {
        compare("commands.txt", words("shoal", ShoalCommand.line(Environment.ofProcess(), new String[0])));
    }

    @Test
    void profileKeys() throws IOException {
        JsonNode schema = JsonMapper.shared().readTree(REPOSITORY.resolve("config/schema.json"));
        compare("profile-keys.txt", keys("", schema));
    }

    @Test
    void httpRoutes() throws IOException {
        compare("routes.txt", MountedRoutes.list().stream());
    }

    @Test
    void envelopesAndFrames() throws IOException {
        compare(
                "protocol.txt",
                Stream.of(
                                Command.NAMES.stream().map(name -> "envelope " + name),
                                Stream.of(FrameType.values()).map(each -> numbered("frame", each.number(), each)),
                                Stream.of(StreamKind.values()).map(each -> numbered("stream", each.number(), each)),
                                Stream.of(ErrorCode.values()).map(each -> numbered("error", each.number(), each)))
                        .flatMap(lines -> lines));
    }

    @Test
    void ordersAndReplies() throws IOException {
        compare("orders.txt", Stream.concat(orders("user", Order.class), orders("member", MemberOrder.class)));
    }

    @Test
    void theLibraryAndItsAdapters() throws IOException {
        var lines = new ArrayList<String>();
        for (String module : List.of("library", "langchain4j", "spring-ai")) {
            lines.addAll(PublicDeclarations.in(REPOSITORY.resolve("verticles/" + module + "/src/main/java")));
        }
        compare("library.txt", lines.stream());
    }

    private static Stream<String> orders(String sender, Class<?> family) throws IOException {
        String manual = Files.readString(REPOSITORY.resolve("docs/internals/PROTOCOL.md"));
        return Stream.of(family.getPermittedSubclasses()).flatMap(order -> {
            String name = OrderCodec.nameOf(order);
            assertTrue(manual.contains("\n| " + sender + " | `" + name + "` |"), "PROTOCOL.md lacks the order " + name);
            String line = sender + " " + name;
            return Stream.of(
                            Stream.of(line),
                            fields(line + " has ", order),
                            fields(line + " gives ", OrderCodec.replyType(order)))
                    .flatMap(lines -> lines);
        });
    }

    private static Stream<String> fields(String prefix, Type type) {
        if (type instanceof ParameterizedType list) {
            return fields(prefix, list.getActualTypeArguments()[0]);
        }
        return Stream.ofNullable(((Class<?>) type).getRecordComponents())
                .flatMap(Stream::of)
                .flatMap(field -> Stream.concat(
                        Stream.of(prefix + field.getName()),
                        fields(prefix + field.getName() + ".", field.getGenericType())));
    }

    private static String numbered(String kind, int number, Enum<?> constant) {
        return String.format(Locale.ROOT, "%s 0x%02x %s", kind, number, constant.name());
    }

    private static Stream<String> words(String name, CommandLine command) {
        Stream<String> options = command.getCommandSpec().options().stream()
                .flatMap(option -> Arrays.stream(option.names()))
                .map(option -> name + " " + option);
        Stream<String> below = command.getSubcommands().entrySet().stream()
                .flatMap(each -> words(name + " " + each.getKey(), each.getValue()));
        return Stream.concat(Stream.of(name), Stream.concat(options, below));
    }

    /** Each value of an enumeration is a promise too. */
    private static Stream<String> keys(String prefix, JsonNode schema) {
        return schema.path("properties").propertyStream().flatMap(property -> {
            String key = prefix + property.getKey();
            Stream<String> values =
                    property.getValue().path("enum").valueStream().map(value -> key + "=" + value.asString());
            return Stream.concat(Stream.of(key), Stream.concat(values, keys(key + ".", property.getValue())));
        });
    }

    private static void compare(String name, Stream<String> offered) throws IOException {
        Path list = REPOSITORY.resolve(LISTS + name);
        var today = new TreeSet<>(offered.toList());
        var promised = new TreeSet<>(Files.readAllLines(list));
        if (System.getenv("SHOAL_RECORD") != null && promised.addAll(today)) {
            Files.writeString(list, String.join("\n", promised) + "\n");
        }
        assertEquals(
                Set.of(),
                without(promised, today),
                "These are gone, although " + LISTS + name + " promises them. Keep them working, if only as aliases.");
        assertEquals(
                Set.of(),
                without(today, promised),
                "These are new. Run this test with SHOAL_RECORD=1 to add them to " + LISTS + name + ", and commit it.");
    }

    private static Set<String> without(Set<String> all, Set<String> others) {
        var rest = new TreeSet<>(all);
        rest.removeAll(others);
        return rest;
    }
}
