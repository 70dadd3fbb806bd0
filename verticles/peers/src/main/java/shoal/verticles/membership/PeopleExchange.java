package shoal.verticles.membership;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.member.NotAdmittedException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Right;
import shoal.verticles.bus.Local;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.Peers;

/**
 * Passes the lists of people and their usage between the machines, and takes a link to an administrator.
 * One event loop.
 */
final class PeopleExchange {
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
        tell(peer, new MemberOrder.People(null, null, people.signedLists(), null))
                .onSuccess(_ -> {
                    if (people.isOpen()) {
                        tellUsage(peer);
                    }
                });
    }

    private void usageChanged() {
        if (!isUsageDue) {
            isUsageDue = true;
            peers.vertx().setTimer(USAGE_PAUSE.toMillis(), _ -> {
                isUsageDue = false;
                saveUsage();
                withAll(this::tellUsage);
            });
        }
    }

    private Future<?> saveUsage() {
        return peers.vertx().executeBlocking(Executors.callable(people::saveUsage), false);
    }

    private String usage() {
        return Base64.getEncoder().encodeToString(people.usageBytes());
    }

    private void tellUsage(PeerConnection peer) {
        tell(peer, new MemberOrder.People(null, null, null, usage()));
    }

    private Future<?> tell(PeerConnection peer, MemberOrder.People news) {
        return !takesPart(peer) || !book.right().includes(Right.ASK)
                ? Future.failedFuture("it serves no people")
                : news.sendTo(peer, TIMEOUT)
                        .compose(told -> peers.vertx()
                                .executeBlocking(
                                        Executors.callable(() -> hear(peer, told.lists(), told.usage())), false))
                        .onFailure(failure -> LOG.debug("no people from {}: {}", peer, failure.getMessage()));
    }

    private boolean takesPart(PeerConnection peer) {
        return peer.has(Feature.PEOPLE)
                && peer.right().includes(Right.ASK)
                && !peer.id().equals(book.machine());
    }

    /** A member that only asks may tell of its own use alone. */
    private void hear(PeerConnection peer, @Nullable List<String> lists, @Nullable String usage) {
        people.hear(Objects.requireNonNullElse(lists, List.of()), peer.id());
        if (usage != null) {
            people.hearUsage(
                    Base64.getDecoder().decode(usage), peer.right().includes(Right.COMPUTE) ? null : peer.id());
        }
    }

    /** It blocks. */
    Reply.PeopleNews answer(PeerConnection peer, MemberOrder.People told) throws IOException {
        if (!takesPart(peer)) {
            throw new NotAdmittedException("the people are told to members that may ask.");
        }
        try {
            hear(peer, told.lists(), told.usage());
            if (told.ticket() instanceof String ticket) {
                Local.DeviceKey given = redeemHere(ticket, Objects.requireNonNullElse(told.device(), ""));
                return new Reply.PeopleNews(given.key(), given.name(), people.signedLists(), null);
            }
            return told.usage() != null
                    ? new Reply.PeopleNews(null, null, null, usage())
                    : new Reply.PeopleNews(null, null, people.signedLists(), null);
        } catch (IllegalArgumentException damaged) {
            throw new MalformedException("that is no news of people", damaged);
        }
    }

    private Local.DeviceKey redeemHere(String ticket, String device) throws IOException {
        PeopleKeys.Given given = new PeopleKeys(people).redeem(ticket, device);
        return new Local.DeviceKey(given.secret(), given.person().name());
    }

    /** Completes once this machine takes the key. */
    Future<Local.DeviceKey> redeem(Local.RedeemLink wish) {
        if (book.isAdministrator()) {
            return peers.vertx().executeBlocking(() -> redeemHere(wish.ticket(), wish.device()), false);
        }
        List<Future<PeerConnection>> calls = book.administrators().stream()
                .map(id ->
                        peers.connect(id).expecting(this::takesPart).timeout(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS))
                .toList();
        return Future.any(calls)
                .compose(_ ->
                        calls.stream().filter(Future::succeeded).findFirst().orElseThrow())
                .compose(peer -> new MemberOrder.People(wish.ticket(), wish.device(), people.signedLists(), null)
                        .sendTo(peer, TIMEOUT)
                        .compose(told -> peers.vertx().executeBlocking(() -> {
                            hear(peer, told.lists(), null);
                            return new Local.DeviceKey(
                                    Objects.requireNonNull(told.key()), Objects.requireNonNull(told.name()));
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
