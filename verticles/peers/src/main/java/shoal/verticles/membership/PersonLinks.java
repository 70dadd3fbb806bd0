package shoal.verticles.membership;

import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;

/** Takes a person's link to an administrator, which turns it into a key. The lists of people travel along, so the key holds at once. */
record PersonLinks(PeerNetwork peers, LocalSwarmRecords book, LegacyRecordMessages messages) {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** The administrator's side. It blocks. */
    Reply.PeopleNews answer(PeerConnection peer, MemberOrder.People wish, String ticket) throws IOException {
        messages.hear(peer, wish.lists(), null);
        PageAccessMessage.DeviceKey given = redeemHere(ticket, Objects.requireNonNullElse(wish.device(), ""));
        return new Reply.PeopleNews(given.key(), given.name(), messages.lists(), null);
    }

    private PageAccessMessage.DeviceKey redeemHere(String ticket, String device) throws IOException {
        PeopleKeys.Given given = new PeopleKeys(book.people()).redeem(ticket, device);
        return new PageAccessMessage.DeviceKey(given.secret(), given.person().name());
    }

    /** Completes once this machine takes the key. */
    Future<PageAccessMessage.DeviceKey> redeem(PageAccessMessage.RedeemLink wish) {
        if (book.isAdministrator()) {
            return peers.vertx().executeBlocking(() -> redeemHere(wish.ticket(), wish.device()), false);
        }
        List<Future<PeerConnection>> calls = book.administrators().stream()
                .map(id -> peers.connect(id)
                        .expecting(peer -> peer.has(Feature.PEOPLE))
                        .timeout(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS))
                .toList();
        return Future.any(calls)
                .compose(_ ->
                        calls.stream().filter(Future::succeeded).findFirst().orElseThrow())
                .compose(peer -> new MemberOrder.People(wish.ticket(), wish.device(), messages.lists(), null)
                        .sendTo(peer, TIMEOUT)
                        .compose(told -> peers.vertx().executeBlocking(() -> {
                            messages.hear(peer, told.lists(), null);
                            return new PageAccessMessage.DeviceKey(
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
