package shoal.core.audit;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.StopReason;

/**
 * Leads one answer through its checkpoints: when the stages must sign, which tokens the client may have, and where the answer is redone
 * from. A token that the client has is never taken back or changed; if redoing gives another one, the answer fails. Counts and indices
 * are of generated tokens.
 */
public final class Checkpoints implements StateMachine<Checkpoints.Input, Checkpoints.Effect> {
    /** An answer fails when it was redone this often without progress. */
    public static final int MAX_REDOS = 5;

    /**
     * @param interval tokens from one checkpoint to the next
     * @param ahead how many tokens the client may have beyond the last checkpoint that passed
     */
    public record Settings(int interval, int ahead, int maxTokens) {}

    public sealed interface Input {
        record Token(int token) implements Input {}

        /** The generation is over. */
        record Ended(StopReason reason) implements Input {}

        /** The client wants no more than these tokens: a stop string appeared. */
        record Enough(int count) implements Input {}

        /** @param good how many tokens audits have confirmed in all stages */
        record Passed(int ticket, int good) implements Input {}

        /** A check came to no result, as when a stage is lost. */
        record Unclear(int ticket, String why) implements Input {}

        /** What the stages hold of this answer may be wrong. */
        record Spoiled(String why) implements Input {}

        /** Stages took over that compute other bits, so redoing could not repeat what the client has. */
        record OtherBits() implements Input {}

        record Tick() implements Input {}
    }

    public sealed interface Effect {
        /** Must be answered by {@link Input.Passed}, {@link Input.Unclear} or {@link Input.Spoiled}. @param endToken whether one follows */
        record Check(int ticket, int count, boolean endToken) implements Effect {}

        record Deliver(int index) implements Effect {}

        /** End the generation, drop what the stages hold of it, and begin a new one after so many tokens. */
        record Redo(int count) implements Effect {}

        /** End the generation; its last check is still to come. */
        record Stop() implements Effect {}

        record Finish(StopReason reason, int count) implements Effect {}

        record Fail(String message) implements Effect {}
    }

    private final Settings settings;
    private final List<Effect> effects = new ArrayList<>();

    /** The generated tokens, followed by any that the client got before the last redo. */
    private final List<Integer> tokens = new ArrayList<>();

    private int made;
    private int delivered;
    private int passed;
    private int furthest;
    private int good;
    private int wanted = Integer.MAX_VALUE;
    private @Nullable StopReason ended;
    private Effect.@Nullable Check checking;
    private boolean isLastCheck;
    private int tickets;
    private boolean wasUnclear;
    private boolean awaitsToken;
    private int redos;
    private String redoneFor = "";
    private boolean over;

    /** Whether the client's tokens have passed another coordinator's audit. If one comes out differently, a stage may be lying now. */
    private boolean wereChecked;

    /** The first of those that has come out differently, until a check says who is right; else -1. */
    private int disputed = -1;

    /** The last tokens were just delivered, and the client may still say that a stop string appeared among them. */
    private boolean finishes;

    public Checkpoints(Settings settings) {
        this.settings = settings;
    }

    /** The client has these tokens from another coordinator. They are generated again and compared. Call it before the first input. */
    public void resume(List<Integer> sent) {
        tokens.addAll(sent);
        delivered = sent.size();
        redoneFor = "another coordinator has checked it";
        wereChecked = !sent.isEmpty() && settings.ahead() == 0;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        if (over) {
            return effects;
        }
        switch (input) {
            case Input.Token(int token) -> token(token);
            case Input.Ended(StopReason reason) -> ended(reason);
            case Input.Enough(int count) -> enough(count);
            case Input.Passed result -> passed(result);
            case Input.Unclear(int ticket, String why) -> unclear(ticket, why);
            case Input.Spoiled(String why) -> redo(why);
            case Input.OtherBits() -> {
                good = made < delivered ? good : Math.max(good, delivered);
                redo("machines took over that compute other bits");
            }
            case Input.Tick() -> {}
        }
        if (!over) {
            advance();
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return finishes && !over ? 0 : Long.MAX_VALUE;
    }

    private void token(int token) {
        if (ended != null) {
            return;
        }
        if (made < delivered && tokens.get(made) != token && !dispute()) {
            return;
        }
        if (made == tokens.size()) {
            tokens.add(token);
        }
        made++;
        awaitsToken = false;
        if (made == wanted) {
            enough(wanted);
        }
    }

    private void ended(StopReason reason) {
        if (ended == null && (made >= delivered || dispute())) {
            ended = reason;
            awaitsToken = false;
        }
    }

    private void enough(int count) {
        wanted = count;
        made = count;
        delivered = count;
        passed = Math.min(passed, count);
        good = Math.min(good, count);
        ended = StopReason.STOP;
        checking = null;
        isLastCheck = false;
        awaitsToken = false;
        effects.add(new Effect.Stop());
    }

    /** Returns whether the answer goes on until its next check. */
    private boolean dispute() {
        disputed = disputed < 0 ? made : disputed;
        if (!wereChecked) {
            differs();
        }
        return wereChecked;
    }

    private void differs() {
        fail("the answer is wrong from its token " + (disputed + 1) + " on, which was sent already: " + redoneFor
                + ". Ask again; with audit.hold, tokens are sent only once they are audited");
    }

    private void passed(Input.Passed result) {
        if (checking == null || checking.ticket() != result.ticket()) {
            return;
        }
        if (disputed >= 0 && (checking.count() > disputed || isLastCheck)) {
            differs();
            return;
        }
        passed = checking.count();
        good = Math.clamp(result.good(), good, Math.max(good, passed));
        checking = null;
        wasUnclear = false;
        if (passed > furthest) {
            furthest = passed;
            redos = 0;
        }
    }

    /** After a failover the next token shows that the stages have the sequence again, so one more try is made then. */
    private void unclear(int ticket, String why) {
        if (checking == null || checking.ticket() != ticket) {
            return;
        }
        if (wasUnclear) {
            redo(why);
        } else {
            checking = null;
            isLastCheck = false;
            wasUnclear = true;
            awaitsToken = ended == null;
        }
    }

    private void redo(String why) {
        if (++redos > MAX_REDOS) {
            fail("the answer could not be checked: " + why);
            return;
        }
        redoneFor = why;
        disputed = -1;
        good = Math.min(good, Math.min(wanted, settings.maxTokens()) - 1);
        made = good;
        passed = good;
        tokens.subList(Math.max(made, delivered), tokens.size()).clear();
        ended = null;
        checking = null;
        isLastCheck = false;
        wasUnclear = false;
        awaitsToken = false;
        effects.add(new Effect.Redo(made));
    }

    private void fail(String message) {
        over = true;
        effects.add(new Effect.Fail(message));
    }

    private void advance() {
        boolean delivers = delivered < Math.min(made, passed + settings.ahead());
        while (delivered < Math.min(made, passed + settings.ahead())) {
            effects.add(new Effect.Deliver(delivered++));
        }
        finishes = checking == null && ended != null && isLastCheck && passed == made;
        if (checking != null || awaitsToken || finishes && delivers) {
            return;
        }
        if (ended != null && finishes) {
            over = true;
            effects.add(new Effect.Finish(ended, made));
        } else if (ended != null || made - passed >= settings.interval()) {
            int count = Math.min(made, passed + settings.interval());
            isLastCheck = ended != null && count == made;
            checking = new Effect.Check(++tickets, count, isLastCheck && ended == StopReason.EOS);
            effects.add(checking);
        }
    }
}
