package shoal.verticles.api.kept;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.verticles.api.http.Replies;
import shoal.verticles.client.CoordinatorPages;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.Peers;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Copies an answer, while it is written, to machines that may coordinate, and so may see its text anyway. When its writer falls silent,
 * one of them goes on from the tokens. docs/internals/PROTOCOL.md has the messages.
 */
final class AnswerCopies {
    private static final int COPIES = 2;
    private static final long PUSH_MILLIS = 100;
    private static final long BEAT_NANOS = Duration.ofSeconds(1).toNanos();

    /** The second copy waits twice as long, so that only one takes over. */
    private static final long SILENCE_MILLIS = 3000;

    private static final Duration REPLY = Duration.ofSeconds(2);

    /** So long after an answer's end, holders are still tried. Before it no message has a deadline, since a question may have 32 MiB. */
    private static final long LINGER_NANOS = Duration.ofSeconds(30).toNanos();

    /** So many finished answers go to a returning holder at a time. A day's would take all streams of its connection. */
    private static final int RESENT_AT_ONCE = 32;

    /** What another machine has of an answer. */
    record Standing(NodeId machine, JsonNode json) {
        boolean is(String flag) {
            return json.path(flag).asBoolean(false);
        }
    }

    private final Peers peers;
    private final String cluster;
    private final AnswerShelf shelf;
    private final Consumer<KeptAnswer> takeOver;
    private final SequencedSet<KeptAnswer> toResend = new LinkedHashSet<>();
    private int resending;

    AnswerCopies(Peers peers, String cluster, AnswerShelf shelf, Consumer<KeptAnswer> takeOver) {
        this.peers = peers;
        this.cluster = cluster;
        this.shelf = shelf;
        this.takeOver = takeOver;
    }

    /** A holder that returns may have started anew, and machines are upgraded one after the other. */
    void followHolders() {
        peers.onPeer(peer -> {
            if (isHolder(peer)) {
                shelf.all().stream().filter(each -> each.transcript().isWhole()).forEach(toResend::add);
                resend();
            }
        });
    }

    private void resend() {
        while (resending < RESENT_AT_ONCE && !toResend.isEmpty()) {
            KeptAnswer answer = toResend.removeLast();
            if (answer.transcript().isWhole()) {
                resending++;
                var spreading = new Spreading(answer);
                spreading.onEnd = () -> peers.vertx().runOnContext(_ -> {
                    resending--;
                    resend();
                });
                spreading.round();
            }
        }
    }

    private boolean isHolder(PeerConnection peer) {
        return peer.isCoordinatorOf(cluster) && peer.has(Feature.KEPT_ANSWERS);
    }

    private Future<List<NodeId>> holders() {
        return peers.connected()
                .map(all -> all.stream()
                        .filter(this::isHolder)
                        .map(PeerConnection::id)
                        .distinct()
                        .sorted(Comparator.comparing(NodeId::toHex))
                        .toList())
                .otherwise(List.of());
    }

    private Future<Standing> send(NodeId machine, String path, String user, ByteBuffer body, Future<Void> givenUp) {
        return body.remaining() > Frame.DoorAsk.MAX_BODY_BYTES
                ? Future.failedFuture("it is too large")
                : CoordinatorPages.ask(
                                peers,
                                machine,
                                new Frame.DoorAsk("POST", KeptRoutes.PATH + path, "", user, body),
                                givenUp,
                                CoordinatorPages.USUAL_BYTES)
                        .map(json -> new Standing(machine, json));
    }

    /** Completes with the machines that know the answer. @param step {@code stop}, or {@code copy} to change nothing */
    Future<List<Standing>> askAll(String id, String step, String user) {
        return holders().compose(all -> {
            List<Future<Standing>> asked = all.stream()
                    .map(machine -> send(
                            machine,
                            id + "/" + step,
                            user,
                            ByteBuffer.wrap(new byte[1]),
                            peers.vertx().timer(REPLY.toMillis())))
                    .toList();
            return Future.join(asked)
                    .transform(_ -> Future.succeededFuture(asked.stream()
                            .filter(Future::succeeded)
                            .map(Future::result)
                            .filter(each -> each.json.has("term"))
                            .toList()));
        });
    }

    static ObjectNode standing(@Nullable KeptAnswer answer) {
        return answer == null
                ? Replies.object()
                : Replies.object()
                        .put("term", answer.term)
                        .put("reach", answer.transcript().reach())
                        .put("writes", answer.writer != null)
                        .put("whole", answer.transcript().isWhole())
                        .put("stopped", answer.isStopped());
    }

    /** Takes a writer's message, and returns the reply. */
    ObjectNode receive(String id, String user, ByteCursor in) {
        KeptAnswer known = shelf.find(id, user);
        int rank = (int) in.readVarint("rank", 0, COPIES);
        if (rank == 0) {
            return standing(known);
        }
        int term = (int) in.readVarint("term", 0, Short.MAX_VALUE);
        Duration age = Duration.ofSeconds(in.readVarint("age", 0, Integer.MAX_VALUE));
        if (known != null && (known.isStopped() || known.transcript().isWhole())) {
            return standing(known);
        }
        Transcript read = (known == null || known.term != term || known.writer != null
                        ? new Transcript()
                        : known.transcript())
                .read(in);
        if (read == null) {
            return Replies.object();
        }
        if (known != null
                && !read.isWhole()
                && (known.outbids(term, read.reach())
                        || known.term > term && !known.isOver()
                        || known.term == term && known.writer != null)) {
            return standing(known);
        }
        KeptAnswer copy = known == null ? shelf.add(new KeptAnswer(id, user, read)) : known;
        if (!read.equals(copy.transcript())) {
            copy.yieldTo(read);
        }
        copy.term = term;
        copy.grew();
        copy.newsNanos -= copy.isOver() ? age.toNanos() : 0;
        watch(copy, rank);
        return Replies.object().put("taken", true);
    }

