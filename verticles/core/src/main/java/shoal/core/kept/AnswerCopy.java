package shoal.core.kept;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;

/**
 * One kept answer at one machine, which writes it or holds a copy. When the writer falls silent, a copy goes on from the tokens under a
 * higher term. No majority is needed, so a partition may have two writers until they meet. The loser keeps its transcript until the
 * winner's has arrived, since the winner may die first.
 */
public final class AnswerCopy implements StateMachine<AnswerCopyInput, AnswerCopyEffect> {
    /** How long a machine is given to say what it has. */
    public static final Duration PROBE = Duration.ofSeconds(2);

    private static final long PUSH_NANOS = Duration.ofMillis(100).toNanos();

    /** A copy waits so long times its rank, so that only one takes over. */
    private static final long SILENCE_NANOS = Duration.ofSeconds(3).toNanos();

    /** A copy that has heard its writer so recently vouches for it to machines that cannot. */
    private static final long FRESH_NANOS = AnswerReplicator.BEAT_NANOS * 3 / 2;

    /**
     * A machine that may not have the answer gets it in no reply. After so many replies without it, none is expected.
     */
    private static final int MOST_BARE_WHOLES = 5;

    private static final int LEAD_STEP = 16;
    private static final long NEVER = Long.MAX_VALUE;

    private final NodeId self;
    private final AnswerRequestContext origin;
    private final AnswerEffectBuffer out = new AnswerEffectBuffer();
    private AnswerTranscript transcript;
    private int term;
    private boolean writes;
    private boolean isStopped;
    private boolean isDropped;

    /** When the answer last grew, or its writer last spoke. */
    private long newsNanos;

    private long deadlineNanos = NEVER;
    private boolean seeksStandbys;

    /** Null unless this machine sends the transcript. */
    private @Nullable AnswerReplicator replicator;

    /** A standby has connected while the end was being sent. It may have restarted since its reply. */
    private boolean sendsAgain;

    /** In characters. Two equal writers each see the other late, and would outbid each other for ever if the needed lead did not grow. */
    private long leadToOutbid;

    /** The writer whose deltas continue this copy. */
    private @Nullable NodeId source;

    private int rank = AnswerReplicationRequest.COPIES;
    private boolean isStale;
    private int bareWholes;

    /** Whether this copy will take over unless a reply to one of its probes speaks against that. */
    private boolean isProbing;

    private final Set<Long> probes = new TreeSet<>();

    /** @param question is {@link AnswerTranscript.Question#NONE} for a replica that begins with a snapshot or a stop */
    public AnswerCopy(NodeId self, AnswerTranscript.Question question, AnswerRequestContext origin) {
        this.self = self;
        this.origin = origin;
        transcript = new AnswerTranscript(question);
    }

    /** A snapshot or a stop replaces it. */
    public AnswerTranscript transcript() {
        return transcript;
    }

    public AnswerRequestContext origin() {
        return origin;
    }

    public boolean isStopped() {
        return isStopped;
    }

    /** Whether another machine goes on with the answer, and sends this one no news. */
    public boolean isStale() {
        return isStale && !transcript.isOver();
    }

    public long newsNanos() {
        return newsNanos;
    }

    public long sizeBytes() {
        return transcript.sizeBytes() + origin.sizeBytes();
    }

    @Override
    public long deadlineNanos() {
        return deadlineNanos;
    }

    @Override
    public List<AnswerCopyEffect> handle(AnswerCopyInput input, long now) {
        if (isDropped) {
            return List.of();
        }
        switch (input) {
            case AnswerCopyInput.Begin() -> write(false, now);
            case AnswerCopyInput.Wrote _, AnswerCopyInput.Ended _ when !writes -> {}
            case AnswerCopyInput.Wrote(AnswerTranscript.Growth growth) -> {
                transcript.append(growth);
                changed(now);
            }
            case AnswerCopyInput.Ended(AnswerTranscript.End end) -> {
                stopWriting();
                transcript.finish(end);
                changed(now);
            }
            case AnswerCopyInput.Stop() -> stop(now);
            case AnswerCopyInput.Dropped() -> {
                rest();
                isDropped = true;
                out.add(new AnswerCopyEffect.HangUp());
            }
            case AnswerCopyInput.Resend() -> resend();
            case AnswerCopyInput.Standbys(List<NodeId> connected) -> found(connected, now);
            case AnswerCopyInput.Received(NodeId from, AnswerReplicationRequest.Probe probe) ->
                out.add(new AnswerCopyEffect.Respond(standing(from, probe.wantsCopy(), now)));
            case AnswerCopyInput.Received(NodeId from, AnswerReplicationRequest.Push push) ->
                out.add(new AnswerCopyEffect.Respond(receive(from, push, now)));
            case AnswerCopyInput.Replied replied -> replied(replied.call(), replied.reply(), now);
            case AnswerCopyInput.Tick() when now < deadlineNanos -> {}
            case AnswerCopyInput.Tick() when !isProbing -> findStandbys();
            case AnswerCopyInput.Tick() -> takeOver(now);
        }
        return out.drain();
    }

