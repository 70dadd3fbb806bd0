package shoal.verticles.swarm;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.people.Device;
import shoal.codec.people.People;
import shoal.codec.people.Person;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.PeopleBook;
import shoal.verticles.membership.PeopleKeys;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Carries out the orders of {@code shoal people}, which the page gives too. */
public record PeopleDesk(CommandBus bus, PeopleBook book) {
    /** The ticket follows in the fragment, which a browser sends to no server. */
    private static final String JOIN = "/join#";

    Future<ObjectNode> add(Vertx vertx, JsonNode order) {
        boolean isKey = order.path("key").asBoolean(false);
        return vertx.executeBlocking(() -> new PeopleKeys(book)
                        .add(
                                order.path("name").asString(""),
                                rights(order),
                                order.path("device").asString(""),
                                isKey))
                .compose(given -> bus.ask(Addresses.ENTRANCE, true)
                        .map(entrance -> json(given.person())
                                .put(isKey ? "key" : "link", (isKey ? "" : entrance.plain() + JOIN) + given.secret())
                                .put("page", entrance.plain())
                                .put("secure_page", entrance.secure())
                                .put("fingerprint", entrance.fingerprint())
                                .put("local_only", entrance.whyLocal() != null)
                                .put(
                                        "trouble",
                                        entrance.whyLocal() != null ? entrance.whyLocal() : entrance.trouble())));
    }

    /** It blocks. */
    ObjectNode set(JsonNode order) throws IOException {
        return json(new PeopleKeys(book).set(order.path("name").asString(""), rights(order)));
    }

    /** It blocks. */
    ObjectNode remove(JsonNode order) throws IOException {
        String name = new PeopleKeys(book)
                .remove(order.path("name").asString(""), order.path("device").asString(""));
        return JsonMapper.shared().createObjectNode().put("name", name);
    }

    private static PeopleKeys.Rights rights(JsonNode order) {
        return new PeopleKeys.Rights(
                order.hasNonNull("may_manage")
                        ? Boolean.valueOf(order.path("may_manage").asBoolean())
                        : null,
                order.hasNonNull("daily_tokens")
                        ? Long.valueOf(order.path("daily_tokens").asLong())
                        : null);
    }

    public static ObjectNode list(PeopleBook book) {
        People all = book.all();
        ObjectNode answer = JsonMapper.shared().createObjectNode();
        ArrayNode rows = answer.putArray("people");
        for (Person person : all.persons().values().stream()
                .sorted(Comparator.comparing(Person::name, String.CASE_INSENSITIVE_ORDER))
                .toList()) {
            List<Device> devices = all.devicesOf(person.id());
            ObjectNode row = json(person)
                    .put("tokens_today", book.tokensToday(person))
                    .put("tokens_this_week", book.tokensOfWeek(person))
                    .put(
                            "last_seen",
                            orNull(devices.stream()
                                    .mapToLong(book::lastSeen)
                                    .max()
                                    .orElse(0)))
                    .put(
                            "open_links",
                            devices.stream()
                                    .filter(link -> link.linkUntil() > book.nowSeconds())
                                    .count());
            ArrayNode keys = row.putArray("devices");
            devices.stream()
                    .filter(Device::isKey)
                    .sorted(Comparator.comparing(Device::name))
                    .forEach(key ->
                            keys.addObject().put("name", key.name()).put("last_seen", orNull(book.lastSeen(key))));
            rows.add(row);
        }
        return answer;
    }

    private static @Nullable Long orNull(long seconds) {
        return seconds == 0 ? null : seconds;
    }

    private static ObjectNode json(Person person) {
        return JsonMapper.shared()
                .createObjectNode()
                .put("name", person.name())
                .put("may_manage", person.mayManage())
                .put("daily_tokens", person.dailyTokens());
    }
}
