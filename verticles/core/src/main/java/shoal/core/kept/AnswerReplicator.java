package shoal.core.kept;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * Sends one transcript to the first standbys, with one message under way to each. No message has a deadline, since a question may have
 * 32 MiB: it lasts as long as its connection, which ends when packets stop arriving.
 */
final class AnswerReplicator {
    static final long BEAT_NANOS = Duration.ofSeconds(1).toNanos();

    /** After so many messages in a row that a standby has not taken, an answer's end is offered to it no longer. */
    private static final int MOST_MISSES = 30;

    private static final long NO_CALL = 0;

    private static final class Follower {
        AnswerTranscript.@Nullable Mark had;
        AnswerTranscript.Mark sent = AnswerTranscript.Mark.START;
        long call = NO_CALL;
        long beatNanos = Long.MIN_VALUE;
        int misses;
        boolean sentEnd;
        boolean isDone;
    }

    private final AnswerTranscript transcript;
    private final AnswerEffectBuffer out;
    private final Map<NodeId, Follower> followers = new TreeMap<>();

    AnswerReplicator(AnswerTranscript transcript, AnswerEffectBuffer out) {
        this.transcript = transcript;
        this.out = out;
    }

    /**
     * Sends what is due, and returns whether nothing will be due any more.
     *
     * @param message makes a push of a rank and a delta
     */
    boolean push(
            List<NodeId> standbys,
            BiFunction<Integer, AnswerTranscript.Delta, AnswerReplicationRequest> message,
            long now) {
        boolean isDone = transcript.isOver();
        for (int i = 0; i < Math.min(AnswerReplicationRequest.COPIES, standbys.size()); i++) {
            Follower follower = followers.computeIfAbsent(standbys.get(i), _ -> new Follower());
            if (transcript.isOver() && follower.had == null && !follower.sentEnd) {
                abandon(follower); // An answer that has ended travels without its question.
                follower.beatNanos = now;
            }
            boolean hasNews = follower.had != null
                    && (transcript.isOver() || !transcript.mark().equals(follower.had));
            if (follower.call == NO_CALL && !follower.isDone && (hasNews || now >= follower.beatNanos)) {
                follower.call = out.send(standbys.get(i), message.apply(i + 1, transcript.since(follower.had)));
                follower.sent = transcript.mark();
                follower.sentEnd = transcript.isOver();
                follower.beatNanos = now + BEAT_NANOS;
            }
            isDone &= follower.isDone;
        }
        return isDone;
    }

    /** Returns who has replied, or null if the call is not under way. */
    @Nullable NodeId replied(long call, @Nullable AnswerReplicationReply reply) {
        for (Map.Entry<NodeId, Follower> each : followers.entrySet()) {
            Follower follower = each.getValue();
            if (follower.call == call) {
                boolean isMiss = reply == null || reply instanceof AnswerReplicationReply.Unknown;
                follower.call = NO_CALL;
                follower.had = reply instanceof AnswerReplicationReply.Taken ? follower.sent : null;
                follower.isDone = follower.sentEnd && (!isMiss || ++follower.misses >= MOST_MISSES);
                return each.getKey();
            }
        }
        return null;
    }

    void abandon() {
        followers.values().forEach(this::abandon);
    }

    private void abandon(Follower follower) {
        if (follower.call != NO_CALL) {
            out.add(new AnswerCopyEffect.Abandon(follower.call));
            follower.call = NO_CALL;
        }
    }
}
