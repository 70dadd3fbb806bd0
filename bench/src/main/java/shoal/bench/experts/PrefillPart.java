package shoal.bench.experts;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.Report;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.engine.generate.PromptSource;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.Machine;
import shoal.verticles.prefix.RemotePrefillClient;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.FileHasher;

/** A node with all cores prefills a prompt for a weaker asker over QUIC on loopback. An asker that is as fast prefills it itself. */
final class PrefillPart implements Part {
    private static final int TOKENS = 512;
    private static final int TINY_TOKENS = 160;
    private static final int ROUNDS = 3;
    private static final double AIM_SECONDS = 2;

    private record Asker(String name, @Nullable String kernels, int threads) {}

    private static final List<Asker> ASKERS = List.of(new Asker("weak", "vector", 1), new Asker("equal", null, 0));

    @Override
    public void measure(Setup setup, Report report) throws Exception {
        Environment environment = Environment.ofProcess();
        ConsoleLog.adopt(environment);
        ConsoleLog.setLevel(environment, "warn");
        Path model = Files.createDirectories(setup.scratch().resolve("prefill/seeds"))
                .resolve("reader.gguf");
        if (setup.tiny()) {
            RandomModel.write(Recipe.of("qwen3-tiny"), FileType.Q8_0, false, 1, model, _ -> {});
        } else {
            Files.createSymbolicLink(model, setup.randomDense().toAbsolutePath());
        }
        Hash256 root = new FileHasher(BlockHashers.best()).hash(model).piecesRoot();
        int[] prompt = new Random(1)
                .ints((setup.tiny() ? TINY_TOKENS : TOKENS) + 1, 3, 500)
                .toArray();
        Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1).setPreferNativeTransport(true));
        QuicEndpoint client = BlockingWait.await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(null, List.of(), Role.CLIENT, "", null, "bench", Protocol.CURRENT)));
        try (var swarm = new LocalSwarm(Environment.ofProcess(), setup.scratch().resolve("prefill"), "bench")) {
            start(swarm, Role.RENDEZVOUS, "store.seedDirectory=" + model.getParent());
            Endpoint node = start(swarm, Role.NODE, "prefill.serve=true")
                    .running()
                    .peers()
                    .bound();
            swarm.awaitServing(start(swarm, Role.COORDINATOR, "api.enabled=false", "coordinator.warmUpSeconds=0"));
            for (Asker asker : ASKERS) {
                try (var local = new TimedModel(model, asker.kernels(), asker.threads())) {
                    race(
                            asker.name(),
                            local,
                            prompt,
                            told -> new RemotePrefillClient(
                                    () -> client.connect(node),
                                    local.stage(),
                                    () -> local.kind(root),
                                    local.stage().cacheType(),
                                    told),
                            setup,
                            report);
                }
            }
        } finally {
            BlockingWait.close(client, vertx);
        }
        report.note(
                "The weak asker has one thread and the Java kernels, as a machine without the native library has."
                        + " Askers and reader share this machine's cores. The time to the first token includes measuring the asker and the link.");
    }

    private static Machine start(LocalSwarm swarm, Role role, String... keys) throws IOException, InterruptedException {
        return swarm.start(role, role.text(), profile -> {
            profile.set("quic.port=0").set("cluster.eventBus=false");
            List.of(keys).forEach(profile::set);
        });
    }

    private static void race(
            String asker,
            TimedModel local,
            int[] prompt,
            Function<Consumer<RemotePrefillClient.Outcome>, RemotePrefillClient> remote,
            Setup setup,
            Report report) {
        PromptSource nobody = (_, _, _) -> null;
        local.answer(Arrays.copyOf(prompt, TINY_TOKENS), nobody); // Lets the JIT compiler work.
        TimedModel.Answer alone = local.answer(prompt, nobody);
        report.row(
                "what",
                asker + " asker: first token, reading alone",
                "value",
                alone.firstTokenNanos() / 1e9,
                "unit",
                "s");
        var chosen = new ArrayList<TimedModel.Answer>();
        var prefillNanos = new ArrayList<Long>();
        var declined = new ArrayList<TimedModel.Answer>();
        for (int round = 0; round < (setup.tiny() ? 1 : ROUNDS); round++) {
            var outcome = new AtomicReference<RemotePrefillClient.Outcome>();
            TimedModel.Answer answer = local.answer(prompt, remote.apply(outcome::set));
            RemotePrefillClient.Outcome told = Objects.requireNonNull(outcome.get());
            setup.progress().accept(asker + " asker: " + told.words());
            (told.nanos() > 0 ? chosen : declined).add(answer);
            if (told.nanos() > 0) {
                prefillNanos.add(told.nanos());
            }
            if (told.exact() && !answer.tokens().equals(alone.tokens())) {
                report.fail("the " + asker + " asker's answer differs after a prefill.");
            }
        }
        if (!declined.isEmpty()) {
            report.row(
                    "what",
                    asker + " asker: first token, prefill not chosen " + declined.size() + " times",
                    "value",
                    median(declined.stream()
                            .map(TimedModel.Answer::firstTokenNanos)
                            .toList()),
                    "unit",
                    "s");
        }
        if (!chosen.isEmpty()) {
            double seconds = median(
                    chosen.stream().map(TimedModel.Answer::firstTokenNanos).toList());
            report.row(
                    "what",
                    asker + " asker: remote prefill of " + (prompt.length - 1) + " tokens",
                    "value",
                    median(prefillNanos),
                    "unit",
                    "s");
            report.row(
                    "what",
                    asker + " asker: first token, prefill chosen " + chosen.size() + " times",
                    "value",
                    seconds,
                    "unit",
                    "s");
            report.ratio(
                    "prefill, " + asker + " asker: first token alone / with it",
                    alone.firstTokenNanos() / 1e9 / seconds,
                    1);
            report.ratio(
                    "prefill, " + asker + " asker: 2 s / the prefill itself", AIM_SECONDS / median(prefillNanos), 1);
        }
    }

    /** In seconds. */
    private static double median(List<Long> nanos) {
        return nanos.stream().sorted().toList().get(nanos.size() / 2) / 1e9;
    }
}
