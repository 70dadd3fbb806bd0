package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.codec.wire.StopReason;

/** Applies what the stages return of a micro-batch to its sequences: tokens, accepted drafts, replayed positions or a failure. */
final class BatchResults {
    private final AdmittedSequences admitted;
    private final Generations generations;
    private final SpeculativeDecoding speculation;
    private int contextLength;

    long replayed;
    long takenUp;
    long drafted;
    long accepted;

    BatchResults(AdmittedSequences admitted, Generations generations, SpeculativeDecoding speculation) {
        this.admitted = admitted;
        this.generations = generations;
        this.speculation = speculation;
    }

    void setContextLength(int positions) {
        contextLength = positions;
    }

    void succeeded(MicroBatch batch, BatchFrame.TokensSampled result) {
        Map<Long, List<SessionToken>> sampled = new HashMap<>();
        for (SessionToken token : result.tokens()) {
            sampled.computeIfAbsent(token.session(), _ -> new ArrayList<>()).add(token);
        }
        for (int i = 0; i < batch.slices.size(); i++) {
            Sequence sequence = batch.sequences.get(i);
            Slice slice = batch.slices.get(i);
            sequence.inFlight--;
            if (batch.refill != null) {
                refilled(sequence, slice);
            } else if (batch.runsAhead()) {
                ranAhead(batch, result.tokens());
            } else {
                List<SessionToken> tokens = sampled.getOrDefault(slice.session(), List.of());

                computed(sequence, slice, tokens);
                speculation.guessedByBlock(sequence, result.guesses());
            }
            isBack(sequence);
        }
    }

    /** @param asideUntilNanos how long a sequence may wait for its experts */
    void failed(MicroBatch batch, BatchFrame.StageFailed failure, long asideUntilNanos) {
        Set<Long> named = Set.copyOf(failure.sessions());
        boolean setsBack =
                failure.code() == ErrorCode.WAITING || batch.sequences.stream().anyMatch(sequence -> sequence.setBack);
        for (int i = 0; i < batch.slices.size(); i++) {
            Sequence sequence = batch.sequences.get(i);
            Slice slice = batch.slices.get(i);
            sequence.inFlight--;
            if (!batch.runsAhead() || sequence.ahead.isBack(batch.line)) {
                sequence.ahead.drop();
            }
            // A draft token may fail for a reason that the real token will not have.
            boolean followsSetback = sequence.setBack && failure.code() == ErrorCode.NOT_FOUND;
            sequence.setBack = setsBack;
            if (!sequence.over && !batch.runsAhead() && named.contains(slice.session()) && !followsSetback) {
                switch (failure.code()) {
                    case WAITING -> sequence.asideUntilNanos = asideUntilNanos;
                    case NOT_FOUND, BUSY -> {
                        if (slice.copied()) {
                            sequence.withoutCopies(); // The whole log is replayed instead.
                        } else if (batch.refill != null) {
                            admitted.recompute(sequence); // The log is gone, so the token ids are sent again.
                        } else {
                            generations.retry(sequence, failure.code(), failure.message());
                        }
                    }
                    default -> generations.fail(sequence, failure.code(), failure.message());
                }
            }
            isBack(sequence);
        }
    }

    /** Takes a speculative slice's result, which counts only if all earlier drafts have returned and were accepted. */
    private void ranAhead(MicroBatch batch, List<SessionToken> tokens) {
        Sequence sequence = batch.sequences.getFirst();
        Slice slice = batch.slices.getFirst();
        if (!sequence.ahead.isBack(batch.line) || sequence.over) {
            drafted += slice.tokenCount();
        } else if (slice.firstPosition() != sequence.computed) {
            sequence.ahead.drop();
        } else {
            drafted++;
            accepted++;
            computed(sequence, slice, tokens);
        }
    }

