package shoal.verticles.membership;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.member.NotAdmittedException;
import shoal.codec.models.DiskMessage;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerConnection;

/** Translates for the {@link RecordExchange}: up to Shoal 0.4 each kind of record has a message of its own. What returns no future blocks. */
public record LegacyRecordMessages(Context context, LocalSwarmRecords book) {
    /** The list of models is left out, since it travels with the report on a disk. */
    Future<Void> exchange(PeerConnection peer) {
        boolean hasPeople = peer.has(Feature.PEOPLE) && book.people().isSharedWith(ExchangePeer.of(peer));
        return exchangeRosters(peer, book.news())
                .compose(_ -> hasPeople
                        ? tell(peer, new MemberOrder.People(null, null, lists(), null))
                        : Future.succeededFuture())
                .compose(_ -> hasPeople && book.people().isOpen()
                        ? tell(peer, new MemberOrder.People(null, null, null, usage()))
                                .compose(_ -> exchangeCards(peer))
                        : Future.succeededFuture());
    }

    /** Guests of every version speak so too, since their frames must be small. */
    Future<Void> exchangeRosters(PeerConnection peer, Frame.RosterNews own) {
        return peer.ask(StreamKind.MEMBERS, own, RecordExchange.TIMEOUT)
                .compose(answer -> onWorker(() -> book.consider((Frame.RosterNews) answer, ExchangePeer.of(peer))));
    }

    private Future<Void> tell(PeerConnection peer, MemberOrder.People news) {
        return news.sendTo(peer, RecordExchange.TIMEOUT)
                .compose(told -> onWorker(() -> hear(peer, told.lists(), told.usage())));
    }

    private Future<Void> exchangeCards(PeerConnection peer) {
        return peer.has(Feature.ENTRANCE) && book.cards().of(book.machine()) instanceof MemberOrder.Entrance own
                ? own.sendTo(peer, RecordExchange.TIMEOUT)
                        .onSuccess(card -> hear(peer, card))
                        .otherwiseEmpty()
                        .mapEmpty()
                : Future.succeededFuture();
    }

    private Future<Void> onWorker(Runnable merge) {
        return context.executeBlocking(Executors.callable(merge), false).mapEmpty();
    }

    void hear(PeerConnection peer, MemberOrder.Entrance told) {
        if (!peer.has(Feature.RECORDS) && book.people().isSharedWith(ExchangePeer.of(peer))) {
            book.cards()
                    .put(
                            peer.id(),
                            new MemberOrder.Entrance(
                                    told.address(),
                                    told.port(),
                                    told.number(),
                                    told.securePort(),
                                    told.named(),
                                    told.signs(),
                                    null,
                                    null));
        }
    }

    void hear(PeerConnection peer, @Nullable List<String> lists, @Nullable String usage) {
        if (!book.people().isSharedWith(ExchangePeer.of(peer))) {
            throw new NotAdmittedException("the people are told to members that may ask.");
        }
        try {
            if (lists != null) {
                book.people()
                        .hear(
                                PeopleRecord.offerOf(
                                        lists.stream().map(SwarmFile::signed).toList()),
                                ExchangePeer.of(peer));
            }
            if (usage != null) {
                book.usage().hear(Base64.getDecoder().decode(usage), ExchangePeer.of(peer));
            }
        } catch (IllegalArgumentException damaged) {
            throw new MalformedException("that is no news of people", damaged);
        }
    }

    Reply.PeopleNews answer(PeerConnection peer, MemberOrder.People told) {
        hear(peer, told.lists(), told.usage());
        return told.usage() != null
                ? new Reply.PeopleNews(null, null, null, usage())
                : new Reply.PeopleNews(null, null, lists(), null);
    }

    List<String> lists() {
        return book.people().value().signed().stream().map(SwarmFile::text).toList();
    }

    private String usage() {
        return Base64.getEncoder().encodeToString(Frame.copy(book.usage().value()));
    }

    /** The frame for a report on the disk. @param differs whether the peer's list is known to; an older one then gets the list with it */
    public Frame.Models models(PeerConnection peer, DiskMessage report, boolean differs) {
        byte[] list = book.models().offer(ExchangePeer.of(peer));
        return new Frame.Models(
                Hash256.sha256(list),
                ByteBuffer.wrap(differs && !peer.has(Feature.RECORDS) ? list : new byte[0]),
                ByteBuffer.wrap(report.toBytes()));
    }

    /** Returns whether the peer's list still differs. */
    public boolean hear(PeerConnection peer, Frame.Models news) {
        if (news.list().hasRemaining()) {
            book.models().hear(Frame.copy(news.list()), ExchangePeer.of(peer));
        }
        return !news.digest().equals(Hash256.sha256(book.models().offer(ExchangePeer.of(peer))));
    }

    /** For a command, which has no disk to report on. */
    public Future<Void> askModels(PeerConnection peer) {
        return peer.has(Feature.RECORDS) || !peer.has(Feature.MODELS)
                ? Future.succeededFuture()
                : peer.ask(StreamKind.MODELS, models(peer, DiskMessage.NONE, false), RecordExchange.TIMEOUT)
                        .compose(answer -> onWorker(() -> hear(peer, (Frame.Models) answer)));
    }
}
