package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.group.MeshException;
import shoal.bridge.kernel.group.Step;
import shoal.codec.group.Division;
import shoal.codec.group.Steering;

/**
 * Takes one member through one batch. The batch's chunks take turns: each sends its parts and lets the other compute, before it collects the
 * other members' parts. Helpers' messages begin with their times, and the leader's with the shares for the next turn. If the mesh breaks,
 * the leader repeats the steps since the last exchange for all rows, and finishes alone.
 */
final class GroupPass {
    /** A lost packet costs TCP 200 ms, and its repetition may be lost too. */
    private static final long LEAST_PATIENCE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A helper may take so many times as long as the leader for its part. */
    private static final int PATIENCE_TO_WORK = 16;

    /** The leader decides when a member is lost. This only ends a helper's wait for a leader that is cut off. */
    private static final long HELPER_PATIENCE_NANOS = TimeUnit.MINUTES.toNanos(2);

    private final List<Step> steps;
    private final Mesh mesh;
    private final Outbox outbox;
    private final LongConsumer exchanges;
    private final WeightPrefetch prefetch = new WeightPrefetch();
    private final Steering steering;
    private @Nullable MeshException failure;
    private long dividedNanos;
    private long exchangeNanos;
    private long longestStepNanos;

    /** @param exchanges is told how long each exchange took, with the wait for slower members */
    GroupPass(List<Step> steps, Division division, Mesh mesh, Outbox outbox, LongConsumer exchanges) {
        this.steps = steps;
        steering = new Steering(division);
        this.mesh = mesh;
        this.outbox = outbox;
        this.exchanges = exchanges;
    }

    /** @param parts one for each chunk */
    void run(List<StageBatch> batches, List<OwnPart> parts) {
        var chunks = new ArrayList<Chunk>();
        try {
            for (int i = 0; i < batches.size(); i++) {
                chunks.add(new Chunk(parts.get(i), batches.get(i)));
            }
            for (int turn = 0; failure == null && chunks.stream().anyMatch(Chunk::isRunning); turn++) {
                chunks.get(turn % chunks.size()).takeTurn();
            }
            // A later chunk attends to an earlier one, so that one must have all heads first.
            chunks.forEach(Chunk::finishAlone);
        } finally {
            chunks.forEach(chunk -> chunk.tokens.release());
        }
    }

    /** Why the leader had to finish alone, or null. */
    @Nullable MeshException failure() {
        return failure;
    }

    /** The shares as the leader has steered them, on average. */
    Division meanDivision() {
        return steering.mean();
    }

    /** The time spent on this member's own rows. */
    long dividedNanos() {
        return dividedNanos;
    }

    long exchangeNanos() {
        return exchangeNanos;
    }

    long patienceNanos() {
        return LEAST_PATIENCE_NANOS + PATIENCE_TO_WORK * longestStepNanos;
    }

    private final class Chunk {
        private final OwnPart own;
        private final HostInterpreter host;
        private final boolean leads;
        private final BatchRows tokens;
        private StageBatch batch;
        private int rows;
        private int next;

        /** The exchange whose parts are on their way. */
        private @Nullable Parcels open;

        private long sendNanos;

        /** The division of its present turn, and of its next one. */
        private Division division = steering.division();

        private Division following = division;

        /** How long it has computed its rows since the leader last learnt that. */
        private long turnNanos;

        Chunk(OwnPart own, StageBatch batch) {
            this.own = own;
            this.batch = batch;
            host = own.host;
            leads = own.rank == 0;
            host.ropes.forget();
            tokens = leads ? host.start(batch) : new BatchRows(batch);
            rows = tokens.count();
        }

        boolean isRunning() {
            return rows > 0;
        }

        /** Collects the open exchange, computes up to the next one, and sends. */
        void takeTurn() {
            try {
                if (open != null) {
                    receive(open);
                    own.gathered(open.exchange(), division, tokens, rows);
                    division = following;
                }
                open = advance(division);
                if (open != null) {
                    send(open);
                }
            } catch (MeshException lost) {
                if (!leads) {
                    throw lost;
                }
                mesh.close();
                failure = lost;
            }
        }

        void finishAlone() {
            Division alone = Division.alone(division.deal());
            if (open != null) {
                open.exchange().divided().forEach(step -> own.compute(step, alone, batch, tokens, rows));
            }
            do {
                if (open != null) {
                    own.gathered(open.exchange(), alone, tokens, rows);
                }
                open = advance(alone);
            } while (open != null);
        }

