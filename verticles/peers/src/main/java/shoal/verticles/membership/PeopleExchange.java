package shoal.verticles.membership;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.member.NotAdmittedException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.Peers;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Passes the lists of people and their usage between the machines, and takes a link to an administrator.
 * One event loop.
 */
final class PeopleExchange {
    /** How each of its orders begins. */
    static final String ORDER = "{\"order\":\"people\",";

    private static final Logger LOG = LoggerFactory.getLogger(PeopleExchange.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** The answers that end within this time make one piece of news. */
    private static final Duration USAGE_PAUSE = Duration.ofSeconds(2);

    private final Peers peers;
    private final SwarmBook book;
    private final PeopleBook people;
    private final Runnable stopListening;
    private boolean isUsageDue;

    PeopleExchange(Context context, Peers peers, SwarmBook book) {
        this.peers = peers;
        this.book = book;
        people = book.people();
        stopListening = people.onChange(() -> context.runOnContext(_ -> withAll(this::exchange)));
        people.onUsage(() -> context.runOnContext(_ -> usageChanged()));
    }

    Future<?> stop() {
        stopListening.run();
        people.onUsage(() -> {});
        return isUsageDue ? saveUsage() : Future.succeededFuture();
    }

    private void withAll(Consumer<PeerConnection> chore) {
        peers.connected().onSuccess(all -> all.forEach(chore));
    }

    /** Call it after each exchange of rosters, since a list counts only where its author is known as an administrator. */
    void exchange(PeerConnection peer) {
        tell(peer, people.toJson()).onSuccess(_ -> {
            if (people.isOpen()) {
                tell(peer, usage());
            }
        });
    }

    private void usageChanged() {
        if (!isUsageDue) {
            isUsageDue = true;
            peers.vertx().setTimer(USAGE_PAUSE.toMillis(), _ -> {
                isUsageDue = false;
                saveUsage();
                withAll(peer -> tell(peer, usage()));
            });
        }
    }

    private Future<?> saveUsage() {
        return peers.vertx().executeBlocking(Executors.callable(people::saveUsage), false);
    }

    private ObjectNode usage() {
        return JsonMapper.shared().createObjectNode().put("usage", people.usageBytes());
    }

    private Future<?> tell(PeerConnection peer, ObjectNode news) {
        return !takesPart(peer) || !book.right().includes(Right.ASK)
                ? Future.failedFuture("it serves no people")
                : ask(peer, news)
                        .compose(told ->
                                peers.vertx().executeBlocking(Executors.callable(() -> hear(peer, told)), false))
                        .onFailure(failure -> LOG.debug("no people from {}: {}", peer, failure.getMessage()));
    }

    private boolean takesPart(PeerConnection peer) {
        return peer.has(Feature.PEOPLE)
                && peer.right().includes(Right.ASK)
                && !peer.id().equals(book.machine());
    }

    private static Future<JsonNode> ask(PeerConnection peer, ObjectNode fields) {
        return Future.succeededFuture()
                .compose(_ -> peer.ask(
                        StreamKind.MEMBERS,
                        new Frame.Order(ORDER + fields.toString().substring(1)),
                        TIMEOUT))
                .map(answer -> JsonMapper.shared().readTree(((Frame.Order) answer).json()));
    }

    /** A member that only asks may tell of its own use alone. */
    private void hear(PeerConnection peer, JsonNode told) {
        people.hear(told, peer.id());
        if (told.has("usage")) {
            people.hearUsage(
                    Base64.getDecoder().decode(told.path("usage").asString("")),
                    peer.right().includes(Right.COMPUTE) ? null : peer.id());
        }
    }

    /** It blocks. */
    Frame answer(PeerConnection peer, String order) throws IOException {
        if (!takesPart(peer)) {
            throw new NotAdmittedException("the people are told to members that may ask.");
        }
        try {
            JsonNode told = JsonMapper.shared().readTree(order);
            hear(peer, told);
            ObjectNode answer = told.has("ticket")
                    ? redeemHere(told).setAll(people.toJson())
                    : told.has("usage") ? usage() : people.toJson();
            return new Frame.Order(answer.toString());
        } catch (JacksonException | IllegalArgumentException damaged) {
            throw new MalformedException("that is no news of people", damaged);
        }
    }

    private ObjectNode redeemHere(JsonNode wish) throws IOException {
        PeopleKeys.Given given = new PeopleKeys(people)
                .redeem(wish.path("ticket").asString(""), wish.path("device").asString(""));
        return JsonMapper.shared()
                .createObjectNode()
                .put("key", given.secret())
                .put("name", given.person().name());
    }

    /**
     * Completes with the key and its person's name, once this machine takes that key.
     *
     * @param wish has the {@code ticket} and the {@code device}
     */
    Future<ObjectNode> redeem(ObjectNode wish) {
        if (book.isAdministrator()) {
            return peers.vertx().executeBlocking(() -> redeemHere(wish), false);
        }
        List<Future<PeerConnection>> calls = book.administrators().stream()
                .map(id ->
                        peers.connect(id).expecting(this::takesPart).timeout(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS))
                .toList();
        return Future.any(calls)
                .compose(_ ->
                        calls.stream().filter(Future::succeeded).findFirst().orElseThrow())
                .compose(peer -> ask(peer, wish.deepCopy().setAll(people.toJson()))
                        .compose(told -> peers.vertx().executeBlocking(() -> {
                            people.hear(told, peer.id());
                            return ((ObjectNode) told).retain("key", "name");
                        })))
                .recover(
                        failure -> Future.failedFuture(
                                failure instanceof PeerRefusedException refused
                                                && refused.code() == ErrorCode.NOT_ALLOWED
                                        ? PeopleKeys.invalidLink()
                                        : new CommandException(
                                                ErrorCode.NOT_READY,
                                                "the machine that made this link does not answer. Switch it on, and open the link again.")));
    }
}
