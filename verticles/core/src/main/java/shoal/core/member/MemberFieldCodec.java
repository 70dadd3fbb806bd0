package shoal.core.member;

import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Right;

/** Reads and writes the fields that several signed records share. */
final class MemberFieldCodec {
    private MemberFieldCodec() {}

    static Right readRight(ByteCursor in) {
        return Right.values()[(int) in.readVarint("right", Right.FILES.ordinal(), Right.COORDINATE.ordinal())];
    }

    static boolean readFlag(ByteCursor in, String field) {
        return in.readVarint(field, 0, 1) == 1;
    }

    static <T> List<T> readList(ByteCursor in, String field, int max, Supplier<T> element) {
        return Stream.generate(element).limit(in.readCount(field, max, 1)).toList();
    }

    static List<Endpoint> readAddresses(ByteCursor in) {
        return readList(
                in,
                "addresses",
                Contact.MAX_ENDPOINTS,
                () -> new Endpoint(
                        in.readText("host", Endpoint.MAX_HOST_BYTES), (int) in.readVarint("port", 0, 65_535)));
    }

    static void putAddresses(ByteWriter out, List<Endpoint> addresses) {
        out.putVarint(addresses.size());
        addresses.forEach(address -> out.putText(address.host()).putVarint(address.port()));
    }

    static List<Endpoint> bounded(List<Endpoint> addresses) {
        Bounds.requireRange("addresses", addresses.size(), 0, Contact.MAX_ENDPOINTS);
        return List.copyOf(addresses);
    }
}