    /**
     * Notes that one of the sequence's micro-batches has returned. Whatever was sent after a failed chunk is sent
     * again.
     */
    private void isBack(Sequence sequence) {
        if (sequence.inFlight == 0) {
            if (sequence.states > 0
                    && sequence.dispatched != sequence.computed
                    && !sequence.snapshots.has(sequence.computed)) {
                sequence.rewind();
            }
            sequence.dispatched = sequence.computed;
            sequence.refillDispatched = sequence.refilled;
            sequence.setBack = false;
        }
        admitted.settle(sequence);
    }

    private void refilled(Sequence sequence, Slice slice) {
        if (sequence.isRefilled() || slice.firstPosition() != sequence.refilled) {
            return;
        }
        replayed += slice.tokenCount();
        takenUp += slice.copied() ? slice.firstPosition() : 0;
        sequence.refilled = slice.end();
        if (sequence.refilled >= sequence.computed) {
            sequence.refill(sequence.refill.subList(1, sequence.refill.size()));
        }
    }

    private void computed(Sequence sequence, Slice slice, List<SessionToken> tokens) {
        if (slice.firstPosition() != sequence.computed) {
            return; // An earlier chunk has failed.
        }
        if (slice.parent() != 0) {
            admitted.detach(sequence);
        }
        boolean scores = slice.scores(sequence.request.promptSize());
        if (scores && !sequence.over) {
            scored(sequence, slice, tokens);
        }
        if (sequence.over || !slice.sample() || scores) {
            sequence.computed = slice.end() - slice.drafted().size();
            admitted.computed(sequence);
            return;
        }
        int right = rightlyDrafted(sequence, slice, tokens);
        if (right < 0) {
            generations.retry(sequence, ErrorCode.INTERNAL, "the last stage left out a token");
            return;
        }
        if (!slice.drafted().isEmpty()) {

            drafted += slice.drafted().size();
            accepted += right;
        }
        for (int i = 0; i <= right && !sequence.over; i++) {
            sequence.computed = slice.end() - slice.drafted().size() + i;
            admitted.computed(sequence);
            take(sequence, tokens.get(i));
        }
    }

    private void scored(Sequence sequence, Slice slice, List<SessionToken> scores) {
        boolean fit = scores.size() == slice.tokenCount();
        for (int i = 0; fit && i < scores.size(); i++) {
            int position = slice.firstPosition() + 1 + i;
            fit = scores.get(i).position() == position && scores.get(i).token() == sequence.token(position);
        }
        if (fit) {
            scores.forEach(sequence.scores::add);
        } else {
            generations.fail(
                    sequence,
                    ErrorCode.MALFORMED,
                    "the node with the last layers has scored other tokens than the prompt's");
        }
    }

    /** Returns how many draft tokens the last stage confirmed, or -1 if the token after them is missing. */
    private static int rightlyDrafted(Sequence sequence, Slice slice, List<SessionToken> tokens) {
        for (int i = 0; i < tokens.size(); i++) {
            if (tokens.get(i).position() != sequence.size() + i) {
                return -1;
            }
            if (i == slice.drafted().size()
                    || tokens.get(i).token() != slice.drafted().get(i)) {
                return i;
            }
        }
        return -1;
    }

    private void take(Sequence sequence, SessionToken sampled) {
        if (sequence.generated() == 0 && (sequence.cached > 0 || sequence.request.scorePrompt())) {
            generations.news.add(
                    new SchedulerEffect.PromptPrefilled(sequence.id(), sequence.cached, sequence.scores.all()));
        }
        if (sequence.request.endTokens().contains(sampled.token())) {
            generations.finish(sequence, StopReason.EOS);
            return;
        }
        sequence.add(sampled.token());
        sequence.samplingState = sampled.state();
        generations.news.add(new SchedulerEffect.Emit(
                sequence.id(), sampled.token(), sampled.logProbability(), sampled.top(), sampled.state()));
        // A context that memory limits can grow again with other stages. One that is shorter than the pages cannot.
        boolean isAtEnd =
                sequence.size() >= contextLength && contextLength <= generations.room() - KvPagePool.PAGE_POSITIONS;
        if (sequence.generated() == sequence.request.maxTokens() || isAtEnd) {
            generations.finish(sequence, StopReason.LENGTH);
        }
    }
}
