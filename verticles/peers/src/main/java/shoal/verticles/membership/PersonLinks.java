package shoal.verticles.membership;

import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.TimeUnit;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.core.member.NotAdmittedException;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;

/** Takes a person's link to an administrator, which turns it into a key. The lists of people travel along, so the key holds at once. */
record PersonLinks(PeerNetwork peers, LocalSwarmRecords book) {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** The administrator's side. It blocks. */
    Reply.Redeemed answer(PeerConnection peer, MemberOrder.RedeemLink wish) throws IOException {
        hear(peer, wish.people());
        PageAccessMessage.DeviceKey given = redeemHere(wish.ticket(), wish.device());
        return new Reply.Redeemed(given.key(), given.name(), peopleFor(peer));
    }

    private String peopleFor(PeerConnection peer) {
        return book.people().offer(ExchangePeer.of(peer)) instanceof byte[] offer
                ? Base64.getEncoder().encodeToString(offer)
                : "";
    }

    private void hear(PeerConnection peer, String people) {
        if (!book.people().isSharedWith(ExchangePeer.of(peer))) {
            throw new NotAdmittedException("the people are told to members that may ask.");
        }
        try {
            book.people().hear(Base64.getDecoder().decode(people), ExchangePeer.of(peer));
        } catch (IllegalArgumentException damaged) {
            throw new MalformedException("that is no record of people", damaged);
        }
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
                .map(id -> peers.connect(id).timeout(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS))
                .toList();
        return Future.any(calls)
                .compose(_ ->
                        calls.stream().filter(Future::succeeded).findFirst().orElseThrow())
                .compose(peer -> new MemberOrder.RedeemLink(wish.ticket(), wish.device(), peopleFor(peer))
                        .sendTo(peer, TIMEOUT)
                        .compose(told -> peers.vertx().executeBlocking(() -> {
                            hear(peer, told.people());
                            return new PageAccessMessage.DeviceKey(told.key(), told.name());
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
