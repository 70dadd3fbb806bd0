package shoal.verticles.membership;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.OrderCodec;

/** Where each member serves the page. A machine tells its own card alone, and the highest number wins. Nothing is stored, so nothing blocks. */
public final class PageAddressBook extends ReplicatedRecord<Map<NodeId, PageAddressBook.Numbered>> {
    private static final int MAX_CARD_BYTES = 2048;
    private static final BinaryOperator<Numbered> LATER =
            BinaryOperator.maxBy(Comparator.comparingLong(Numbered::number).thenComparing(Numbered::json));

    record Numbered(long number, MemberOrder.Entrance card) {
        String json() {
            return OrderCodec.frame(card).json();
        }
    }

    PageAddressBook(LocalSwarmRecords book) {
        super(book, Map.of());
    }

    public MemberOrder.@Nullable Entrance of(NodeId machine) {
        return value().get(machine) instanceof Numbered known ? known.card : null;
    }

    /** Numbers this machine's card. */
    public synchronized void put(MemberOrder.Entrance card) {
        NodeId machine = book.machine();
        if (!card.equals(of(machine))) {
            long number = Math.max(
                    book.clock().millis(), value().get(machine) instanceof Numbered known ? known.number + 1 : 0);
            hear(offerOf(Map.of(machine, new Numbered(number, card))), new ExchangePeer(machine, Right.ASK));
        }
    }

    /** A peer also tells this machine its own card. If that is of an earlier process with a clock ahead, the present one gets a higher number. */
    @Override
    Map<NodeId, Numbered> merge(Map<NodeId, Numbered> held, byte[] offer, ExchangePeer from) {
        var all = new HashMap<>(held);
        var in = new ByteCursor(offer);
        for (int left = in.readCount("cards", 2, 1); left > 0; left--) {
            var machine = new NodeId(in.readHash("machine"));
            long number = in.readVarint("number", 0, Varint.MAX);
            if (OrderCodec.readMemberOrder(new MembershipFrame.Order(in.readText("card", MAX_CARD_BYTES)))
                            instanceof MemberOrder.Entrance card
                    && book.roster().member(machine).isPresent()) {
                if (machine.equals(from.id())) {
                    all.merge(machine, new Numbered(number, card), LATER);
                } else if (machine.equals(book.machine()) && number < Varint.MAX / 2) {
                    all.computeIfPresent(
                            machine,
                            (_, own) -> new Numbered(
                                    Math.max(own.number, own.card.equals(card) ? number : number + 1), own.card));
                }
            }
        }
        return Map.copyOf(all);
    }

    @Override
    byte @Nullable [] offer(ExchangePeer to) {
        var both = new TreeMap<>(value());
        both.keySet().retainAll(List.of(book.machine(), to.id()));
        return book.people().isSharedWith(to) ? offerOf(both) : null;
    }

    static byte[] offerOf(Map<NodeId, Numbered> cards) {
        var out = new ByteWriter().putVarint(cards.size());
        cards.forEach((machine, each) ->
                out.putHash(machine.hash()).putVarint(each.number).putText(each.json()));
        return out.toBytes();
    }

    @Override
    void write(Map<NodeId, Numbered> next) {}
}
