package shoal.bench.serving;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** A question that takes three tool calls, each of which needs the result of the one before. */
final class ToolTask {
    /** A tool with one argument, the only value that it knows, and what it then says. */
    private record Tool(String name, String description, String parameter, String known, String result) {}

    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final String PLACE = "Bergen";
    private static final List<Tool> TOOLS = List.of(
            new Tool(
                    "find_customer",
                    "Returns the customer_id of a customer.",
                    "name",
                    "Ada Berg",
                    "{\"customer_id\": \"C-7341\"}"),
            new Tool(
                    "last_order",
                    "Returns the order_id of a customer's last order.",
                    "customer_id",
                    "C-7341",
                    "{\"order_id\": \"A-90412\"}"),
            new Tool(
                    "track_order",
                    "Returns the city in which an order is now.",
                    "order_id",
                    "A-90412",
                    "{\"city\": \"" + PLACE + "\"}"));
    private static final int MOST_TURNS = 8;
    private static final int MOST_TOKENS = 200;

    private ToolTask() {}

    /**
     * @param transcript all that the model wrote
     * @param solved whether its last answer names the place, which only the last tool knows
     */
    record Outcome(List<Client.Answer> turns, List<String> transcript, int calls, boolean solved) {
        int recoveries() {
            return turns.stream().mapToInt(Client.Answer::recoveries).sum();
        }
    }

    /** @param heard gets the number of the turn and that of its piece, both from 0 */
    static Outcome solve(Client client, String model, BiConsumer<Integer, Integer> heard) throws IOException {
        ObjectNode request = Client.greedy(MOST_TOKENS).put("model", model).put("keep_alive", "12h");
        request.put("parallel_tool_calls", false); // Granite would write all calls at once, with made-up ids.
        TOOLS.forEach(tool -> declare(tool, request.withArrayProperty("tools").addObject()));
        ArrayNode messages = request.putArray("messages");
        messages.addObject()
                .put("role", "system")
                .put("content", "You work in a shop. Call one tool at a time, and never guess an id.");
        messages.addObject().put("role", "user").put("content", "In which city is the last order of Ada Berg?");
        var turns = new ArrayList<Client.Answer>();
        var transcript = new ArrayList<String>();
        int made = 0;
        while (turns.size() < MOST_TURNS) {
            ArrayNode calls = JSON.createArrayNode();
            Client.Answer answer =
                    client.ask(request, piece -> heard.accept(turns.size(), piece), piece -> join(piece, calls));
            if (!answer.error().isEmpty()) {
                throw new IOException("the task's turn " + (turns.size() + 1) + " broke: " + answer.error());
            }
            turns.add(answer);
            transcript.add(answer.text() + calls.findValues("function"));
            if (calls.isEmpty()) {
                return new Outcome(turns, transcript, made, answer.text().contains(PLACE));
            }
            messages.addObject()
                    .put("role", "assistant")
                    .put("content", answer.text())
                    .set("tool_calls", calls);
            for (JsonNode call : calls) {
                made++;
                messages.addObject()
                        .put("role", "tool")
                        .put("tool_call_id", call.path("id").asString())
                        .put("content", result(call.path("function")));
            }
        }
        return new Outcome(turns, transcript, made, false);
    }

    private static void declare(Tool tool, ObjectNode to) {
        ObjectNode parameters = to.put("type", "function")
                .putObject("function")
                .put("name", tool.name())
                .put("description", tool.description())
                .putObject("parameters")
                .put("type", "object");
        parameters.putObject("properties").putObject(tool.parameter()).put("type", "string");
        parameters.putArray("required").add(tool.parameter());
    }

    /** A call's first piece has its id and name, and the others have the rest of its arguments. */
    private static void join(JsonNode piece, ArrayNode calls) {
        if (piece.has("id")) {
            calls.add(piece);
        } else if (calls.get(calls.size() - 1).path("function") instanceof ObjectNode function) {
            function.put(
                    "arguments",
                    function.path("arguments").asString("")
                            + piece.at("/function/arguments").asString(""));
        }
    }

    private static String result(JsonNode call) {
        return TOOLS.stream()
                .filter(tool -> tool.name().equals(call.path("name").asString(""))
                        && call.path("arguments").asString("").contains(tool.known()))
                .map(Tool::result)
                .findFirst()
                .orElse("{\"error\": \"not found\"}");
    }
}
