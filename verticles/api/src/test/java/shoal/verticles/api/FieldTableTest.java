package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.api.ScriptedCoordinator.json;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.verticles.api.ScriptedCoordinator.Outcome;
import shoal.verticles.api.http.ClasspathResources;
import shoal.verticles.api.http.FieldSupportTable;
import shoal.verticles.api.http.FieldSupportTable.Verdict;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Each entry of the table does what the table says, as the client and the coordinator see it. */
@Timeout(300)
final class FieldTableTest {
    private static final String TURNS =
            "[{'role':'user','content':[{'type':'text','text':'q'}]},{'role':'assistant','content':'r'},{'role':'user','content':[{'type':'text','text':'s'}]}]";
    private static final String CHAT = "{'messages':" + TURNS + ",'tools':[{'type':'function','name':'f'}]}";

    private static final Map<String, String> BODIES = Map.ofEntries(
            Map.entry("/v1/chat/completions", CHAT),
            Map.entry("/v1/completions", "{'prompt':'q'}"),
            Map.entry("/v1/responses", CHAT.replace("messages", "input")),
            Map.entry("/v1/messages", CHAT),
            Map.entry("/api/chat", CHAT),
            Map.entry("/api/generate", "{'prompt':'q'}"),
            Map.entry("/infill", "{'input_prefix':'q','input_suffix':'r'}"),
            Map.entry("/v1/embeddings", "{'input':'q'}"),
            Map.entry("/api/embed", "{'input':'q'}"),
            Map.entry("/api/embeddings", "{'prompt':'q'}"),
            Map.entry("/v1/rerank", "{'query':'q','documents':['r']}"));

    private static final Set<String> LISTS =
            Set.of("messages", "input", "content", "tools", "tool_calls", "input_extra");

    /** No value of these changes what a scripted coordinator is asked, or they need a model. Other tests have them. */
    private static final Set<String> ELSEWHERE = Set.of(
            " model", " n_indent", " t_max_predict_ms", " best_of", " truncation_side", "options truncation_side");

    private static ScriptedCoordinator server;

