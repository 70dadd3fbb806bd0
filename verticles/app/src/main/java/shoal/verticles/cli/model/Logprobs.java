package shoal.verticles.cli.model;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.TokenLogprob;

/** Log probabilities as JSON: of the model's own distribution, before any sampling option, as OpenAI's API has them. */
final class Logprobs {
    private Logprobs() {}

    static Map<String, Object> entry(Tokenizer tokenizer, int token, float logprob, List<TokenLogprob> top) {
        return entry(
                token,
                logprob,
                top,
                Stream.concat(Stream.of(token), top.stream().map(TokenLogprob::token))
                        .map(id -> ByteBuffer.wrap(tokenizer.bytes(id, true)))
                        .toList());
    }

    /** @param bytes what the token stands for, then each of the likeliest */
    static Map<String, Object> entry(int token, float logprob, List<TokenLogprob> top, List<ByteBuffer> bytes) {
        Map<String, Object> entry = one(token, logprob, bytes.getFirst());
        entry.put(
                "top",
                IntStream.range(0, top.size())
                        .mapToObj(i -> one(top.get(i).token(), top.get(i).logprob(), bytes.get(i + 1)))
                        .toList());
        return entry;
    }

    private static Map<String, Object> one(int token, float logprob, ByteBuffer bytes) {
        Map<String, Object> entry = new LinkedHashMap<>();
        entry.put("id", token);
        entry.put("token", StandardCharsets.UTF_8.decode(bytes.duplicate()).toString());
        List<Integer> numbers = new ArrayList<>();
        for (int i = bytes.position(); i < bytes.limit(); i++) {
            numbers.add(bytes.get(i) & 0xFF);
        }
        entry.put("bytes", numbers);
        entry.put("logprob", logprob);
        return entry;
    }
}
