package shoal.bridge.kernel;

import java.util.function.IntConsumer;
import java.util.stream.IntStream;

/** The computing threads of a stage, lent to the work between its steps. */
public interface Threads {
    Threads CALLER = (count, task) -> IntStream.range(0, count).forEach(task);

    /** Calls the task with 0..count-1, each once and in any order, and returns when all have returned. */
    void run(int count, IntConsumer task);
}