    @BeforeAll
    static void start() {
        server = new ScriptedCoordinator();
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    static Stream<String> routes() {
        return BODIES.keySet().stream().sorted();
    }

    private static ObjectNode plain(String route) {
        ObjectNode body = (ObjectNode) json(BODIES.get(route));
        return FieldSupportTable.of(route).places().get("").containsKey("stream") ? body.put("stream", false) : body;
    }

    private static List<ObjectNode> examples(String route, String place) {
        Map<String, FieldSupportTable.Entry> entries =
                FieldSupportTable.of(route).places().get(place);
        List<ObjectNode> found = new ArrayList<>();
        boolean applies = false;
        for (String line :
                ClasspathResources.text("api/field-examples.txt").lines().toList()) {
            if (line.startsWith("[")) {
                applies = (route + " " + place).matches(line.substring(1, line.length() - 1));
            } else if (applies && line.startsWith("{")) {
                found.add((ObjectNode) json(line));
            }
        }
        if (place.isEmpty() || place.equals("options")) {
            found.removeIf(example -> !example.propertyNames().stream()
                    .allMatch(name ->
                            entries.containsKey(name) && entries.get(name).verdict() == Verdict.HONOURED));
        }
        return found;
    }

    /** The plain body with this in a place: in the first message, and first in a list. */
    private static ObjectNode with(String route, String place, ObjectNode member) {
        ObjectNode body = plain(route);
        if (place.equals("input.tools")) {
            body.withArrayProperty("input").insertObject(0).put("type", "additional_tools");
        }
        ObjectNode parent = body;
        String[] steps = place.split("\\.", -1);
        for (int i = 0; i < steps.length && !place.isEmpty(); i++) {
            if (!LISTS.contains(steps[i])) {
                parent = parent.withObjectProperty(steps[i]);
            } else {
                ArrayNode list = parent.withArrayProperty(steps[i]);
                parent = i == steps.length - 1 ? list.insertObject(0) : (ObjectNode) list.get(0);
            }
        }
        parent.setAll(member.deepCopy());
        return body;
    }

    /** All that the request came to, without what differs from one request to the next, and without the warnings. */
    private static String effect(Outcome outcome) {
        return (outcome.status() + outcome.body() + outcome.asked())
                .replaceAll("[0-9a-f]{8}-[0-9a-f-]{27}|[0-9a-f]{24}|seed=-?\\d{6,}", "")
                .replaceAll("\"(created|created_at|total_duration)\":[^,}]+|,\"warnings\":\\[.*?}]", "");
    }

    @ParameterizedTest
    @MethodSource("routes")
    void whatIsHonouredChangesTheRequestOrTheReply(String route) {
        Map<String, Map<String, FieldSupportTable.Entry>> places =
                FieldSupportTable.of(route).places();
        Set<String> unproven = new TreeSet<>();
        places.forEach((place, entries) -> entries.forEach((name, entry) -> {
            if (entry.verdict() == Verdict.HONOURED && !ELSEWHERE.contains(place + " " + name)) {
                unproven.add(place + " " + name);
            }
        }));
        if (route.equals("/v1/messages")) {
            unproven.remove("thinking type=disabled"); // It is the default.
        }
        JsonNode earlier = server.post("/v1/responses", json("{'input':'p'}")).json();
        List<ObjectNode> bodies = new ArrayList<>(List.of(plain(route)));
        places.keySet().forEach(place -> examples(route, place).forEach(each -> bodies.add(with(route, place, each))));
        for (ObjectNode example : bodies) {
            var body = (ObjectNode) json(example.toString()
                    .replace("RESPONSE", earlier.path("id").asString())
                    .replace("ITEM", earlier.at("/output/0/id").asString()));
            Outcome whole = server.post(route, body);
            assertEquals(200, whole.status(), body + " gives " + whole.body());
            leaveOutEach(body, "", (entry, leftOut) -> {
                if (unproven.contains(entry)) {
                    leftOut.during(() -> {
                        if (!effect(server.post(route, body)).equals(effect(whole))) {
                            unproven.remove(entry);
                        }
                    });
                }
            });
        }
        assertEquals(Set.of(), unproven);
    }

    private interface LeftOut {
        void during(Runnable check);
    }

    /** A field is left out by being null, and a kind with its whole object. */
    private static void leaveOutEach(ObjectNode object, String place, BiConsumer<String, LeftOut> visit) {
        for (String name : List.copyOf(object.propertyNames())) {
            JsonNode value = object.get(name);
            BiConsumer<JsonNode, Runnable> replace = (other, check) -> {
                object.set(name, other);
                check.run();
                object.set(name, value);
            };
            visit.accept(place + " " + name, check -> replace.accept(object.nullNode(), check));
            String inner = place.isEmpty() ? name : place + "." + name;
            for (JsonNode each : value.isArray() ? value : List.of(value)) {
                if (each instanceof ObjectNode member) {
                    JsonNode rest = value.isArray()
                            ? object.arrayNode()
                                    .addAll(value.valueStream()
                                            .filter(other -> !other.equals(each))
                                            .toList())
                            : object.nullNode();
                    Stream.of("type", "role")
                            .filter(member::has)
                            .forEach(key -> visit.accept(
                                    inner + " " + key + "=" + member.path(key).asString(),
                                    check -> replace.accept(rest, check)));
                    leaveOutEach(member, inner, visit);
                }
            }
        }
    }

    @ParameterizedTest
    @MethodSource("routes")
    @Tag("deep")
    @Tag("clients")
    void allElseIsNamedOrChangesNothing(String route) {
        FieldSupportTable.of(route).places().forEach((place, entries) -> {
            ObjectNode host = place.isEmpty() || place.equals("options")
                    ? plain(route).objectNode()
                    : examples(route, place).stream()
                            .findFirst()
                            .orElse(plain(route).objectNode());
            String without = effect(server.post(route, with(route, place, host)));
            entries.forEach((name, entry) -> {
                if (name.startsWith("type=")) {
                    checkKind(route, place, name.substring("type=".length()), entry.verdict());
                } else if (entry.verdict() != Verdict.HONOURED) {
                    Outcome given = server.post(
                            route, with(route, place, host.deepCopy().put(name, 77)));
                    check(name, entry.verdict(), given, without);
                    for (JsonNode idle :
                            List.of(host.nullNode(), entry.neutral().getFirst())) {
                        Outcome neutral = server.post(
                                route, with(route, place, host.deepCopy().set(name, idle)));
                        check(name, Verdict.HARMLESS, neutral, without);
                    }
                }
            });
            check(
                    "unheard_of",
                    Verdict.IGNORED,
                    server.post(route, with(route, place, host.deepCopy().put("unheard_of", 77))),
                    null);
        });
    }

    private static void checkKind(String route, String place, String type, Verdict verdict) {
        ObjectNode member = plain(route).objectNode().put("type", type);
        if (verdict == Verdict.NOTED) {
            Outcome old = server.post(route, with(route, place, member));
            assertTrue(
                    old.body().contains("unreadable") && old.asked().toString().contains(type), old::toString);
            Outcome text =
                    server.post(route, with(route, place, member.deepCopy().put("content", "plain words")));
            assertTrue(text.asked().toString().contains("plain words"), text::toString);
            ObjectNode newest = plain(route);
            ArrayNode turns = newest.withArrayProperty(place.replaceFirst("\\..*", ""));
            (place.contains(".") ? turns.get(turns.size() - 1).withArrayProperty("content") : turns).add(member);
            check(type, Verdict.REFUSED, server.post(route, newest), null);
        } else if (verdict != Verdict.HONOURED) {
            check(
                    type,
                    verdict,
                    server.post(route, with(route, place, member)),
                    effect(server.post(route, plain(route))));
        }
    }

    private static void check(String name, Verdict verdict, Outcome outcome, String without) {
        String told = name + " is " + verdict + ", and gives " + outcome;
        assertEquals(verdict == Verdict.REFUSED ? 400 : 200, outcome.status(), told);
        String named = outcome.json()
                .path(verdict == Verdict.REFUSED ? "error" : "warnings")
                .toString();
        assertEquals(verdict != Verdict.HARMLESS, named.contains(name), told);
        if (verdict != Verdict.REFUSED && without != null) {
            assertEquals(without, effect(outcome), told);
        }
    }

    @Test
    void aLaterVersionOfAToolIsTakenAsItsFamily() {
        for (String route : List.of("/v1/messages", "/v1/responses", "/v1/chat/completions")) {
            checkKind(route, "tools", "web_search_20990101", Verdict.IGNORED);
            checkKind(route, "tools", "telescope_20990101", Verdict.REFUSED);
            Outcome bash = server.post(route, with(route, "tools", (ObjectNode) json("{'type':'bash_20990101'}")));
            assertTrue(bash.chat().tools().toString().contains("name=bash"), bash::toString);
        }
    }

    @Test
    void aStreamHasItsWarningsInTheFirstEventAndACountInItsBody() {
        for (String route : List.of("/v1/messages", "/v1/responses", "/v1/chat/completions", "/api/chat")) {
            Outcome stream = server.post(route, plain(route).put("stream", true).put("unheard_of", 1));
            assertEquals(
                    stream.events().subList(0, 1),
                    stream.events().stream()
                            .filter(event -> event.has("warnings"))
                            .toList());
        }
        Outcome count =
                server.post("/v1/messages/count_tokens", plain("/v1/messages").put("unheard_of", 1));
        check("unheard_of", Verdict.IGNORED, count, null);
    }
}