    private void write(boolean isTakeover, long now) {
        rest();
        writes = true;
        isStale = false;
        source = null;
        newsNanos = now;
        replicator = new AnswerReplicator(transcript, out);
        out.add(new AnswerCopyEffect.StartWriting(isTakeover));
        findStandbys();
    }

    private void takeOver(long now) {
        term = Math.min(term + rank, AnswerReplicationRequest.MAX_TERM);
        write(true, now);
    }

    private void stop(long now) {
        rest();
        isStopped = true;
        transcript = new AnswerTranscript(AnswerTranscript.Question.NONE);
        transcript.finish(new AnswerTranscript.End("", false));
        changed(now);
    }

    private void resend() {
        if (replicator != null) {
            sendsAgain = true;
        } else if (transcript.isWhole()) {
            replicator = new AnswerReplicator(transcript, out);
            findStandbys();
        } else {
            out.add(new AnswerCopyEffect.Copied());
        }
    }

    private void findStandbys() {
        deadlineNanos = NEVER;
        seeksStandbys = true;
        out.add(new AnswerCopyEffect.FindStandbys());
    }

    private void found(List<NodeId> connected, long now) {
        if (!seeksStandbys) {
            return;
        }
        seeksStandbys = false;
        List<NodeId> standbys = connected.stream()
                .filter(each -> !each.equals(self) && origin.admits(each))
                .distinct()
                .toList();
        if (replicator != null) {
            deadlineNanos = now + PUSH_NANOS;
            if (replicator.push(standbys, (place, delta) -> push(place, delta, now), now)) {
                if (sendsAgain) {
                    sendsAgain = false;
                    replicator = new AnswerReplicator(transcript, out);
                } else {
                    rest();
                }
            }
        } else if (standbys.isEmpty()) {
            takeOver(now);
        } else {
            // The silence may be this machine's own, as after its sleep, so the others are asked first.
            standbys.forEach(each -> probes.add(out.send(each, new AnswerReplicationRequest.Probe(true))));
            isProbing = true;
            deadlineNanos = now + PROBE.toNanos();
        }
    }

    private AnswerReplicationRequest.Push push(int place, AnswerTranscript.Delta delta, long now) {
        int age = Math.clamp(Duration.ofNanos(now - newsNanos).toSeconds(), 0, Integer.MAX_VALUE);
        return new AnswerReplicationRequest.Push(place, term, age, delta, delta.isSnapshot() ? origin : null);
    }

    private AnswerReplicationReply standing(NodeId asker, boolean wantsCopy, long now) {
        if (isStopped) {
            return new AnswerReplicationReply.Stopped();
        }
        if (transcript.isWhole()) {
            return new AnswerReplicationReply.Whole(
                    wantsCopy && origin.admits(asker) ? push(rank, transcript.since(null), now) : null);
        }
        boolean follows = source != null && !transcript.isOver() && now - newsNanos < FRESH_NANOS;
        return new AnswerReplicationReply.Unfinished(term, transcript.reach(), writes, follows);
    }

    private AnswerReplicationReply receive(NodeId from, AnswerReplicationRequest.Push push, long now) {
        AnswerTranscript.Delta delta = push.delta();
        boolean isWhole = delta.end() instanceof AnswerTranscript.End end && end.isWhole();
        if (isStopped || transcript.isWhole()) {
            return standing(from, !isWhole, now);
        }
        if (!isWhole) {
            if (writes) {
                meetRival(push.term(), delta.reach(), self.compareTo(from) < 0, now);
            }
            if (writes || !accepts(from, push)) {
                return standing(from, false, now);
            }
        }
        boolean continues =
                from.equals(source) && !transcript.isOver() && delta.from().equals(transcript.mark());
        if (!continues && !delta.isSnapshot()) {
            return new AnswerReplicationReply.Unknown();
        }
        source = from;
        take(push, !continues, now);
        return new AnswerReplicationReply.Taken();
    }

