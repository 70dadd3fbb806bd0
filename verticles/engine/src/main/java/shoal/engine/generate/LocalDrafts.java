package shoal.engine.generate;

import java.util.Arrays;
import java.util.List;
import java.util.function.IntFunction;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.Sampling;
import shoal.core.draft.Draft;
import shoal.core.draft.DraftPolicy;
import shoal.core.draft.LongestMatch;
import shoal.core.draft.Proposal;
import shoal.core.draft.Proposer;
import shoal.core.scheduling.SnapshotPlan;
import shoal.engine.sampling.TokenHistory;

/** Applies a {@link DraftPolicy} to one generation in this process. */
final class LocalDrafts {
    private static final int FIRST_REACH = 4;

    private final DraftPolicy policy;
    private final LongSupplier clock;
    private final GenerationRequest request;
    private final TokenHistory history;
    private final Draft draft;
    private final DraftAnswers answers;
    private final Proposer lookup;
    /** A program's own drafter, which is then the only source. */
    private final @Nullable Drafter foreign;

    private @Nullable ModelDrafter model;
    private int length;
    private int blockDepth;
    private long begunNanos;

    /** @param history the generation's own, which is left as it was */
    LocalDrafts(
            DraftPolicy policy,
            LongSupplier clock,
            GenerationRequest request,
            Tokenizer tokenizer,
            TokenHistory history) {
        this.policy = policy;
        this.clock = clock;
        this.request = request;
        this.history = history;
        Drafter drafter = request.drafter();
        boolean isOurs =
                drafter instanceof PromptLookup || drafter instanceof ModelDrafter || drafter instanceof SiblingDrafter;
        foreign = isOurs ? null : drafter;
        lookup = isOurs ? LongestMatch::propose : Proposer.NONE;
        draft = new Draft(request.prompt(), tokenizer.endOfGeneration(), request.sampling());
        answers = new DraftAnswers(isOurs ? request.sampling() : Sampling.GREEDY, tokenizer);
        policy.costs().expectJump();
    }

    boolean usesBlock() {
        return foreign == null;
    }

    /** Returns the tokens to verify next. @param block drafts so many tokens; null without a draft block */
    int[] next(int most, @Nullable IntFunction<int[]> block) {
        var step = DraftPolicy.Step.alone(most);
        draft.reconsider(0);
        long before = clock.getAsLong();
        blockDepth = block == null
                ? 0
                : policy.blockDepth(draft, DraftPolicy.Step.alone(Math.min(most, SnapshotPlan.MOST_DRAFTED)));
        if (block != null && blockDepth > 0) {
            int[] tokens = block.apply(blockDepth);
            replace(IntStream.range(0, tokens.length).mapToObj(depth -> Proposal.ofBlock(tokens[depth], depth)));
        }
        long blockNanos = clock.getAsLong() - before;
        if (foreign == null) {
            extend(step);
        } else {
            replace(Arrays.stream(foreign.draft(history, Math.min(most, FIRST_REACH + length)))
                    .mapToObj(token -> new Proposal(token, Proposal.Source.OTHER)));
        }
        length = policy.length(draft, step);
        begunNanos = clock.getAsLong() - blockNanos;
        return IntStream.range(0, length).map(draft::token).toArray();
    }

    /** The step with those tokens has been computed. */
    void computed() {
        policy.learn(1 + length, length > 0, blockDepth, (clock.getAsLong() - begunNanos) / 1e3);
    }

    void chosen(int token) {
        draft.isRejectedBy(token);
    }

    private void replace(Stream<Proposal> run) {
        draft.clear();
        policy.offer(draft, run.toList(), lookup);
    }

    private void extend(DraftPolicy.Step step) {
        Drafter given = request.drafter() instanceof SiblingDrafter late ? late.model() : request.drafter();
        if (model == null && given instanceof ModelDrafter found) {
            found.sampleLike(request.sampling());
            model = found;
        }
        var sources =
                new DraftPolicy.Sources(lookup, !request.sampling().grammar().isEmpty(), model != null);
        int sure = history.size();
        while (policy.extend(draft, step, sources) instanceof DraftPolicy.Question question) {
            long asked = clock.getAsLong();
            IntStream.range(0, draft.size()).map(draft::token).forEach(history::add);
            List<Proposal> answer = answers.after(history, sure, question.asksModel() ? model : null);
            history.truncate(sure);
            policy.answered(draft, question, answer, (clock.getAsLong() - asked) / 1e3, lookup);
        }
    }
}
