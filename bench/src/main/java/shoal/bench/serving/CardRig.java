package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import shoal.bench.report.FatJar;
import tools.jackson.databind.json.JsonMapper;

/**
 * Starts the programs of {@code bench card}, each with a log of its own.
 *
 * @param llama the folder of llama-server, whose ggml Shoal uses too
 */
record CardRig(Path llama, Path scratch, Path logs) {
    Path llamaServer() {
        Path windows = llama.resolve("llama-server.exe");
        return Files.exists(windows) ? windows : llama.resolve("llama-server");
    }

    DailyServer.Launch llama(String log, Path model, List<String> options) throws IOException {
        DailyServer.Launch launch = DailyServer.llamaServer(llamaServer(), model, scratch, options);
        prepare(log, launch.command());
        return launch;
    }

    DailyServer.Launch shoal(String log, Path model, String device) throws IOException {
        DailyServer.Launch launch = DailyServer.shoal(
                Files.createTempDirectory(scratch, "store"),
                "up",
                model.toString(),
                "--no-port-mapping",
                "--no-invitation",
                DailyServer.IN_TURNS,
                "--set=compute.device=" + device);
        prepare(log, launch.command());
        return launch;
    }

    /** What is done with a server that answers. */
    interface Visit<T> {
        T make(DailyServer server) throws Exception;
    }

    /** Kills the server afterwards, since one that is too slow for its work would also take long to end. */
    static <T> T visit(DailyServer.Launch launch, Visit<T> visit) throws Exception {
        try (var server = new DailyServer(launch)) {
            try {
                server.awaitAnswer(
                        Completions.PATH,
                        JsonMapper.shared()
                                .createObjectNode()
                                .put("model", "default")
                                .put("prompt", "Once")
                                .put("max_tokens", 2));
                return visit.make(server);
            } finally {
                server.family().forEach(ProcessHandle::destroyForcibly);
            }
        }
    }

    /** Runs a command of Shoal to its end, and returns the exit code. */
    int runShoal(String log, String... words) throws IOException, InterruptedException {
        var command = new ProcessBuilder(FatJar.script().toString());
        command.command().addAll(List.of(words));
        return run(log, command);
    }

    int run(String log, ProcessBuilder command) throws IOException, InterruptedException {
        prepare(log, command);
        Process process = command.start();
        try {
            process.getOutputStream().close();
            return process.waitFor();
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }

    String read(String log) throws IOException {
        return DailyServer.read(file(log));
    }

    private Path file(String log) {
        return logs.resolve(log.replaceAll("[^\\w.]+", "-") + ".log");
    }

    private void prepare(String log, ProcessBuilder command) {
        command.redirectErrorStream(true).redirectOutput(file(log).toFile());
        command.environment().put("SHOAL_GGML", llama.toString());
    }
}
