package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Endpoint;
import shoal.core.prefix.StateKind;
import shoal.engine.generate.PromptSource;
import shoal.engine.model.Stage;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.environment.Environment;
import shoal.verticles.prefix.DiskPrefixSource;
import shoal.verticles.prefix.RemotePrefillClient;
import shoal.verticles.service.PidFile;

/** The options that load a prompt's prefix from a file or a peer, instead of prefilling it here. */
final class PrefixOptions {
    private static final String OWN_SWARM = "swarm";

    @Option(names = "--no-prefixes", description = "Do not use what 'shoal prefix' has made or added.")
    private boolean noPrefixes;

    @Option(
            names = "--prefill-at",
            paramLabel = "HOST:PORT",
            description =
                    "Let that peer or its swarm read long prompts, where that is faster; 'swarm' means the one that shoal up or"
                            + " shoal join runs here. The other machine can read the prompt.")
    private @Nullable String prefillAt;

    @Option(
            names = "--prefill-type",
            paramLabel = "TYPE",
            description =
                    "How keys and values travel: f16, q8_0, int8 or f32 (default: as --cache-type, which keeps the output the same).")
    private @Nullable String prefillType;

    private int cachedTokens;
    private int remoteTokens;

    private final Environment environment;

    PrefixOptions(Environment environment) {
        this.environment = environment;
    }

    /** Owns the connection, if there is one. */
    interface Attached extends AutoCloseable {
        @Override
        void close();
    }

    boolean asksPeer() {
        return prefillAt != null;
    }

    /** A prompt that the own swarm prefills gives the same bits only with that swarm's KV cache. */
    boolean allowsInt8(FoundModel model) {
        return prefillAt == null
                || !prefillAt.strip().equalsIgnoreCase(OWN_SWARM)
                || model.arrival() != null
                || new MadePrefixes(environment).swarmAllowsInt8(model.path());
    }

    /** Refuses what is wrong before a model is loaded. */
    void check() throws IOException {
        if (prefillAt != null) {
            target(prefillAt, new MadePrefixes(environment).store());
        } else if (prefillType != null) {
            throw new IllegalArgumentException("--prefill-type goes with --prefill-at");
        }
        if (prefillType != null) {
            CacheType.of(prefillType.strip());
        }
    }

    private record Target(Endpoint address, @Nullable Path secretFile) {}

    private static Target target(String named, Path store) throws IOException {
        if (!named.strip().equalsIgnoreCase(OWN_SWARM)) {
            return new Target(Endpoint.parse(named.strip()), null);
        }
        for (Path root : List.of(store, Path.of(DefaultStore.NAME))) {
            for (String command : List.of("join", "up")) {
                Optional<PidFile> note = PidFile.read(root.resolve(command).resolve("node"));
                if (note.isPresent()) {
                    String secret = note.get().secretFile();
                    return new Target(note.get().quic(), secret == null ? null : Path.of(secret));
                }
            }
        }
        throw new IOException("--prefill-at swarm: neither shoal join nor shoal up runs in " + store.toAbsolutePath()
                + ". Start one, or name a peer as HOST:PORT.");
    }

    /** Has the model ask the shelf, and then the peer, before each prompt. @param secretFile of the peer's cluster, or null */
    Attached attach(LocalModel model, FoundModel found, @Nullable Path secretFile) throws IOException {
        if (found.arrival() != null) {
            if (prefillAt != null) {
                MadePrefixes.warn(environment, "--prefill-at is not used while the model arrives.");
            }
            return () -> {};
        }
        var made = new MadePrefixes(environment);
        Stage stage = model.generator().onlyStage();
        Supplier<StateKind> kind = made.kind(model, found.path());
        PromptSource shelf = noPrefixes
                ? (_, _, _) -> null
                : new DiskPrefixSource(made.shelf(), stage, kind, line -> MadePrefixes.warn(environment, line));
        if (prefillAt == null) {
            model.generator().takePromptsFrom(inTurn(shelf, (_, _, _) -> null));
            return () -> {};
        }
        Target target = target(prefillAt, made.store());
        environment.note(
                "Long prompts may be sent to " + target.address()
                        + " or a machine of its swarm. That machine can read them, and could falsify what the model makes of them.");
        var asker = new PeerAsker(environment, secretFile != null ? secretFile : target.secretFile());
        CacheType sent = prefillType == null ? model.cacheType() : CacheType.of(prefillType.strip());
        model.generator()
                .takePromptsFrom(inTurn(
                        shelf,
                        new RemotePrefillClient(() -> asker.connect(target.address()), stage, kind, sent, outcome -> {
                            remoteTokens = outcome.tokens();
                            environment.note(ErrorLine.printable(outcome.words()));
                        })));
        return asker::close;
    }

    private PromptSource inTurn(PromptSource shelf, PromptSource peer) {
        return (prompt, held, goesOn) -> {
            remoteTokens = 0;
            SequenceMemory kept = shelf.beginning(prompt, held, goesOn);
            cachedTokens = kept == null ? 0 : kept.length();
            SequenceMemory sent = peer.beginning(prompt, Math.max(held, cachedTokens), goesOn);
            if (sent == null) {
                return kept;
            }
            if (kept != null) {
                kept.close();
            }
            cachedTokens = 0;
            return sent;
        };
    }

    /** Adds to a JSON answer how many tokens of the last prompt came from elsewhere, if any did. */
    void tell(Map<String, Object> answer) {
        if (cachedTokens > 0) {
            answer.put("cached_tokens", cachedTokens);
        }
        if (remoteTokens > 0) {
            answer.put("remote_tokens", remoteTokens);
        }
        cachedTokens = 0;
        remoteTokens = 0;
    }
}
