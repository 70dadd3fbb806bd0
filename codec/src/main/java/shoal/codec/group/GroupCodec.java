package shoal.codec.group;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;

/** {@link GroupMessage}s to frames and back; docs/internals/PROTOCOL.md has the layout. */
public final class GroupCodec {
    private static final int MAX_MEMBERS = RowShares.MAX_HELPERS + 1;
    private static final long MAX_VARINT = (1L << 62) - 1;

    private GroupCodec() {}

    public static BatchFrame.Group write(GroupMessage message) {
        var out = new ByteWriter();
        switch (message) {
            case GroupMessage.Orders m -> {
                if (m.groups().stream().allMatch(group -> group.serves() == Serves.ALL)) {
                    putList(out.putByte(0), m.groups(), group -> put(out, group));
                } else {
                    putList(out.putByte(10), m.groups(), group -> {
                        put(out, group);
                        out.putByte(group.serves().ordinal());
                    });
                }
            }
            case GroupMessage.Report m -> {
                out.putByte(1)
                        .putByte(bit(m.leads()))
                        .putByte(bit(m.helps()))
                        .putByte(bit(m.exact()))
                        .putVarint(m.threads());
                putList(out, m.groups(), standing -> put(out, standing));
            }
            case GroupMessage.Invite m -> {
                put(out.putByte(2).putHash(m.file()), m.layers());
                put(out, m.deal());
                out.putVarint(m.rank())
                        .putVarint(m.contextLength())
                        .putText(m.cacheType())
                        .putHash(m.schedule())
                        .putHash(m.key());
            }
            case GroupMessage.Listening m -> out.putByte(3).putVarint(m.port()).putByte(bit(m.exact()));
            case GroupMessage.Link m -> {
                put(out.putByte(4).putHash(m.file()), m.layers());
                putList(out, m.ports(), port -> out.putVarint(port));
            }
            case GroupMessage.Linked _ -> out.putByte(5);
            case GroupMessage.Survey m -> put(out.putByte(6), m.other());
            case GroupMessage.Knock _ -> out.putByte(7);
            case GroupMessage.Distance m ->
                out.putByte(8)
                        .putVarint(m.roundTripNanos())
                        .putVarint(m.ownMegabits())
                        .putVarint(m.otherMegabits());
            case GroupMessage.Opened m -> out.putByte(9).putVarint(m.port()).putVarint(m.megabits());
            case GroupMessage.Gauge m -> put(out.putByte(11), m.other());
            case GroupMessage.Expect m -> out.putByte(12).putHash(m.key());
            case GroupMessage.Rate m -> out.putByte(13).putVarint(m.bitsPerSecond());
        }
        return new BatchFrame.Group(out.asBuffer());
    }

    private static void put(ByteWriter out, Assignment group) {
        put(out.putHash(group.file()).putText(group.name()).putVarint(group.size()), group.layers());
        putList(out, group.members(), member -> put(out, member));
        put(out, group.deal());
        out.putByte(bit(group.forced()));
    }

    private static void put(ByteWriter out, Contact node) {
        putList(
                out.putHash(node.id().hash()),
                node.endpoints(),
                at -> out.putText(at.host()).putVarint(at.port()));
    }

    private static void put(ByteWriter out, GroupMessage.Standing standing) {
        GroupFigures figures = standing.figures();
        out.putText(standing.trouble()).putVarint(standing.tokens()).putByte(bit(figures != null));
        if (figures != null) {
            putList(out, figures.shares(), share -> out.putVarint(share));
            putList(out, figures.tokens(), out::putVarint);
            out.putVarint(figures.tokenNanos())
                    .putVarint(figures.exchangeNanos())
                    .putVarint(figures.exchanges())
                    .putVarint(figures.gainPercent());
            putList(out, standing.unlinked(), out::putText);
        }
    }

    private static void put(ByteWriter out, LayerRange layers) {
        out.putVarint(layers.first()).putVarint(layers.last());
    }

    private static void put(ByteWriter out, RowShares deal) {
        putList(out, deal.shares(), share -> out.putVarint(share.planned()).putVarint(share.held()));
    }

    private static <T> void putList(ByteWriter out, List<T> items, Consumer<T> put) {
        out.putVarint(items.size());
        items.forEach(put);
    }

    private static int bit(boolean flag) {
        return flag ? 1 : 0;
    }

    /** @throws MalformedException for another frame, or bytes that are no message */
    public static GroupMessage read(Frame frame) {
        if (!(frame instanceof BatchFrame.Group(ByteBuffer bytes))) {
            throw new MalformedException("a group's stream carries GROUP, not " + frame.type());
        }
        try {
            var in = new ByteCursor(bytes);
            GroupMessage message = read(in);
            in.expectEnd("a group's message");
            return message;
        } catch (IllegalArgumentException outOfBounds) {
            throw new MalformedException(String.valueOf(outOfBounds.getMessage()), outOfBounds);
        }
    }

