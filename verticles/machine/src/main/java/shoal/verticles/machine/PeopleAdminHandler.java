package shoal.verticles.machine;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.util.Objects;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.machine.client.RecordReplies;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/** Carries out the orders of {@code shoal people}, which the page gives too. */
record PeopleAdminHandler(CommandBus bus, PeopleRecord book) {
    /** The ticket follows in the fragment, which a browser sends to no server. */
    private static final String JOIN = "/join#";

    Future<Reply.AddedPerson> add(Vertx vertx, Order.AddPerson order) {
        var rights = new PeopleKeys.Rights(order.mayManage(), order.dailyTokens());
        String device = Objects.requireNonNullElse(order.device(), "");
        return vertx.executeBlocking(() -> new PeopleKeys(book).add(order.name(), rights, device, order.key()))
                .compose(given -> bus.ask(BusAddresses.ENTRANCE, true)
                        .map(entrance -> new Reply.AddedPerson(
                                RecordReplies.rights(given.person()),
                                order.key() ? given.secret() : null,
                                order.key() ? null : entrance.plain() + JOIN + given.secret(),
                                entrance.plain(),
                                entrance.lasting(),
                                entrance.secure(),
                                entrance.fingerprint(),
                                entrance.whyLocal() != null,
                                entrance.whyLocal() != null ? entrance.whyLocal() : entrance.trouble())));
    }

    /** It blocks. */
    Reply.Person set(Order.SetPerson order) throws IOException {
        return RecordReplies.rights(
                new PeopleKeys(book).set(order.name(), new PeopleKeys.Rights(order.mayManage(), order.dailyTokens())));
    }

    /** It blocks. */
    Reply.Named remove(Order.RemovePerson order) throws IOException {
        return new Reply.Named(
                new PeopleKeys(book).remove(order.name(), Objects.requireNonNullElse(order.device(), "")));
    }
}