    /** A copy follows the writer with the highest term, and then the lowest id. Only that writer's failure ends it, since a rival may have failed for being cut off. */
    private boolean accepts(NodeId from, AnswerReplicationRequest.Push push) {
        if (from.equals(source)) {
            // A writer's failure may overtake its abandoned question, which must not begin the answer again.
            return transcript.isOver() ? push.term() > term : push.term() >= term;
        }
        if (transcript.isOver() || transcript.question().path().isEmpty()) {
            return true;
        }
        return push.delta().end() == null
                && (push.term() > term || push.term() == term && (source == null || from.compareTo(source) < 0));
    }

    private void take(AnswerReplicationRequest.Push push, boolean replaces, long now) {
        rest();
        if (replaces) {
            transcript = new AnswerTranscript(push.delta().question());
            out.add(new AnswerCopyEffect.HangUp());
        }
        transcript.append(push.delta().growth());
        term = push.term();
        rank = push.rank();
        isStale = false;
        if (push.delta().end() instanceof AnswerTranscript.End end) {
            transcript.finish(end);
            changed(now - Duration.ofSeconds(push.ageSeconds()).toNanos());
        } else {
            changed(now);
            deadlineNanos = now + rank * SILENCE_NANOS;
        }
    }

    private void replied(long call, @Nullable AnswerReplicationReply reply, long now) {
        boolean wasProbe = probes.remove(call);
        NodeId follower = replicator == null ? null : replicator.replied(call, reply);
        if (!wasProbe && follower == null) {
            return;
        }
        switch (reply) {
            case null -> {}
            case AnswerReplicationReply.Taken _,
                    AnswerReplicationReply.Unknown _,
                    AnswerReplicationReply.Withheld _ -> {}
            case AnswerReplicationReply.Stopped() -> stop(now);
            case AnswerReplicationReply.Whole _, AnswerReplicationReply.Unfinished _ when transcript.isWhole() -> {}
            case AnswerReplicationReply.Whole whole -> overtaken(whole.copy(), now);
            case AnswerReplicationReply.Unfinished other -> {
                if (follower != null) {
                    refusedBy(follower, other, now);
                } else if (other.writes() || other.follows() || isStale && other.reach() > transcript.reach()) {
                    standBack(now);
                }
            }
        }
        if (isProbing && probes.isEmpty()) {
            takeOver(now);
        }
    }

    private void overtaken(AnswerReplicationRequest.@Nullable Push copy, long now) {
        if (copy != null && copy.delta().isSnapshot()) {
            take(copy, true, now);
        } else if (transcript.isOver() || ++bareWholes > MOST_BARE_WHOLES) {
            drop();
        } else {
            standBack(now);
        }
    }

    private void refusedBy(NodeId follower, AnswerReplicationReply.Unfinished other, long now) {
        if (writes) {
            meetRival(
                    other.term(), other.reach(), other.writes() ? self.compareTo(follower) < 0 : !other.follows(), now);
        } else if (other.reach() >= 0) {
            drop();
        }
    }

    /** A copy that was only cut off has taken over too. So a higher term does not end a writer that has come further. */
    private void meetRival(int otherTerm, int otherReach, boolean winsTie, long now) {
        if (otherTerm < term) {
            return;
        }
        if (otherReach < 0 || transcript.reach() - otherReach > leadToOutbid || otherTerm == term && winsTie) {
            term = Math.min(otherTerm + 1, AnswerReplicationRequest.MAX_TERM);
            leadToOutbid = Math.min(2 * leadToOutbid + LEAD_STEP, Integer.MAX_VALUE);
        } else {
            term = otherTerm;
            standBack(now);
        }
    }

    /** Leaves the answer to another machine, and looks later whether that still lives. */
    private void standBack(long now) {
        // A second silence shows that the writer's news were not just late.
        if (writes || isStale) {
            out.add(new AnswerCopyEffect.HangUp());
        }
        rest();
        isStale = true;
        deadlineNanos = now + rank * SILENCE_NANOS;
    }

    private void drop() {
        rest();
        out.add(new AnswerCopyEffect.Drop());
    }

    /** Ends all that this replica does or waits for. */
    private void rest() {
        stopWriting();
        if (replicator != null) {
            replicator.abandon();
            replicator = null;
            out.add(new AnswerCopyEffect.Copied());
        }
        probes.forEach(call -> out.add(new AnswerCopyEffect.Abandon(call)));
        probes.clear();
        isProbing = false;
        seeksStandbys = false;
        deadlineNanos = NEVER;
    }

    private void stopWriting() {
        if (writes) {
            writes = false;
            out.add(new AnswerCopyEffect.StopWriting());
        }
    }

    private void changed(long atNanos) {
        newsNanos = atNanos;
        out.add(new AnswerCopyEffect.Changed());
    }
}