    /** The silence may be this machine's own, as after its sleep, so the others are asked first. */
    private void watch(KeptAnswer copy, int rank) {
        long heard = copy.newsNanos;
        BooleanSupplier isOrphan =
                () -> shelf.holds(copy) && copy.newsNanos == heard && copy.writer == null && !copy.isOver();
        peers.vertx().setTimer(rank * SILENCE_MILLIS, _ -> {
            if (isOrphan.getAsBoolean()) {
                askAll(copy.id, "copy", copy.user).onSuccess(others -> {
                    if (!isOrphan.getAsBoolean()) {
                        return;
                    }
                    if (others.stream()
                            .anyMatch(other -> other.is("whole") && waitsInVain(copy) || other.is("stopped"))) {
                        shelf.remove(copy);
                    } else if (others.stream().anyMatch(other -> other.is("writes") || other.is("whole"))) {
                        watch(copy, rank);
                    } else {
                        copy.term += rank;
                        takeOver.accept(copy);
                    }
                });
            }
        });
    }

    /** An answer that is whole elsewhere stays here until that copy replaces it, since the other machine may die first. */
    private static boolean waitsInVain(KeptAnswer answer) {
        if (answer.overtakenNanos == null) {
            answer.overtakenNanos = System.nanoTime();
        }
        return System.nanoTime() - answer.overtakenNanos > LINGER_NANOS;
    }

    /** Sends what this machine writes, until the holders have its end. */
    void spread(KeptAnswer answer) {
        new Spreading(answer).round();
    }

    private static final class Holder {
        Transcript.@Nullable Mark had;
        long sentNanos = System.nanoTime() - BEAT_NANOS;
        Promise<Void> givenUp = Promise.promise();
        boolean sendsQuestion;
        boolean isBusy;
        boolean isDone;
    }

    private final class Spreading {
        private final KeptAnswer answer;
        private final Transcript transcript;
        private final Map<NodeId, Holder> holders = new HashMap<>();
        private final long begunNanos = System.nanoTime();
        private Runnable onEnd = () -> {};

        Spreading(KeptAnswer answer) {
            this.answer = answer;
            transcript = answer.transcript();
        }

        private boolean isCurrent() {
            return transcript.equals(answer.transcript());
        }

        void round() {
            holders().onSuccess(all -> {
                boolean isDone = answer.isOver();
                for (int i = 0; isCurrent() && i < Math.min(COPIES, all.size()); i++) {
                    Holder holder = holders.computeIfAbsent(all.get(i), _ -> new Holder());
                    if (holder.sendsQuestion && answer.isOver()) {
                        holder.givenUp.tryComplete(); // An answer that has ended travels without its question.
                    }
                    isDone &=
                            holder.isDone || System.nanoTime() - Math.max(begunNanos, answer.newsNanos) > LINGER_NANOS;
                    boolean hasNews = holder.had != null
                            && (answer.isOver() || !transcript.mark().equals(holder.had));
                    if (!holder.isBusy
                            && !holder.isDone
                            && (hasNews || System.nanoTime() - holder.sentNanos >= BEAT_NANOS)) {
                        push(all.get(i), holder, i + 1);
                    }
                }
                if (isCurrent() && !isDone) {
                    peers.vertx().setTimer(PUSH_MILLIS, _ -> round());
                } else {
                    holders.values().forEach(each -> each.givenUp.tryComplete());
                    answer.copied.tryComplete();
                    onEnd.run();
                }
            });
        }

        private void push(NodeId machine, Holder holder, int rank) {
            ByteWriter out = new ByteWriter()
                    .putVarint(rank)
                    .putVarint(answer.term)
                    .putVarint(Duration.ofNanos(System.nanoTime() - answer.newsNanos)
                            .toSeconds());
            transcript.write(out, holder.had);
            Transcript.Mark sent = transcript.mark();
            boolean wasOver = answer.isOver();
            holder.isBusy = true;
            holder.sendsQuestion = holder.had == null && !wasOver;
            holder.givenUp = Promise.promise();
            holder.sentNanos = System.nanoTime();
            send(machine, answer.id + "/copy", answer.user, out.asBuffer(), holder.givenUp.future())
                    .otherwise(new Standing(machine, Replies.object()))
                    .onSuccess(reply -> {
                        holder.isBusy = false;
                        holder.had = reply.is("taken") ? sent : null;
                        holder.isDone = wasOver && !reply.json.isEmpty();
                        int otherTerm = reply.json.path("term").asInt(0);
                        if (reply.is("stopped")) {
                            answer.stop();
                        } else if (isCurrent()
                                && !transcript.isWhole()
                                && (reply.is("whole")
                                        ? waitsInVain(answer)
                                        : otherTerm > answer.term
                                                && !answer.outbids(
                                                        otherTerm,
                                                        reply.json.path("reach").asInt(0)))) {
                            shelf.remove(answer);
                        }
                    });
        }
    }
}
