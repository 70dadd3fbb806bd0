package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import shoal.codec.wire.Right;
import shoal.verticles.cli.common.CommandFactory;
import shoal.verticles.cli.files.BundledModel;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/**
 * Runs {@code up} and {@code join} on loopback for a few answers, as the training run for a machine's AOT cache. The JVM loads all classes
 * of a cache at its start, so a machine would pay time and memory for Hazelcast in that of the roles.
 */
@Command(name = "rehearse-machine", hidden = true, description = "Run two machines in this process, and end.")
public final class RehearseMachineCommand implements Callable<Integer> {
    private static final Duration BOUND = Duration.ofSeconds(60);
    private static final Duration POLL = Duration.ofMillis(200);
    private static final String CHAT = """
            {"model": "default", "messages": [{"role": "user", "content": "Hello"}], "stream": true,
             "max_tokens": 16, "options": {"num_predict": 16}}""";

    private final Environment environment;

    RehearseMachineCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Path directory = Files.createTempDirectory(environment.temporaryDirectory(), "shoal-rehearse-");
        try (var owner = new Rehearsed(
                environment,
                new UpCommand(environment),
                BundledModel.temporaryCopy(environment).toString(),
                directory.resolve("up"))) {
            owner.chat();
            Reply.Invitation invitation = owner.give(new Order.Invite(Right.COMPUTE, BOUND.toSeconds(), 1, null, null));
            try (var member = new Rehearsed(
                    environment, new JoinCommand(environment), invitation.code(), directory.resolve("join"))) {
                member.chat();
            }
            return CommandLine.ExitCode.OK;
        } finally {
            CommandPeer.delete(directory);
        }
    }

    private record Rehearsed(Environment environment, Thread thread, Path store) implements AutoCloseable {
        Rehearsed(Environment environment, Callable<Integer> command, String argument, Path store) {
            this(
                    environment,
                    Thread.ofPlatform()
                            .daemon()
                            .start(() -> new CommandLine(command, new CommandFactory(environment))
                                    .setExecutionExceptionHandler((_, _, _) -> CommandLine.ExitCode.OK)
                                    .execute(
                                            argument,
                                            "--store=" + store,
                                            "--listen-addr=127.0.0.1",
                                            "--port=0",
                                            "--set=quic.port=0",
                                            "--set=cluster.drainSeconds=0")),
                    store);
        }

        /** Waits for its start. */
        <R extends Reply> R give(Order<R> order) throws IOException, InterruptedException {
            long end = System.nanoTime() + BOUND.toNanos();
            while (true) {
                try (var orders = new AdminClient(environment, store, "rehearsal")) {
                    orders.give(new Order.Started());
                    return orders.give(order);
                } catch (IOException notYet) {
                    if (thread.join(POLL) || System.nanoTime() - end > 0) {
                        throw notYet;
                    }
                }
            }
        }

        /** The JDK's newer client would bring a thousand classes into the cache. */
        void chat() throws IOException, InterruptedException {
            String page = give(new Order.Page()).page();
            for (String route : List.of("/v1/chat/completions", "/api/chat")) {
                var request =
                        (HttpURLConnection) URI.create(page + route).toURL().openConnection(Proxy.NO_PROXY);
                request.setReadTimeout((int) BOUND.toMillis());
                request.setRequestProperty("Content-Type", "application/json");
                request.setDoOutput(true);
                request.getOutputStream().write(CHAT.getBytes(StandardCharsets.UTF_8));
                try (InputStream answer = request.getInputStream()) {
                    answer.transferTo(OutputStream.nullOutputStream());
                }
            }
        }

        @Override
        public void close() throws InterruptedException {
            thread.interrupt();
            thread.join(BOUND);
        }
    }
}
