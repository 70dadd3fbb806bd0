package shoal.verticles.inferencestage;

import io.vertx.core.Future;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;
import java.util.function.Supplier;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.command.CommandException;
import shoal.engine.model.Stage;
import shoal.engine.prefix.SharedStage;
import shoal.engine.prefix.StageSessions;
import shoal.engine.prefix.WholeModel;
import shoal.verticles.bus.StageMessage;

/** Lets other verticles use this node's stages between micro-batches. */
final class SharedStageAccess {
    private final ComputeThread compute;
    private final StageRegistry host;

    SharedStageAccess(ComputeThread compute, StageRegistry host) {
        this.compute = compute;
        this.host = host;
    }

    Future<WholeModel> whole(StageMessage.AskWholeModel wish) {
        List<Stage> stages = host.allLayersOf(wish.model());
        if (stages.isEmpty() || stages.getLast().pooling() != null) {
            throw new CommandException("it does not have all layers of this model");
        }
        return compute.runNext(() -> whole(
                stages.stream().map(stage -> host.withCache(stage, wish.int8())).toList()));
    }

    private WholeModel whole(List<Stage> stages) {
        return new WholeModel(
                stages.stream()
                        .<SharedStage>map(stage -> new Turns(stage, false))
                        .toList(),
                stages.stream()
                        .mapToInt(stage -> host.room(stage).contextLength())
                        .min()
                        .orElseThrow());
    }

    /** @param appended runs on any thread, after a sequence was given pages */
    StageSessions sessions(PipelineStage runs, Runnable appended) {
        var turns = new Turns(runs.stage(), true);
        return new StageSessions() {
            @Override
            public SharedStage shared() {
                return turns;
            }

            @Override
            public boolean isSection() {
                return runs.isSection();
            }

            @Override
            public Optional<SequenceMemory> fork(long session, int most) {
                return turns.inTurn(() -> Optional.ofNullable(runs.forkAtPage(session, most)));
            }

            @Override
            public void adopt(long session, SequenceMemory memory) {
                // It must not overtake the release of what the stage held of this session before.
                new Turns(runs.stage(), false).run(() -> runs.adopt(session, memory));
            }

            @Override
            public void read(long session, Consumer<SequenceMemory> reader) {
                turns.run(() -> runs.read(session, reader));
            }

            @Override
            public void append(long session, int from, Consumer<SequenceMemory> writer) {
                turns.run(() -> runs.append(session, from, writer));
                appended.run();
            }
        };
    }

    /** Stages are closed on the computing thread, so one that is open when a turn begins stays open during it. */
    private final class Turns implements SharedStage {
        private final Stage stage;
        private final boolean isBrief;
        private final ExportPace pace = new ExportPace(compute::tasks);

        /** @param isBrief whether its turns only copy, and so may go ahead of the chunks that wait */
        Turns(Stage stage, boolean isBrief) {
            this.isBrief = isBrief;
            this.stage = stage;
        }

        @Override
        public Stage stage() {
            return stage;
        }

        @Override
        public <T> T inTurn(Supplier<T> work) {
            requireOpen();
            var turn = new FutureTask<>(() -> {
                requireOpen();
                return work.get();
            });
            if (compute.isCurrent()) { // Within another stage's turn.
                turn.run();
            } else if (isBrief) {
                compute.executeNext(turn);
            } else {
                compute.execute(turn);
            }
            try {
                return turn.get();
            } catch (ExecutionException failure) {
                throw failure.getCause() instanceof RuntimeException cause
                        ? cause
                        : new IllegalStateException(failure.getCause());
            } catch (InterruptedException ended) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("the process stops", ended);
            }
        }

        @Override
        public void export(Runnable copying) {
            if (stage.compiled().exportsBesideBatches() && !compute.isCurrent()) {
                requireOpen();
                pace.giveWay();
            }
            SharedStage.super.export(copying);
        }

        private void requireOpen() {
            if (!host.isOpen(stage)) {
                throw new IllegalStateException("layers " + stage.range() + " are not loaded");
            }
        }

        @Override
        public void close(SequenceMemory memory) {
            compute.execute(() -> {
                if (host.isOpen(stage)) {
                    memory.close();
                }
            });
        }
    }
}
