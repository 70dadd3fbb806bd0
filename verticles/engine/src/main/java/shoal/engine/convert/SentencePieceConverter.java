package shoal.engine.convert;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.TokenizerRules.AddedToken;
import shoal.codec.text.TokenizerRules.Spaces;

/** Converts a tokenizer.model, which is a ModelProto of SentencePiece in the wire format of protocol buffers. */
final class SentencePieceConverter {
    // A tag is a field's number and its wire type: 0 for a varint, 2 for bytes, 5 for 32 bits.
    private static final int PIECE = 1 << 3 | 2;
    private static final int PIECE_TEXT = 1 << 3 | 2;
    private static final int PIECE_SCORE = 2 << 3 | 5;
    private static final int PIECE_TYPE = 3 << 3;
    private static final int TRAINER = 2 << 3 | 2;
    private static final int TRAINER_MODEL_TYPE = 3 << 3;
    private static final int TRAINER_SPACE_AS_SUFFIX = 24 << 3;
    private static final int TRAINER_BYTE_FALLBACK = 35 << 3;
    private static final int TRAINER_UNK_ID = 40 << 3;
    private static final int TRAINER_BOS_ID = 41 << 3;
    private static final int TRAINER_EOS_ID = 42 << 3;
    private static final int NORMALIZER = 3 << 3 | 2;
    private static final int NORMALIZER_CHARACTER_MAP = 2 << 3 | 2;
    private static final int NORMALIZER_DUMMY_PREFIX = 3 << 3;
    private static final int NORMALIZER_REMOVES_SPACES = 4 << 3;

    private static final int BPE = 2;

    private record Piece(String text, float score, int type) {}

    private final List<Piece> pieces = new ArrayList<>();
    private final Map<String, Integer> specialIds = new HashMap<>();
    private final boolean dummyPrefix;

    SentencePieceConverter(byte[] bytes) {
        Map<Integer, ByteBuffer> trainer = Map.of();
        Map<Integer, ByteBuffer> normalizer = Map.of();
        ByteBuffer in = ByteBuffer.wrap(bytes);
        while (in.hasRemaining()) {
            int tag = (int) varint(in);
            ByteBuffer value = value(tag, in);
            switch (tag) {
                case PIECE -> pieces.add(piece(fields(value)));
                case TRAINER -> trainer = fields(value);
                case NORMALIZER -> normalizer = fields(value);
                default -> {}
            }
        }
        if (pieces.isEmpty() || trainer.isEmpty() || normalizer.isEmpty()) {
            throw damaged();
        }
        if (number(trainer, TRAINER_MODEL_TYPE, 1) != BPE || number(trainer, TRAINER_BYTE_FALLBACK, 0) == 0) {
            throw new MalformedException(
                    "tokenizer.model is not BPE with byte fallback, the only kind that the converter supports."
                            + HfFileSelector.USE_GGUF);
        }
        ByteBuffer characterMap = normalizer.get(NORMALIZER_CHARACTER_MAP);
        if ((characterMap != null && characterMap.hasRemaining())
                || number(normalizer, NORMALIZER_REMOVES_SPACES, 1) != 0
                || number(trainer, TRAINER_SPACE_AS_SUFFIX, 0) != 0) {
            throw new MalformedException(
                    "tokenizer.model rewrites characters or spaces, which the converter does not support."
                            + HfFileSelector.USE_GGUF);
        }
        dummyPrefix = number(normalizer, NORMALIZER_DUMMY_PREFIX, 1) != 0;
        specialIds.put("unk", (int) number(trainer, TRAINER_UNK_ID, 0));
        specialIds.put("bos", (int) number(trainer, TRAINER_BOS_ID, 1));
        specialIds.put("eos", (int) number(trainer, TRAINER_EOS_ID, 2));
        specialIds.values().removeIf(id -> id < 0 || id >= pieces.size());
    }

    /** The ids that the model itself gives the roles "unk", "bos" and "eos". */
    Map<String, Integer> specialIds() {
        return specialIds;
    }

