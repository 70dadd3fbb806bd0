package shoal.verticles.coordinator;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.IntStream;
import shoal.bridge.model.text.Detokenizer;
import shoal.bridge.model.text.StopTexts;
import shoal.bridge.model.text.Tokenizer;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.TokenLogprob;
import shoal.verticles.peer.FrameStream;

/** Tells an answer by QUIC, token by token. */
final class StreamedAnswer implements Generations.Listener {
    private final FrameStream stream;
    private final Tokenizer tokenizer;
    private final Detokenizer detokenizer;
    private final StopTexts stops;
    private final AnswerClock clock;
    private final boolean receipt;
    private boolean exact = true;

    StreamedAnswer(FrameStream stream, Model model, List<String> stop, long begunNanos, boolean receipt) {
        this.receipt = receipt;
        this.stream = stream;
        this.tokenizer = model.tokenizer();
        this.detokenizer = new Detokenizer(tokenizer, true);
        this.stops = new StopTexts(stop);
        this.clock = new AnswerClock(begunNanos);
    }

    @Override
    public Generations.Audience audience() {
        return Generations.Audience.of(true, receipt);
    }

    @Override
    public void receipt(String json) {
        stream.send(new Frame.Receipt(json));
    }

    @Override
    public boolean token(int token, float logProbability, List<TokenLogprob> top) {
        clock.token();
        stream.send(new Frame.GeneratedToken(
                token, stops.next(detokenizer.next(token)), logProbability, top, bytes(token, top)));
        return stops.stopped();
    }

    private List<ByteBuffer> bytes(int token, List<TokenLogprob> top) {
        return top.isEmpty()
                ? List.of()
                : IntStream.concat(IntStream.of(token), top.stream().mapToInt(TokenLogprob::token))
                        .mapToObj(id -> tokenizer.bytes(id, true))
                        .map(all -> ByteBuffer.wrap(all, 0, Math.min(all.length, Frame.GeneratedToken.MAX_TOKEN_BYTES)))
                        .toList();
    }

    @Override
    public void moved(Pipeline now, boolean isExact) {
        exact &= isExact;
    }

    @Override
    public void helpedInexactly() {
        exact = false;
    }

    @Override
    public void finished(Frame.StopReason reason) {
        String rest = stops.next(detokenizer.end()) + stops.end();
        stream.send(new Frame.GenerationDone(
                        stops.stopped() ? Frame.StopReason.STOP : reason,
                        rest,
                        clock.firstMicros(),
                        clock.totalMicros(),
                        exact || !stream.peer().protocol().allowsLaterFields()))
                .onSuccess(_ -> stream.end());
    }

    @Override
    public void failed(ErrorCode code, String message) {
        stream.refuse(code, message);
    }
}
