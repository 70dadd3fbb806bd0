package shoal.verticles.fuzz;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;

/** One parser that strangers reach, with what stands behind it. It keeps nothing from one input to the next. */
public interface Fuzzed {
    /** Unlike a length field, this survives insertions and deletions. */
    String SEPARATOR = "\n~~\n";

    /** Valid inputs from our own encoders. */
    List<byte[]> seeds() throws Exception;

    /** Catches only what the parser declares. Anything that it throws is a finding. */
    void read(byte[] input) throws Exception;

    /** The datagrams, messages or reads of one input. */
    static List<byte[]> split(byte[] input) {
        return Stream.of(new String(input, StandardCharsets.ISO_8859_1).split(SEPARATOR, 32))
                .map(Fuzzed::latin1)
                .toList();
    }

    static byte[] join(byte[]... parts) {
        return latin1(Stream.of(parts)
                .map(part -> new String(part, StandardCharsets.ISO_8859_1))
                .collect(Collectors.joining(SEPARATOR)));
    }

    static byte[] latin1(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }

    static byte[] utf8(Object text) {
        return text.toString().getBytes(StandardCharsets.UTF_8);
    }

    static String text(byte[] utf8) {
        return new String(utf8, StandardCharsets.UTF_8);
    }

    /** Runs a parser that declares {@link MalformedException}. */
    static void mayRefuse(Runnable parser) {
        try {
            parser.run();
        } catch (MalformedException declared) {
            // It is the right answer to most inputs.
        }
    }
}
