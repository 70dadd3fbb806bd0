package shoal.core.prefix;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Pieces;

/** Reads and writes the fields that a prefix file's header and the messages share. */
public final class PrefixFieldCodec {
    public static final int MAX_TEXT_BYTES = 512;

    private PrefixFieldCodec() {}

    public static <T> void putList(ByteWriter out, List<T> items, Consumer<T> put) {
        out.putVarint(items.size());
        items.forEach(put);
    }

    public static <T> List<T> readList(ByteCursor in, String field, int most, Supplier<T> read) {
        return Stream.generate(read).limit(in.readCount(field, most, 1)).toList();
    }

    public static int readNumber(ByteCursor in, String field) {
        return (int) in.readVarint(field, 0, Integer.MAX_VALUE);
    }

    public static long readSize(ByteCursor in, String field) {
        return in.readVarint(field, 0, Pieces.MAX_LENGTH);
    }

    public static void putNumbers(ByteWriter out, List<Integer> numbers) {
        putList(out, numbers, number -> out.putVarint(number));
    }

    public static List<Integer> readNumbers(ByteCursor in, String field, int most) {
        return readList(in, field, most, () -> readNumber(in, field));
    }

    public static ByteWriter putLayers(ByteWriter out, LayerRange layers) {
        return out.putVarint(layers.first()).putVarint(layers.last());
    }

    public static LayerRange readLayers(ByteCursor in) {
        return new LayerRange(readNumber(in, "first layer"), readNumber(in, "last layer"));
    }

    public static String readText(ByteCursor in, String field) {
        return in.readText(field, MAX_TEXT_BYTES);
    }

    /** Reads all of the bytes. A record that refuses its fields is the sender's fault, so that is malformed too. */
    public static <T> T readWhole(ByteBuffer bytes, String what, Function<ByteCursor, T> read) {
        var in = new ByteCursor(bytes);
        try {
            T value = read.apply(in);
            in.expectEnd(what);
            return value;
        } catch (IllegalArgumentException refused) {
            throw new MalformedException(what + ": " + refused.getMessage(), refused);
        }
    }

    public static ByteWriter putPlace(ByteWriter out, PrefixMessage.Place place) {
        return out.putLong(place.pipeline()).putVarint(place.stage()).putLong(place.session());
    }

    public static PrefixMessage.Place readPlace(ByteCursor in) {
        return new PrefixMessage.Place(in.readLong("pipeline"), readNumber(in, "stage"), in.readLong("session"));
    }

    public static void putAddresses(ByteWriter out, List<Endpoint> addresses) {
        putList(out, addresses, address -> out.putText(address.host()).putVarint(address.port()));
    }

    public static List<Endpoint> readAddresses(ByteCursor in) {
        return readList(
                in,
                "addresses",
                Contact.MAX_ENDPOINTS,
                () -> new Endpoint(readText(in, "host"), readNumber(in, "port")));
    }

    public static ByteWriter putPages(ByteWriter out, PageHashes pages) {
        putList(out, pages.hashes(), out::putHash);
        return out;
    }

    public static PageHashes readPages(ByteCursor in) {
        return new PageHashes(readList(in, "pages", PageHashes.MAX_PAGES, () -> in.readHash("page")));
    }

    public static ByteWriter putSubject(ByteWriter out, PrefixMessage.Subject subject) {
        return putPages(out.putHash(subject.model()).putText(subject.order()), subject.pages());
    }

    public static PrefixMessage.Subject readSubject(ByteCursor in) {
        return new PrefixMessage.Subject(in.readHash("model"), readText(in, "order"), readPages(in));
    }
}
