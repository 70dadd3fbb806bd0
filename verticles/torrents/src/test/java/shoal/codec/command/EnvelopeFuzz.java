package shoal.codec.command;

import java.util.List;
import java.util.stream.Stream;
import shoal.verticles.fuzz.Fuzzed;

/** Requests and replies of the bus. */
public final class EnvelopeFuzz implements Fuzzed {
    @Override
    public List<byte[]> seeds() {
        return Stream.concat(
                        EnvelopeCodecTest.commands().stream()
                                .map(command -> new Envelope.Request("id", "from", null, command)),
                        EnvelopeCodecTest.replies().stream())
                .map(envelope -> Fuzzed.utf8(EnvelopeCodec.write(envelope)))
                .toList();
    }

    @Override
    public void read(byte[] input) {
        String text = Fuzzed.text(input);
        try {
            EnvelopeCodec.readRequest(text);
        } catch (EnvelopeCodec.BadRequestException declared) {
            EnvelopeCodec.write(declared.reply());
        }
        Fuzzed.mayRefuse(() -> EnvelopeCodec.readReply(text));
    }
}
