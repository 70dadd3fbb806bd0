package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;

/** lm-eval scores a published model on two nodes as it scores the same model in transformers. */
@Tag("deep")
@Tag("lm-eval")
final class LmEvalIT {
    private static final Path TASK = Checkout.REPOSITORY.resolve("verticles/app/src/test/lm-eval");

    /** Of a choice's log probability. The nodes keep keys and values in F16, and transformers in F32. */
    private static final double TOLERANCE = 0.02;

    @TempDir
    private Path directory;

    @Test
    void theSwarmGetsTheScoreOfTransformers() throws Exception {
        PublishedModels.requireSmol();
        Path python = python();
        String hubModel = PublishedModels.SMOL.substring("hf.co/".length());
        Path results = directory.resolve("results.json");
        try (var testbed = Checkout.processes(directory)) {
            Path seeds = Checkout.seeds(testbed, Models.resolve(PublishedModels.SMOL, Environment.ofProcess()), 2);
            var rendezvous = testbed.on("rendezvous").role("rendezvous", "--port=0", "--seed-dir=" + seeds);
            String joining = "--bootstrap=" + rendezvous.awaitReady();
            var coordinator =
                    testbed.on("coordinator").role("coordinator", "--port=0", joining, "--set=coordinator.nodes=2");
            for (int shard = 0; shard < 2; shard++) {
                testbed.on("node" + shard).role("node", joining, "--shard-id=" + shard);
            }
            run(
                    python,
                    TASK.resolve("score.py"),
                    hubModel,
                    results,
                    coordinator.awaitEvent("ready").path("api").asString(),
                    coordinator.awaitEvent("swarm_ready").path("model").asString());
        }
        Path reference = directory.resolve("transformers.json");
        run(python, TASK.resolve("score.py"), hubModel, reference);
        JsonNode ours = Checkout.JSON.readTree(results);
        JsonNode theirs = Checkout.JSON.readTree(reference);
        for (String result : new String[] {"acc", "acc_norm", "greedy"}) {
            assertEquals(theirs.required(result), ours.required(result), result);
        }
        assertEquals(36, ours.path("logprobs").size());
        for (int choice = 0; choice < ours.path("logprobs").size(); choice++) {
            assertEquals(
                    theirs.path("logprobs").get(choice).asDouble(),
                    ours.path("logprobs").get(choice).asDouble(),
                    TOLERANCE,
                    "choice " + choice);
        }
    }

    /** An environment in the user's cache, where pip has nothing to do after the first run. */
    private Path python() throws IOException, InterruptedException {
        Path environment = PublishedModels.cache().resolve("lm-eval");
        Path python = environment.resolve("bin/python");
        if (!Files.exists(environment.resolve("bin/pip"))) {
            run("python3", "-m", "venv", environment);
        }
        run(
                python,
                "-m",
                "pip",
                "install",
                "--quiet",
                "--no-input",
                "--no-compile",
                "-r",
                TASK.resolve("requirements.txt"));
        return python;
    }

    private void run(Object... command) throws IOException, InterruptedException {
        Path log = directory.resolve("python.log");
        Process process = new ProcessBuilder(
                        Stream.of(command).map(Object::toString).toList())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            assertTrue(process.waitFor(30, TimeUnit.MINUTES) && process.exitValue() == 0, Files.readString(log));
        } finally {
            process.destroyForcibly();
        }
    }
}
