package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.util.List;
import shoal.codec.base.Hash256;
import shoal.codec.base.Varint;

/** A frame of the coordinator's journal. */
public sealed interface JournalFrame extends Frame {
    /** A coordinator that stands by wants to hear of the answers of a model. @param model pieces root of the whole model */
    record FollowJournal(Hash256 model) implements JournalFrame {}

    /**
     * The answer: this coordinator works for the model. What is under way comes now, then what happens.
     *
     * @param term under which it works; a later one outranks it
     */
    record JournalOpened(int term) implements JournalFrame {
        public JournalOpened {
            requireRange("term", term, 1, Integer.MAX_VALUE);
        }
    }

    /** From here on these compute. @param order names the order in which they add numbers: alike means the same bits */
    record JournalPlaced(String order, List<StageEntry> stages) implements JournalFrame {
        public JournalPlaced {
            requireText("order", order, MAX_TEXT_BYTES);
            requireRange("stages", stages.size(), 1, GenerationFrame.GenerationStarted.MAX_STAGES);
            stages = List.copyOf(stages);
        }
    }

    /**
     * An answer that was begun, with all that is needed to go on with it elsewhere.
     *
     * @param id by which its client knows it
     * @param form how it is told to the client; the HTTP server's own words
     * @param user the client's address
     * @param prompt token ids
     * @param maxTokens how many may be generated
     * @param stop texts before which it ends
     * @param chances whether log probabilities are told
     * @param continuation what part of a reply the prompt ends in, as the reply's decoder names it
     * @param tools the signatures that the decoder needs, as JSON
     */
    record JournalBegun(
            String id,
            String form,
            String user,
            List<Integer> prompt,
            int maxTokens,
            Sampling sampling,
            List<String> stop,
            boolean chances,
            String continuation,
            String tools)
            implements JournalFrame {
        public JournalBegun {
            requireText("id", id, MAX_TEXT_BYTES);
            requireText("form", form, MAX_TEXT_BYTES);
            requireText("continuation", continuation, MAX_TEXT_BYTES);
            requireText("tools", tools, Sampling.MAX_GRAMMAR_BYTES);
            requireText("user", user, MAX_TEXT_BYTES);
            requireRange("prompt tokens", prompt.size(), 1, GenerationFrame.Generate.MAX_PROMPT_BYTES);
            requireRange("max tokens", maxTokens, 1, GenerationFrame.Generate.MAX_TOKENS);
            requireRange("stop texts", stop.size(), 0, GenerationFrame.Generate.MAX_STOPS);
            prompt = List.copyOf(prompt);
            stop = List.copyOf(stop);
        }
    }

    /** The answer's next token. @param state with which the one behind it is chosen */
    record JournalToken(String id, int token, float logProbability, List<TokenLogprob> top, SamplingState state)
            implements JournalFrame {
        public JournalToken {
            requireText("id", id, MAX_TEXT_BYTES);
            requireRange("token", token, 0, Integer.MAX_VALUE);
            requireRange("top log probabilities", top.size(), 0, Sampling.MAX_LOGPROBS);
            top = List.copyOf(top);
        }
    }

    /** The answer is whole, or no client wants it any more. @param whole whether it is to be told once more if asked for */
    record JournalEnded(String id, boolean whole, StopReason reason) implements JournalFrame {
        public JournalEnded {
            requireText("id", id, MAX_TEXT_BYTES);
        }
    }

    /** So many frames behind {@link JournalOpened} have come; what a client is told waits for this. */
    record JournalHeard(long frames) implements JournalFrame {
        public JournalHeard {
            requireRange("frames", frames, 0, Varint.MAX);
        }
    }
}
