package shoal.core.models;

import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.MalformedException;

/** Reads and writes what the records of this package have in common. */
final class ModelFieldCodec {
    /** Sums over all machines do not overflow. */
    private static final long MAX_NUMBER = 1L << 52;

    private static final int MAX_ELEMENTS = 1 << 17;

    private ModelFieldCodec() {}

    static String text(ByteCursor in) {
        return in.readText("text", ModelList.MAX_BYTES);
    }

    static long number(ByteCursor in) {
        return in.readVarint("number", 0, MAX_NUMBER);
    }

    static int count(ByteCursor in) {
        return (int) in.readVarint("count", 0, Integer.MAX_VALUE);
    }

    static boolean flag(ByteCursor in) {
        return in.readVarint("flag", 0, 1) == 1;
    }

    /** @throws MalformedException also where an element's constructor refuses it */
    static <T> List<T> list(ByteCursor in, Supplier<T> element) {
        try {
            return Stream.generate(element)
                    .limit(in.readCount("elements", MAX_ELEMENTS, 1))
                    .toList();
        } catch (IllegalArgumentException outOfBounds) {
            throw new MalformedException(String.valueOf(outOfBounds.getMessage()), outOfBounds);
        }
    }

    static <T> void putList(ByteWriter out, Collection<T> all, Consumer<T> element) {
        out.putVarint(all.size());
        all.forEach(element);
    }
}
