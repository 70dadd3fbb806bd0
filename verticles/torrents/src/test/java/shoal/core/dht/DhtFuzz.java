package shoal.core.dht;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.SignedRecord;
import shoal.codec.wire.StreamKind;
import shoal.verticles.fuzz.Fuzzed;

/**
 * Queries and answers to a node of Shoal's own DHT that joins, announces a key and looks it up. A message's first byte is 0 for an answer
 * to the oldest open query, and else names the sender of a query. Every signature holds, since anybody can sign records of their own.
 */
public final class DhtFuzz implements Fuzzed {
    private static final long SECOND = 1_000_000_000L;
    private static final long EPOCH_SECONDS = 1_800_000_000L;
    private static final Hash256 KEY = Hash256.sha256(new byte[0]);
    private static final int ANSWER = 0;

    private static Contact contact(int number) {
        return new Contact(
                new NodeId(Hash256.sha256(new byte[] {(byte) number})), List.of(new Endpoint("192.0.2.1", 1 + number)));
    }

    private static SignedRecord signed(ProviderRecord record) {
        return new SignedRecord(record, new byte[1], new byte[1]);
    }

    private static byte[] message(int sender, Frame frame) {
        return new ByteWriter()
                .putByte(sender)
                .putBytes(FrameEncoder.toBytes(frame))
                .toBytes();
    }

    @Override
    public List<byte[]> seeds() {
        SignedRecord record =
                signed(new ProviderRecord(KEY, contact(2), new byte[4], EPOCH_SECONDS, EPOCH_SECONDS + 60));
        byte[] nodes = message(ANSWER, new DhtFrame.Nodes(List.of(contact(2), contact(3))));
        byte[] providers = message(ANSWER, new DhtFrame.Providers(List.of(record), List.of(contact(4))));
        byte[] kept = message(ANSWER, new DhtFrame.ProviderAdded(true));
        return List.of(
                Fuzzed.join(nodes, nodes, nodes, nodes, providers, providers, providers, providers, kept, kept),
                Fuzzed.join(message(2, new DhtFrame.Ping()), nodes, message(3, new DhtFrame.FindNode(KEY))),
                Fuzzed.join(message(2, new DhtFrame.AddProvider(record)), message(3, new DhtFrame.FindProviders(KEY))));
    }

    @Override
    public void read(byte[] input) {
        var run = new Run();
        run.feed(new Dht.Bootstrap(contact(1).endpoints(), false));
        run.feed(new Dht.Announce(KEY, new byte[1]));
        run.feed(new Dht.FindProviders(KEY, 1));
        for (byte[] message : Fuzzed.split(input)) {
            if (message.length > 0) {
                var frames = new ArrayList<Frame>();
                var decoder = new FrameDecoder(StreamKind.DHT);
                decoder.limit(16 << 10);
                Fuzzed.mayRefuse(() -> decoder.feed(ByteBuffer.wrap(message, 1, message.length - 1), frames::add));
                frames.forEach(frame -> run.hear(message[0] & 0xff, frame));
            }
        }
        for (long pause : new long[] {6 * SECOND, 100 * SECOND}) {
            run.now += pause;
            run.feed(new Dht.Tick());
            assertTrue(run.node.deadlineNanos() > run.now, "its driver would spin");
        }
    }

    private static final class Run {
        final Dht node = new Dht(
                contact(0).id(),
                contact(0).endpoints(),
                EPOCH_SECONDS,
                new SplittableRandom(1),
                DhtFuzz::signed,
                _ -> true);
        final LinkedHashMap<Long, NodeId> asked = new LinkedHashMap<>();
        long now;

        void hear(int sender, Frame frame) {
            if (sender != ANSWER) {
                feed(new Dht.Received(contact(sender).id(), contact(sender).endpoints(), 1, frame));
            } else if (asked.pollFirstEntry() instanceof Map.Entry<Long, NodeId> query) {
                feed(new Dht.Answered(query.getKey(), query.getValue(), frame));
            }
        }

        void feed(Dht.Input input) {
            for (Dht.Effect effect : node.handle(input, now)) {
                switch (effect) {
                    case Dht.Ask ask -> asked.put(ask.requestId(), ask.contact().id());
                    case Dht.AskEndpoint ask ->
                        asked.put(ask.requestId(), contact(1).id());
                    case Dht.Respond answer -> FrameEncoder.toBytes(answer.response());
                    default -> {}
                }
            }
        }
    }
}
