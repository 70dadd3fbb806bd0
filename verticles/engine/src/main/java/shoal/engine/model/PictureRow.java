package shoal.engine.model;

import shoal.codec.gguf.Gguf;

/** The columns of a token's row in {@link Batch#pictures}. Plain text has zeros in all of them. */
public final class PictureRow {
    /** 1 for a token of a picture, whose id must be 0. */
    public static final int IS_PICTURE = 0;

    /** The three positions of M-RoPE, each minus the token's index in its sequence. Text after a picture needs them too. */
    public static final int OFFSETS = 1;

    /** How many later tokens of the same slice it sees. Only the layers of Gemma 4 that have a window read it. */
    public static final int AHEAD = 4;

    /** The projector's vector, and then one for each deepstack layer. */
    public static final int VECTOR = 5;

    private PictureRow() {}

    /** Whether a model is the text part of SmolVLM or Idefics 3. Its file calls it a llama, and only its chat template tells. */
    public static boolean isIdefics(Gguf model) {
        return model.architecture().equals("llama")
                && model.text("tokenizer.chat_template") instanceof String template
                && template.contains("<end_of_utterance>");
    }
}
