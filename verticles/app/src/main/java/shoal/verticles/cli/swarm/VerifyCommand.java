package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.Endpoint;
import shoal.core.member.MachineNames;
import shoal.verticles.bus.ProofMessage.Proof;
import shoal.verticles.bus.ProofMessage.ProvenStage;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.files.SecretOption;
import shoal.verticles.cli.machine.CoordinatorHttp;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.client.SwarmProbe;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.order.OrderCodec;
import tools.jackson.databind.json.JsonMapper;

/** Verifies a swarm: its files, the DHT, the loaded layers, and a generation through every stage. */
@Command(
        name = "verify",
        description =
                "Check an answer's receipt, or the evidence against a node. Without a file, prove that every shard is seeded, "
                        + "found in the DHT, loaded, and took part in an answer. Exit code 1 if anything is not so.",
        mixinStandardHelpOptions = true)
public final class VerifyCommand implements Callable<Integer> {
    @Parameters(
            arity = "0..1",
            paramLabel = "FILE",
            description = "A receipt, an answer of the HTTP API that has one, or evidence.")
    private @Nullable Path file;

    @Option(names = "--model", paramLabel = "MODEL", description = Models.HELP + " FILE is recomputed with it.")
    private @Nullable String model;

    @Mixin
    private final CoordinatorHttp door;

    @Option(
            names = "--bootstrap",
            paramLabel = "ADDRESS",
            description = "Whom to ask about the DHT first; else whom the coordinator names.")
    private List<String> bootstrap = List.of();

    @Mixin
    private final SecretOption secretOption = new SecretOption();

    @Option(
            names = "--tokens",
            paramLabel = "N",
            defaultValue = "8",
            description = "Tokens to generate (default: ${DEFAULT-VALUE}).")
    private int tokens;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private final Environment environment;

    public VerifyCommand(Environment environment) {
        this.environment = environment;
        door = new CoordinatorHttp(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (file != null) {
            return check(file);
        }
        if (model != null) {
            throw new IOException("--model goes with a FILE: shoal verify RECEIPT --model MODEL.");
        }
        if (!(door.find().orElse(null) instanceof SwarmHttpClient page)) {
            throw new IOException(
                    "no swarm runs here, and --at is missing: the address of its page, such as http://127.0.0.1:8080. Or name a receipt's file.");
        }
        var random = new SecureRandom();
        byte[] nonce = new byte[6];
        random.nextBytes(nonce); // No stage has this prompt in its prefix cache, so each must compute all of it.
        Proof proof = OrderCodec.read(
                Proof.class,
                page.post(
                        "proof",
                        JsonMapper.shared()
                                .createObjectNode()
                                .put("prompt", HexFormat.of().formatHex(nonce) + " Once upon a time")
                                .put("tokens", tokens)));
        var checks = new SwarmChecks(proof, random);
        // Members answer only members, so the probe acts for this machine.
        MachineStore own = door.machineAmong(
                        proof.stages().stream().map(ProvenStage::node).toList())
                .orElse(null);
        ClusterSecret secret = secretOption.read();
        try (var probe = new SwarmProbe(
                environment,
                secret,
                "shoal " + Version.number(),
                key -> own == null ? null : own.book().admission(key))) {
            checks.filesAndRecords(probe, firstPeers(proof, own));
        }
        checks.loaded();
        checks.generation();
        checks.groups();
        print(
                proof,
                checks.rows(),
                own == null ? MachineNames.NONE : MachineNames.of(own.book().roster()));
        return checks.rows().stream().allMatch(SwarmChecks.Row::ok)
                ? CommandLine.ExitCode.OK
                : CommandLine.ExitCode.SOFTWARE;
    }

    private List<Endpoint> firstPeers(Proof proof, @Nullable MachineStore own) throws IOException {
        if (!bootstrap.isEmpty()) {
            return bootstrap.stream().map(Endpoint::parse).toList();
        }
        return own != null
                ? List.of(AdminClient.address(own.path()))
                : proof.bootstrap().stream().map(Endpoint::parse).toList();
    }

    private int check(Path proof) throws IOException {
        if (door.isNamed()) {
            throw new IOException("FILE and --at exclude each other: a receipt is checked without a swarm.");
        }
        List<String> lines = ProofFile.check(environment, proof, model);
        var out = new PrintStream(environment.out(), true, StandardCharsets.UTF_8);
        if (jsonOption.isJson()) {
            out.println(JsonMapper.shared()
                    .createObjectNode()
                    .put("ok", true)
                    .put("recomputed", model != null)
                    .putPOJO("lines", lines));
        } else {
            lines.forEach(out::println);
        }
        return CommandLine.ExitCode.OK;
    }

    private void print(Proof proof, List<SwarmChecks.Row> rows, MachineNames names) {
        var out = new PrintStream(environment.out(), true, StandardCharsets.UTF_8);
        long wrong = rows.stream().filter(row -> !row.ok()).count();
        if (jsonOption.isJson()) {
            Map<String, Object> all = new LinkedHashMap<>();
            all.put("ok", wrong == 0);
            all.put("model", proof.model());
            all.put("rows", rows);
            all.put("tokens", proof.tokens());
            out.println(JsonMapper.shared().writeValueAsString(all));
            return;
        }
        int width = rows.stream().mapToInt(row -> row.what().length()).max().orElse(0);
        String before = "";
        for (SwarmChecks.Row row : rows) {
            out.printf(
                    Locale.ROOT,
                    "%s %-10s %-" + Math.max(1, width) + "s  %s%n",
                    row.ok() ? "✓" : "✗",
                    row.check().equals(before) ? "" : row.check(),
                    row.what(),
                    names.spell(row.found()));
            before = row.check();
        }
        out.println(
                wrong == 0
                        ? "all " + rows.size() + " checks of " + proof.model() + " passed"
                        : wrong + " of " + rows.size() + " checks failed");
    }
}