        /** Computes up to the next exchange and returns it, or null at the end. */
        private @Nullable Parcels advance(Division by) {
            while (next < steps.size() && rows > 0) {
                Step step = steps.get(next++);
                if (step instanceof Step.Exchange exchange) {
                    return new Parcels(host, exchange, own.experts(), by, rows);
                }
                take(step, by);
            }
            if (leads && rows > 0) {
                host.give(host.program.output(), rows, batch.output());
            }
            rows = 0;
            return null;
        }

        private void take(Step step, Division by) {
            switch (step) {
                case Step.Everywhere(Op op) -> host.compute(List.of(op), rows, batch, tokens);
                case Step.OnLeader(Op op) -> {
                    if (leads) {
                        host.compute(List.of(op), rows, batch, tokens);
                    }
                }
                case Step.Divided divided -> {
                    long begun = System.nanoTime();
                    own.compute(divided, by, batch, tokens, rows);
                    long took = System.nanoTime() - begun;
                    dividedNanos += took;
                    turnNanos += took;
                    longestStepNanos = Math.max(longestStepNanos, took);
                }
                case Step.Narrow narrow -> narrow(narrow);
                case Step.Head() -> {
                    MemorySegment finalStates = batch.finalStates();
                    if (leads && finalStates != null) {
                        host.give(Objects.requireNonNull(host.program.finalStates()), rows, finalStates);
                    }
                    rows = batch.logitRows().length;
                }
                case Step.Exchange _ -> throw new IllegalStateException("an exchange ends a turn");
            }
        }

        private void narrow(Step.Narrow step) {
            int wanted = batch.logitRows().length;
            if (batch.finalStates() == null && wanted < rows) {
                batch = host.narrow(
                        leads
                                ? Stream.concat(step.everywhere().stream(), step.onLeader().stream())
                                        .toList()
                                : step.everywhere(),
                        batch,
                        tokens);
                rows = wanted;
            }
        }

        private void send(Parcels parcels) {
            long begun = System.nanoTime();
            int members = division.deal().members();
            int head = writeHead(parcels);
            int forAll = parcels.write(own.rank, outbox);
            // Each member begins with its next neighbour, so that not all send to the same one at once.
            for (int i = 1; i < members; i++) {
                int to = (own.rank + i) % members;
                int bytes = to == 0 ? outbox.size() : forAll;
                if (bytes > head && division.takesPart(to)) {
                    mesh.send(to, outbox.message(bytes));
                }
            }
            sendNanos = System.nanoTime() - begun;
        }

        /** Begins a message, and returns the size of its head. A message without values is not sent, so its head changes nothing. */
        private int writeHead(Parcels parcels) {
            outbox.clear();
            if (leads) {
                following = parcels.sends(0, false) ? steering.division() : division;
                following.used().forEach(outbox::putInt);
            } else {
                outbox.putLong(turnNanos);
                turnNanos = parcels.sends(own.rank, true) ? 0 : turnNanos;
            }
            return outbox.size();
        }

        private Division readShares(ByteBuffer message) {
            var used = new ArrayList<Integer>();
            while (used.size() < division.used().size()) {
                used.add(message.getInt());
            }
            return used.equals(division.used()) ? division : new Division(division.deal(), used);
        }

        private long readNanos(int from, ByteBuffer message) {
            if (message.remaining() < Long.BYTES) {
                throw new MeshException("member " + from + " sent too few values");
            }
            return Math.max(0, message.getLong());
        }

        private void receive(Parcels parcels) {
            long begun = System.nanoTime();
            int members = division.deal().members();
            long patience = leads ? patienceNanos() : HELPER_PATIENCE_NANOS;
            long[] memberNanos = new long[members];
            prefetch.aim(steps, next, division, own.rank);
            for (int i = 1; i < members; i++) {
                int from = (own.rank + members - i) % members;
                if (division.takesPart(from) && parcels.sends(from, leads)) {
                    ByteBuffer message = mesh.receive(from, patience, prefetch);
                    if (from == 0) {
                        following = readShares(message);
                    } else {
                        memberNanos[from] = readNanos(from, message);
                    }
                    parcels.read(from, leads, message);
                }
            }
            if (leads) {
                memberNanos[0] = turnNanos;
                turnNanos = 0;
                steering.turned(memberNanos);
            }
            long took = sendNanos + System.nanoTime() - begun;
            exchangeNanos += took;
            exchanges.accept(took);
        }
    }
}