    /** @param settings tokenizer_config.json, whose "legacy": false drops the space after special tokens */
    TokenizerJsonPreprocessing pipeline(JsonValue settings) {
        Spaces prefixed = settings.get("legacy").flag(true) ? Spaces.PREPEND : Spaces.METASPACE_FIRST;
        return new TokenizerJsonPreprocessing(
                "default",
                false,
                false,
                dummyPrefix && settings.get("add_prefix_space").flag(true) ? prefixed : Spaces.REPLACE);
    }

    /** Fills the table with the pieces, and sets the keys of the tokenizer model. */
    void convert(TokenTable tokens, Map<String, MetadataValue> keys) {
        float[] scores = new float[tokens.size()];
        Arrays.fill(scores, TokenTable.LOWEST_SCORE);
        for (int id = 0; id < pieces.size(); id++) {
            tokens.put(id, pieces.get(id).text, pieces.get(id).type);
            scores[id] = pieces.get(id).score;
        }
        keys.put("tokenizer.ggml.model", new MetadataValue.Text("llama"));
        keys.put("tokenizer.ggml.scores", MetadataValue.Array.ofFloats(scores));
    }

    /** Makes added tokens of the control and user-defined pieces, so that they are matched whole. */
    void addSymbols(TokenTable tokens) {
        for (int id = 0; id < pieces.size(); id++) {
            Piece piece = pieces.get(id);
            if (piece.type == TokenTable.USER_DEFINED) {
                tokens.add(id, piece.text, false, dummyPrefix ? 0 : AddedToken.NORMALIZED);
            } else if (piece.type == TokenTable.CONTROL || piece.type == TokenTable.UNKNOWN) {
                tokens.add(id, piece.text, true, 0);
            }
        }
    }

    private static Piece piece(Map<Integer, ByteBuffer> fields) {
        ByteBuffer text = fields.get(PIECE_TEXT);
        ByteBuffer score = fields.get(PIECE_SCORE);
        long type = number(fields, PIECE_TYPE, TokenTable.NORMAL);
        if (text == null || !text.hasRemaining() || type < TokenTable.NORMAL || type > TokenTable.BYTE) {
            throw damaged();
        }
        return new Piece(
                StandardCharsets.UTF_8.decode(text).toString(),
                score == null ? 0 : score.order(ByteOrder.LITTLE_ENDIAN).getFloat(),
                (int) type);
    }

    /** The last value of each tag of a message. */
    private static Map<Integer, ByteBuffer> fields(ByteBuffer message) {
        var fields = new HashMap<Integer, ByteBuffer>();
        while (message.hasRemaining()) {
            int tag = (int) varint(message);
            fields.put(tag, value(tag, message));
        }
        return fields;
    }

    private static ByteBuffer value(int tag, ByteBuffer in) {
        long length = switch (tag & 7) {
            case 0 -> {
                ByteBuffer ahead = in.slice();
                varint(ahead);
                yield ahead.position();
            }
            case 1 -> Long.BYTES;
            case 2 -> varint(in);
            case 5 -> Integer.BYTES;
            default -> throw damaged();
        };
        if (length < 0 || length > in.remaining()) {
            throw damaged();
        }
        ByteBuffer value = in.slice(in.position(), (int) length);
        in.position(in.position() + (int) length);
        return value;
    }

    private static long number(Map<Integer, ByteBuffer> fields, int tag, long absent) {
        ByteBuffer value = fields.get(tag);
        return value == null ? absent : varint(value.duplicate());
    }

    private static long varint(ByteBuffer in) {
        long value = 0;
        for (int shift = 0; shift < Long.SIZE && in.hasRemaining(); shift += 7) {
            byte next = in.get();
            value |= (next & 0x7fL) << shift;
            if (next >= 0) {
                return value;
            }
        }
        throw damaged();
    }

    private static MalformedException damaged() {
        return new MalformedException(
                "tokenizer.model is not a whole SentencePiece model. If it is cut short, download it again; else add the model's tokenizer.json.");
    }
}
