package shoal.engine.prefix;

import java.util.function.Supplier;
import shoal.bridge.kernel.SequenceMemory;
import shoal.engine.model.Stage;

/** A stage that may have other work. Long jobs use it in short turns, so that tokens are computed in between. */
public interface SharedStage {
    Stage stage();

    /** Runs work where the stage computes, and waits for it. @throws IllegalStateException if the stage is closed */
    <T> T inTurn(Supplier<T> work);

    default void run(Runnable work) {
        inTurn(() -> {
            work.run();
            return true;
        });
    }

    /** Copies out of a sequence that only the caller uses. */
    default void export(Runnable copying) {
        if (stage().compiled().exportsBesideBatches()) {
            copying.run();
        } else {
            run(copying);
        }
    }

    /** Closes one of its sequences, unless the stage has gone with all of them. */
    default void close(SequenceMemory memory) {
        run(memory::close);
    }

    /** A stage that only the caller's thread uses. */
    static SharedStage alone(Stage stage) {
        return new SharedStage() {
            @Override
            public Stage stage() {
                return stage;
            }

            @Override
            public <T> T inTurn(Supplier<T> work) {
                return work.get();
            }
        };
    }
}
