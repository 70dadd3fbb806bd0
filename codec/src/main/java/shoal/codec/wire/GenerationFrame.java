package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;

/** A frame of a client's generation. */
public sealed interface GenerationFrame extends Frame {
    /**
     * Asks the coordinator to go on with a text. The prompt is taken raw, special tokens in it are recognised.
     *
     * @param stop texts before which the generation ends; they are not told
     */
    record Generate(String prompt, int maxTokens, Sampling sampling, List<String> stop) implements GenerationFrame {
        public static final int MAX_PROMPT_BYTES = 4 * 1024 * 1024;
        public static final int MAX_TOKENS = 1 << 20;
        public static final int MAX_STOPS = 16;
        public static final int MAX_STOP_BYTES = 256;

        public Generate {
            requireText("prompt", prompt, MAX_PROMPT_BYTES);
            requireRange("max tokens", maxTokens, 1, MAX_TOKENS);
            requireRange("stop texts", stop.size(), 0, MAX_STOPS);
            stop = List.copyOf(stop);
            for (String text : stop) {
                requireText("stop text", text, MAX_STOP_BYTES);
                if (text.isEmpty()) {
                    throw new IllegalArgumentException("a stop text is empty");
                }
            }
        }

        /** Without stop texts. */
        public Generate(String prompt, int maxTokens, Sampling sampling) {
            this(prompt, maxTokens, sampling, List.of());
        }

        public Generate withSampling(Sampling other) {
            return new Generate(prompt, maxTokens, other, stop);
        }
    }

    /**
     * Asks a coordinator what it does at present.
     *
     * @param model the root of the model that is meant, where a machine coordinates several; null or zeros for its first
     */
    record AskState(@Nullable Hash256 model) implements GenerationFrame {
        public AskState {
            model = Hash256.ZERO.equals(model) ? null : model;
        }

        public AskState() {
            this(null);
        }
    }

    /**
     * The answer to {@link AskState}.
     *
     * @param model its root; zero while the coordinator has not found it
     * @param reason why requests are refused or wait; else empty
     */
    record StateReport(Hash256 model, CoordinatorState duty, String reason) implements GenerationFrame {
        public StateReport {
            requireText("reason", reason, MAX_TEXT_BYTES);
        }
    }

    /** The {@link Generate} that follows on this stream goes on behind these tokens, and is told each {@link TokenContext}. */
    record Resume(Progress progress) implements GenerationFrame {
        public static final int MAX_BYTES = 32 << 20;
    }

    /** What a {@link Resume} needs beside the tokens. It holds for the {@link GeneratedToken}s that follow, until the next one. */
    record TokenContext(Provenance provenance, SamplingState state) implements GenerationFrame {}

    /** The generation has begun: the prompt's token ids, and the stages that answer. */
    record GenerationStarted(List<Integer> promptTokens, List<StageEntry> stages) implements GenerationFrame {
        public static final int MAX_STAGES = 1024;

        public GenerationStarted {
            requireRange("prompt tokens", promptTokens.size(), 0, Generate.MAX_PROMPT_BYTES);
            requireRange("stages", stages.size(), 1, MAX_STAGES);
            promptTokens = List.copyOf(promptTokens);
            stages = List.copyOf(stages);
        }
    }

    /**
     * One more token. The text is what can be shown now: it may be empty while a character, or a stop text, is not whole yet.
     *
     * @param logProbability of the token by the model
     * @param top the likeliest tokens, as many as were asked for, likeliest first
     * @param bytes what the token stands for, then each of the likeliest; none if none of these were asked for
     */
    record GeneratedToken(int token, String text, float logProbability, List<TokenLogprob> top, List<ByteBuffer> bytes)
            implements GenerationFrame {
        /** Longer tokens are cut. */
        public static final int MAX_TOKEN_BYTES = 512;

        public GeneratedToken {
            int known = top.isEmpty() ? 0 : 1 + top.size();
            requireRange("tokens with bytes", bytes.size(), known, known);
            bytes.forEach(each -> requireRange("bytes of a token", each.remaining(), 0, MAX_TOKEN_BYTES));
            bytes = bytes.stream().map(ByteBuffer::asReadOnlyBuffer).toList();
            requireText("text", text, MAX_TEXT_BYTES * 16);
            requireRange("top log probabilities", top.size(), 0, Sampling.MAX_LOGPROBS);
            top = List.copyOf(top);
        }
    }

    /**
     * The end of a generation.
     *
     * @param text what was held back of the last characters
     * @param firstTokenMicros from the request's arrival to the first token
     * @param totalMicros from the request's arrival to the last token
     */
    record GenerationDone(StopReason stopped, String text, long firstTokenMicros, long totalMicros, boolean exact)
            implements GenerationFrame {
        public GenerationDone {
            requireText("text", text, MAX_TEXT_BYTES * 16);
        }
    }

    /**
     * How would layers be placed now, and what is each node worth?
     *
     * @param sequences for how many at once; {@link #AS_CONFIGURED} for what the coordinator is set to
     */
    record AskPlan(int sequences) implements GenerationFrame {
        public static final int AS_CONFIGURED = -1;
        public static final int MAX_SEQUENCES = 65_536;

        public AskPlan {
            requireRange("sequences", sequences, AS_CONFIGURED, MAX_SEQUENCES);
        }
    }

    /** The answer to {@link AskPlan}: a JSON object, as {@code PlanReport} tells it. */
    record Plan(String json) implements GenerationFrame {
        public static final int MAX_BYTES = 1 << 20;

        public Plan {
            requireText("plan", json, MAX_BYTES);
        }
    }

    /** A client that hears nothing asks why.  */
    record AskWaiting() implements GenerationFrame {}

    /** @param reason why no request can go on until a node joins; empty if that is not so */
    record Waiting(String reason) implements GenerationFrame {
        public Waiting {
            requireText("reason", reason, MAX_TEXT_BYTES);
        }
    }

    /** Asks which sampling settings the coordinator's model recommends. */
    record AskSampling() implements GenerationFrame {}

    /** The answer to {@link AskSampling}. */
    record SamplingDefaults(SamplingValues recommended) implements GenerationFrame {}

    /** The {@link Generate} that follows on this stream is to get a {@link Receipt} before its {@link GenerationDone}. */
    record WantReceipt() implements GenerationFrame {}

    /** An answer's signed receipt, as the JSON that {@code shoal verify} reads. */
    record Receipt(String json) implements GenerationFrame {
        public static final int MAX_BYTES = 64 << 20;

        public Receipt {
            requireText("receipt", json, MAX_BYTES);
        }
    }
}