    private static GroupMessage read(ByteCursor in) {
        int kind = in.readUnsignedByte("kind");
        return switch (kind) {
            case 0 -> new GroupMessage.Orders(list(in, "groups", GroupMessage.MAX_GROUPS, () -> assignment(in)));
            case 1 ->
                new GroupMessage.Report(
                        flag(in, "leads"),
                        flag(in, "helps"),
                        flag(in, "exact"),
                        number(in, "threads"),
                        list(in, "groups", GroupMessage.MAX_GROUPS, () -> standing(in)));
            case 2 ->
                new GroupMessage.Invite(
                        in.readHash("file"),
                        layers(in),
                        deal(in),
                        number(in, "rank"),
                        number(in, "context length"),
                        in.readText("cache type", 16),
                        in.readHash("schedule"),
                        in.readHash("key"));
            case 3 -> new GroupMessage.Listening(number(in, "port"), flag(in, "exact"));
            case 4 ->
                new GroupMessage.Link(
                        in.readHash("file"), layers(in), list(in, "ports", MAX_MEMBERS, () -> number(in, "port")));
            case 5 -> new GroupMessage.Linked();
            case 6 -> new GroupMessage.Survey(contact(in));
            case 7 -> new GroupMessage.Knock();
            case 8 ->
                new GroupMessage.Distance(
                        large(in, "round trip"), number(in, "own megabits"), number(in, "other megabits"));
            case 9 -> new GroupMessage.Opened(number(in, "port"), number(in, "megabits"));
            case 10 ->
                new GroupMessage.Orders(list(
                        in,
                        "groups",
                        GroupMessage.MAX_GROUPS,
                        () -> assignment(in).serving(serves(in))));
            case 11 -> new GroupMessage.Gauge(contact(in));
            case 12 -> new GroupMessage.Expect(in.readHash("key"));
            case 13 -> new GroupMessage.Rate(large(in, "bits a second"));
            default -> throw new MalformedException("the kind of a group's message is " + kind + ", allowed 0..13");
        };
    }

    private static Assignment assignment(ByteCursor in) {
        return new Assignment(
                in.readHash("file"),
                in.readText("file name", Assignment.MAX_NAME_BYTES),
                large(in, "file size"),
                layers(in),
                list(in, "members", MAX_MEMBERS, () -> contact(in)),
                deal(in),
                flag(in, "forced"));
    }

    private static Serves serves(ByteCursor in) {
        return Serves.values()[(int) in.readVarint("steps", 0, Serves.values().length - 1)];
    }

    private static Contact contact(ByteCursor in) {
        return new Contact(
                new NodeId(in.readHash("node id")),
                list(
                        in,
                        "endpoints",
                        Contact.MAX_ENDPOINTS,
                        () -> new Endpoint(in.readText("host", Endpoint.MAX_HOST_BYTES), number(in, "port"))));
    }

    private static GroupMessage.Standing standing(ByteCursor in) {
        String trouble = in.readText("trouble", GroupMessage.MAX_TEXT_BYTES);
        long tokens = large(in, "tokens");
        return flag(in, "has figures")
                ? new GroupMessage.Standing(
                        trouble,
                        tokens,
                        figures(in),
                        list(
                                in,
                                "helpers",
                                RowShares.MAX_HELPERS,
                                () -> in.readText("trouble", GroupMessage.MAX_TEXT_BYTES)))
                : new GroupMessage.Standing(trouble, tokens);
    }

    private static GroupFigures figures(ByteCursor in) {
        return new GroupFigures(
                list(in, "shares", MAX_MEMBERS, () -> number(in, "share")),
                list(in, "token counts", MAX_MEMBERS, () -> large(in, "tokens")),
                large(in, "time of a token"),
                large(in, "time of an exchange"),
                number(in, "exchanges"),
                number(in, "gain"));
    }

    private static LayerRange layers(ByteCursor in) {
        return new LayerRange(number(in, "first layer"), number(in, "last layer"));
    }

    private static RowShares deal(ByteCursor in) {
        return new RowShares(list(
                in,
                "shares",
                RowShares.MAX_HELPERS,
                () -> new RowShares.Share(number(in, "planned share"), number(in, "held share"))));
    }

    private static <T> List<T> list(ByteCursor in, String field, int most, Supplier<T> read) {
        return Stream.generate(read).limit(in.readCount(field, most, 1)).toList();
    }

    private static boolean flag(ByteCursor in, String field) {
        return in.readVarint(field, 0, 1) == 1;
    }

    private static int number(ByteCursor in, String field) {
        return (int) in.readVarint(field, 0, Integer.MAX_VALUE);
    }

    private static long large(ByteCursor in, String field) {
        return in.readVarint(field, 0, MAX_VARINT);
    }
}
