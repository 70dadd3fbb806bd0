package shoal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.tngtech.archunit.core.domain.Dependency;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.dht.TrespasserManager;
import shoal.codec.internal.Internal;

/**
 * The walls of the house: which package may use which, and who alone may use a library. A new package, or a new arrow between
 * packages, begins with a line here. docs/ARCHITECTURE.md says why the walls stand where they do.
 */
class HouseTest {
    /** Each module may use those before it. */
    private static final List<String> MODULES = List.of(
            "codec",
            "native-bridge",
            "verticles/library",
            "verticles/langchain4j",
            "verticles/spring-ai",
            "verticles/peers",
            "verticles/files",
            "verticles/torrents",
            "verticles/serving",
            "verticles/documents",
            "verticles/api",
            "verticles/machine",
            "verticles/app",
            "bench");

    /** Package (without {@code shoal.}) → packages it may use beside its own. */
    private static final Map<String, Set<String>> ARROWS = new TreeMap<>();

    private static final Set<String> VERTICLES = Set.of(
            "verticles.dht",
            "verticles.pieceserver",
            "verticles.piecefetcher",
            "verticles.scrub",
            "verticles.power",
            "verticles.shardloader",
            "verticles.inferencestage",
            "verticles.holders",
            "verticles.group",
            "verticles.command",
            "verticles.guard",
            "verticles.fileserver",
            "verticles.push",
            "verticles.torrent",
            "verticles.coordinator",
            "verticles.projector",
            "verticles.prefix",
            "verticles.wake",
            "verticles.link",
            "verticles.audit",
            "verticles.models",
            "verticles.swarmstate",
            "verticles.api");

    /** Each may use those before it. */
    private static final List<String> COORDINATOR_SUBJECTS = List.of(
            "model",
            "state",
            "nodes",
            "placement",
            "groups",
            "audits",
            "prefixes",
            "experts",
            "images",
            "requests",
            "status");

    static {
        may("codec.internal");
        may("codec.base");
        may("codec.sim", "codec.base");
        may("codec.metainfo", "codec.base");
        may("codec.gguf", "codec.base", "codec.metainfo");
        may("codec.wire", "codec.base", "codec.metainfo");
        may("codec.expert", "codec.base", "codec.gguf");
        for (String user :
                List.of("codec.wire", "verticles.bus", "verticles.api", "verticles.api.page", "verticles.cli.swarm")) {
            may(user, "codec.expert");
        }
        may("verticles.cli.model", "bridge.expert", "codec.expert");
        may("codec.wake", "codec.base");
        may("codec.draft", "codec.wire");
        for (String user : List.of(
                "codec.pipeline",
                "codec.serving",
                "codec.serving.world",
                "bridge.generate",
                "verticles.coordinator",
                "verticles.coordinator.model",
                "verticles.coordinator.requests",
                "verticles.cli.model")) {
            may(user, "codec.draft");
        }
        may("bridge.generate", "bridge.model.text.grammar");
        may("bench.race", "bridge.model.sampling");
        may("verticles.lab", "codec.sim");
        may("codec.group", "codec.base", "codec.wire");
        may("bridge.kernel.group", "bridge.kernel", "codec.base", "codec.gguf", "codec.group");
        may("bridge.kernel.host", "bridge.kernel.group", "codec.group");
        may("bridge.kernel.vector", "bridge.kernel.group");
        may("verticles.mesh", "bridge.kernel.group", "codec.base", "codec.group");
        may("verticles.group", "bridge.kernel", "bridge.kernel.group", "bridge.kernel.host", "bridge.model");
        may("verticles.group", "bridge.model.arch", "codec.group", "codec.metainfo", "verticles.mesh");
        may("verticles.group", "codec.command", "codec.gguf");
        may("verticles.inferencestage", "bridge.kernel.host", "bridge.kernel.device");
        may("verticles.coordinator", "codec.group", "codec.member");
        may("codec.group", "codec.pipeline");
        may("bridge.generate", "bridge.kernel.group", "codec.group");
        may("verticles.cli.swarm", "codec.group");
        may("codec.prefix", "codec.base", "codec.metainfo", "codec.wire");
        may("bridge.prefix", "bridge.kernel", "bridge.kernel.host", "bridge.model", "codec.base", "codec.prefix");
        may("verticles.prefix", "bridge.generate", "bridge.kernel", "bridge.model", "bridge.prefix");
        may("verticles.prefix", "codec.dht", "codec.metainfo", "codec.prefix");
        may("verticles.prefix", "codec.member", "codec.models", "verticles.disk", "verticles.membership");
        may("verticles.launcher", "bridge.model", "verticles.membership");
        may("verticles.cli.model", "verticles.order");
        may("verticles.bus", "bridge.prefix");
        may("verticles.inferencestage", "bridge.prefix", "codec.prefix");
        may("verticles.coordinator", "codec.prefix");

        may("verticles.torrent.webrtc", "codec.prefix", "codec.wire", "verticles.peer");
        may("bench.experts", "bridge.generate", "bridge.hash", "bridge.kernel", "bridge.model", "bridge.prefix");
        may("bench.experts", "codec.base", "codec.metainfo", "codec.prefix", "codec.wire", "verticles.cli.model");
        may("bench.experts", "verticles.client", "verticles.config", "verticles.identity", "verticles.launcher");
        may("bench.experts", "verticles.cli.common");
        may("bench.experts", "verticles.peer", "verticles.prefix", "verticles.quic", "verticles.store");
        may("verticles.cli", "bridge.prefix", "codec.prefix", "verticles.prefix");
        may("codec.dht", "codec.base", "codec.wire");
        may("codec.dht.world", "codec.base", "codec.dht", "codec.sim", "codec.wire");
        may("codec.member", "codec.base", "codec.wire");
        may("codec.people", "codec.base", "codec.member", "codec.serving");
        for (String user : List.of("membership", "api.http", "api.page", "api.routing", "machine", "cli.swarm")) {
            may("verticles." + user, "codec.people");
        }
        for (String user : List.of("api", "api.http", "api.page", "api.routing")) {
            may("verticles." + user, "verticles.membership");
        }
        may("codec.residency", "codec.base", "codec.command", "codec.member", "codec.models", "codec.wire");
        may("codec.models", "codec.gguf", "codec.member");
        may("codec.serving.world", "codec.expert", "codec.member", "codec.swarm");
        may("verticles.swarmstate", "verticles.client");
        may("verticles.prefix", "verticles.order");
        may("verticles.api.routing", "codec.command", "codec.metainfo", "verticles.client");
        may("verticles.cli.common", "verticles.disk");
        may("verticles.machine", "verticles.inferencestage", "verticles.forecast");
        // These read the cluster state, or a part of it.
        for (String reader : List.of(
                "api",
                "api.anthropic",
                "api.embeddings",
                "api.generation",
                "api.http",
                "api.llamacpp",
                "api.ollama",
                "api.openai",
                "api.page",
                "api.routing",
                "bus",
                "client",
                "coordinator",
                "launcher",
                "membership",
                "models",
                "swarmstate")) {
            may("verticles." + reader, "codec.models", "codec.residency");
        }
        List.of("codec.serving", "codec.serving.world")
                .forEach(reader -> may(reader, "codec.models", "codec.residency"));
        may("verticles.membership", "codec.gguf", "codec.command");
        may("verticles.cli", "verticles.cli.machine");
        may("verticles.api.ollama", "verticles.config");
        may("verticles.launcher", "verticles.coordinator.model");
        may("verticles.machine", "verticles.coordinator.model", "codec.command");
        may("verticles.cli.files", "verticles.cli.machine", "verticles.membership", "codec.models");
        may("verticles.cli.machine", "codec.wire", "verticles.identity", "verticles.service");
        for (String user : List.of(
                "codec.serving.world",
                "verticles.bus",
                "verticles.coordinator",
                "verticles.api",
                "verticles.api.routing",
                "verticles.api.ollama",
                "verticles.launcher",
                "verticles.machine",
                "verticles.cli.swarm")) {
            may(user, "codec.residency");
        }
        may("codec.models", "codec.base", "codec.metainfo", "codec.swarm", "codec.wire");
        may(
                "verticles.api.ollama",
                "bridge.model.text",
                "bridge.model.text.jinja",
                "codec.base",
                "codec.command",
                "verticles.identity");
        may("verticles.cli.swarm", "codec.models", "verticles.models");
        may("verticles.cli.machine", "codec.metainfo", "codec.models", "verticles.models", "verticles.store");
        may("verticles.hub", "codec.models");
        may("verticles.membership", "codec.metainfo", "codec.models");
        may(
                "verticles.models",
                "bridge.model",
                "bridge.model.arch",
                "bridge.model.text",
                "bridge.vision",
                "codec.base",
                "codec.command",
                "codec.gguf",
                "codec.member",
                "codec.metainfo",
                "codec.models",
                "codec.swarm",
                "codec.wire",
                "verticles.bus",
                "verticles.client",
                "verticles.config",
                "verticles.coordinator.model",
                "verticles.disk",
                "verticles.hub",
                "verticles.membership",
                "verticles.parts",
                "verticles.peer",
                "verticles.store",
                "verticles.web");
        may("verticles.machine", "verticles.models", "codec.models");
        may("verticles.machine", "verticles.coordinator.nodes", "verticles.coordinator.placement");
        may("verticles.models", "verticles.power", "bridge.convert", "bridge.generate");
        may("verticles.hub", "verticles.identity");
        may("codec.audit", "codec.base", "codec.member", "codec.wire");
        may("verticles.proof", "verticles.config", "codec.audit", "codec.base", "codec.wire");
        may("verticles.audit", "bridge.generate", "bridge.kernel", "bridge.model", "bridge.model.text");
        may("verticles.audit", "verticles.identity", "codec.member", "codec.metainfo");
        for (String user : List.of(
                "bridge.generate",
                "verticles.bus",
                "verticles.audit",
                "verticles.inferencestage",
                "verticles.coordinator",
                "verticles.api",
                "verticles.cli.swarm")) {
            may(user, "codec.audit");
        }
        may("verticles.coordinator", "verticles.proof", "verticles.identity");
        may("verticles.inferencestage", "verticles.identity");
        may("verticles.launcher", "bridge.kernel");
        may("verticles.api", "verticles.proof");
        may("verticles.api.page", "codec.audit");
        may(
                "bench.experts",
                "verticles.launcher",
                "verticles.client",
                "verticles.bus",
                "verticles.config",
                "verticles.peer");
        may("bench.experts", "verticles.proof", "verticles.quic", "bridge.kernel", "bridge.model", "bridge.model.text");
        may("bench.experts", "codec.audit", "codec.base", "codec.gguf", "codec.wire");
        may("verticles.cli.swarm", "verticles.proof");
        may("codec.relay", "codec.base");
        may("codec.utp", "codec.base");
        may("codec.mainline", "codec.base", "codec.metainfo");
        may("codec.tracker", "codec.base", "codec.metainfo");
        may("codec.swarm", "codec.base", "codec.metainfo", "codec.wire");
        may("codec.swarm.world", "codec.metainfo", "codec.swarm");
        may("codec.pipeline", "codec.base", "codec.member", "codec.prefix", "codec.wire");
        for (String user : List.of("codec.serving", "codec.serving.world")) {
            may(
                    user,
                    "codec.audit",
                    "codec.base",
                    "codec.command",
                    "codec.gguf",
                    "codec.pipeline",
                    "codec.prefix",
                    "codec.wire");
        }
        may("codec.serving", "codec.member", "codec.metainfo");
        may("codec.serving.world", "codec.expert", "codec.metainfo", "codec.serving", "codec.sim");
        may("bench.scale", "codec.gguf", "codec.pipeline", "codec.serving.world");
        for (String user :
                List.of("coordinator", "guard", "inferencestage", "api.routing", "api.generation", "client")) {
            may("verticles." + user, "codec.serving");
        }
        may("verticles.api.routing", "bridge.model.text.reply", "verticles.driver");
        may("verticles.client", "verticles.bus", "verticles.driver");
        may("verticles.bus", "codec.dht");
        may("verticles.launcher", "verticles.api.routing", "verticles.coordinator.groups");
        may("codec.command", "codec.base", "codec.metainfo", "codec.wire");

        may("bridge.kernel", "codec.base", "codec.gguf");
        may("bridge.hash", "bridge.library", "codec.base", "codec.metainfo");
        may("bridge.kernel.host", "bridge.kernel", "bridge.library", "codec.base", "codec.gguf");
        may("bridge.kernel.scalar", "bridge.kernel", "bridge.kernel.host", "codec.base", "codec.gguf");
        may(
                "bridge.kernel.vector",
                "bridge.kernel",
                "bridge.kernel.host",
                "bridge.kernel.scalar",
                "codec.base",
                "codec.gguf");
        may("bridge.kernel.device", "bridge.kernel", "codec.base", "codec.gguf");
        may(
                "bridge.kernel.ggml",
                "bridge.kernel",
                "bridge.kernel.device",
                "bridge.kernel.scalar",
                "bridge.library",
                "codec.gguf");
        may(
                "bridge.gpu",
                "bridge.kernel",
                "bridge.kernel.device",
                "bridge.kernel.ggml",
                "bridge.library",
                "bridge.make");
        may("bridge.gpu", "bridge.model", "bridge.model.arch", "codec.base");
        may("verticles.cli.swarm", "bridge.gpu", "verticles.api.page");
        may("bridge.cpu", "bridge.library");
        may("verticles.machine", "codec.pipeline");
        List.of("verticles.hub", "verticles.cli.machine", "bench.serving").forEach(user -> may(user, "codec.draft"));
        may("verticles.web", "verticles.disk");
        may("verticles.cli.machine", "verticles.web", "verticles.agents");
        may("verticles.agents", "verticles.config", "verticles.environment");
        may("verticles.launcher", "bridge.vision");
        may("verticles.api.http", "verticles.identity");
        may("verticles.launcher", "verticles.lan");
        may("verticles.cli.common", "bridge.library");
        may("verticles.cli.model", "bridge.library");
        List.of("bridge.kernel", "verticles.config", "verticles.command", "verticles.cli.machine")
                .forEach(user -> may(user, "bridge.cpu"));
        may("bridge.kernel.cuda", "bridge.kernel", "bridge.kernel.device", "codec.base", "codec.gguf");
        may("bridge.kernel.opencl", "bridge.kernel", "bridge.kernel.device", "codec.base", "codec.gguf");
        List.of("device", "cuda", "opencl").forEach(user -> may("bridge.kernel." + user, "bridge.library"));
        may("bridge.library");
        may(
                "bridge.kernel.ffm",
                "bridge.library",
                "bridge.kernel",
                "bridge.kernel.host",
                "bridge.kernel.scalar",
                "bridge.kernel.vector",
                "codec.gguf");
        may("bridge.model", "bridge.kernel", "bridge.kernel.scalar", "bridge.library", "codec.base", "codec.gguf");
        may("bridge.model", "codec.pipeline");
        may("bridge.model.arch", "bridge.model", "bridge.kernel", "codec.base", "codec.gguf");
        may("bridge.model.text", "bridge.model.text.jinja", "codec.base", "codec.gguf");
        may("bridge.expert", "bridge.kernel", "bridge.library", "bridge.model");
        may("bridge.expert", "codec.base", "codec.expert", "codec.gguf");
        may("bridge.model.text.jinja");
        may(
                "bridge.model.text.reply",
                "bridge.model.text",
                "bridge.model.text.grammar",
                "bridge.model.text.jinja",
                "codec.base");
        may("bridge.model.text.grammar", "bridge.model.text", "codec.base");
        may("bridge.model.sampling", "bridge.kernel", "bridge.model.text", "bridge.model.text.grammar", "codec.wire");
        may(
                "bridge.generate",
                "codec.pipeline",
                "bridge.model",
                "bridge.model.arch",
                "bridge.model.text",
                "bridge.model.sampling",
                "bridge.kernel",
                "codec.base",
                "codec.gguf",
                "codec.wire");

        may(
                "bridge.convert",
                "bridge.kernel.scalar",
                "bridge.make",
                "bridge.model",
                "bridge.model.arch",
                "bridge.model.text",
                "codec.base",
                "codec.gguf");
        may("bridge.convert", "bridge.generate", "codec.wire");
        may("verticles.hub", "codec.wire");
        may("verticles.api.ollama", "codec.wire");
        may("verticles.launcher", "codec.gguf", "codec.member", "bridge.model.text", "bridge.model.text.jinja");
        may(
                "bridge.make",
                "bridge.cpu",
                "bridge.library",
                "bridge.kernel.scalar",
                "bridge.model",
                "codec.base",
                "codec.gguf");

        // The library stands on the engine alone, and its adapters on its public classes.
        may("library", "bridge.generate", "bridge.kernel", "bridge.library", "bridge.model", "bridge.model.arch");
        may("library", "bridge.model.text", "bridge.model.text.grammar", "bridge.model.text.jinja");
        may("library", "bridge.model.text.reply", "codec.base", "codec.gguf", "codec.wire");
        may("langchain4j", "library");
        may("springai", "library");

        // The shared rooms, each after those it may use.
        may("verticles.config", "codec.base", "codec.wire");
        may("verticles.identity", "verticles.config", "codec.base", "codec.wire");
        may(
                "verticles.store",
                "bridge.cpu",
                "bridge.hash",
                "bridge.library",
                "bridge.model",
                "codec.base",
                "codec.gguf",
                "codec.metainfo",
                "codec.swarm");
        may(
                "verticles.bus",
                "bridge.library",
                "verticles.identity",
                "codec.base",
                "codec.command",
                "codec.metainfo",
                "codec.wire");
        may("verticles.parts", "verticles.bus", "verticles.store", "codec.base", "codec.expert", "codec.gguf");
        may("verticles.parts", "codec.metainfo", "codec.swarm");
        for (String user : List.of("piecefetcher", "shardloader", "group", "holders")) {
            may("verticles." + user, "verticles.parts");
        }
        may("verticles.scrub", "codec.metainfo");
        may("verticles.inferencestage", "codec.metainfo", "codec.swarm");
        may("verticles.driver", "codec.base");
        may("verticles.api.entrance", "verticles.driver", "codec.people");
        may("verticles.order", "codec.base", "codec.member", "codec.wire", "verticles.peer");
        for (String user : List.of(
                "bus",
                "membership",
                "forecast",
                "api.entrance",
                "api.page",
                "models",
                "machine",
                "cli.machine",
                "cli.swarm")) {
            may("verticles." + user, "verticles.order");
        }
        may("verticles.api.http", "verticles.torrent.tcp");
        may("verticles.disk", "codec.base");
        for (String user : List.of(
                "cli.files",
                "cli.model",
                "cli.swarm",
                "coordinator",
                "demo",
                "dht",
                "hub",
                "inferencestage",
                "launcher",
                "membership",
                "proof",
                "store")) {
            may("verticles." + user, "verticles.disk");
        }
        may("verticles.web", "verticles.config", "codec.base");
        may(
                "verticles.hub",
                "verticles.config",
                "verticles.web",
                "bridge.convert",
                "bridge.kernel.scalar",
                "bridge.make",
                "bridge.model.arch",
                "codec.base",
                "codec.gguf",
                "codec.metainfo");
        may("verticles.lan", "codec.base", "codec.wire", "bridge.library");
        may("verticles.lab", "codec.base");
        may("verticles.peer", "verticles.identity", "codec.base", "codec.wire");
        for (String user :
                List.of("verticles.quic", "verticles.launcher", "verticles.client", "verticles.cli", "bench.race")) {
            may(user, "verticles.peer");
        }
        may("verticles.quic", "bridge.library", "verticles.identity", "codec.base", "codec.wire");
        may("verticles.quic", "verticles.driver", "codec.relay");
        may("verticles.launcher", "codec.relay", "codec.dht", "verticles.client", "verticles.torrent.webrtc");

        // The verticles: shared rooms, logic, and never one another.
        for (String verticle : VERTICLES) {
            may(
                    verticle,
                    "verticles.config",
                    "verticles.bus",
                    "verticles.driver",
                    "verticles.peer",
                    "codec.base",
                    "codec.wire");
            if (!List.of("verticles.dht", "verticles.wake").contains(verticle)) {
                may(verticle, "verticles.store");
            }
        }
        may("verticles.dht", "verticles.identity", "codec.dht");
        may("verticles.api.entrance", "codec.base", "codec.member", "codec.residency", "codec.wire");
        may("verticles.api.entrance", "verticles.api.http", "verticles.bus", "verticles.config", "verticles.identity");
        may("verticles.api.entrance", "verticles.lan", "verticles.membership", "verticles.peer");
        may("verticles.api", "verticles.api.entrance", "verticles.identity");
        may("verticles.launcher", "verticles.api.entrance");
        may("verticles.identity", "verticles.disk");
        may("verticles.tracker", "verticles.identity");
        may("verticles.config", "codec.metainfo");
        may("codec.bittorrent", "codec.base", "codec.metainfo", "codec.swarm");
        may("verticles.torrent.spi", "codec.base", "codec.metainfo");
        may("verticles.torrent.tcp", "verticles.torrent.spi", "codec.base");
        may("verticles.torrent", "verticles.torrent.spi", "verticles.torrent.tcp", "verticles.hub");
        may("verticles.torrent", "codec.bittorrent", "codec.metainfo", "codec.swarm");
        may("verticles.cli", "verticles.torrent");
        may("verticles.torrent", "verticles.torrent.webrtc");
        may(
                "verticles.torrent.webrtc",
                "verticles.torrent.spi",
                "verticles.config",
                "verticles.driver",
                "verticles.web");
        may("verticles.torrent.webrtc", "bridge.library", "codec.base", "codec.metainfo", "codec.tracker");
        may("verticles.torrent", "verticles.torrent.announce", "verticles.torrent.mainline");
        may("verticles.torrent", "verticles.torrent.udp", "verticles.torrent.utp", "verticles.torrent.mse");
        may("verticles.wake", "verticles.lan", "codec.wake");
        may("codec.courtesy", "codec.base");
        may("verticles.power", "bridge.cpu", "bridge.library", "codec.command", "codec.courtesy");
        List.of("bridge.kernel.host", "verticles.inferencestage").forEach(user -> may(user, "bridge.cpu"));
        may("verticles.torrent.udp", "verticles.driver", "codec.base");
        may("verticles.torrent.webrtc", "verticles.torrent.tcp");
        may("verticles.tracker", "verticles.torrent.tcp");
        may("verticles.torrent.mse", "verticles.torrent.spi", "codec.base");
        may("verticles.torrent.utp", "verticles.torrent.spi", "verticles.torrent.udp", "verticles.driver");
        may("verticles.torrent.utp", "codec.base", "codec.utp");
        may("verticles.torrent.mainline", "verticles.torrent.spi", "verticles.torrent.udp", "verticles.driver");
        may("verticles.torrent.mainline", "codec.base", "codec.mainline");
        may("verticles.torrent.announce", "verticles.torrent.spi", "verticles.torrent.udp", "verticles.driver");
        may("verticles.torrent.announce", "verticles.web", "codec.base", "codec.tracker");
        may(
                "verticles.tracker",
                "verticles.config",
                "verticles.driver",
                "codec.base",
                "codec.metainfo",
                "codec.tracker");
        may("verticles.pieceserver", "codec.gguf", "codec.swarm", "codec.metainfo");
        may("verticles.piecefetcher", "verticles.hub", "verticles.web", "codec.gguf", "codec.swarm", "codec.metainfo");
        may("verticles.shardloader", "codec.command", "codec.dht", "codec.gguf", "codec.metainfo", "bridge.model");
        may(
                "verticles.inferencestage",
                "bridge.generate",
                "codec.command",
                "codec.gguf",
                "codec.pipeline",
                "bridge.kernel",
                "bridge.model",
                "bridge.model.arch",
                "bridge.model.text",
                "bridge.model.sampling");
        may("verticles.inferencestage", "bridge.expert", "codec.expert", "verticles.experts");
        may("codec.holders", "codec.base", "codec.expert", "codec.metainfo");
        for (String user : List.of(
                "codec.command",
                "codec.pipeline",
                "verticles.bus",
                "verticles.config",
                "verticles.piecefetcher",
                "verticles.cli.swarm")) {
            may(user, "codec.expert");
        }
        may("codec.pipeline", "codec.command", "codec.gguf");
        may("verticles.shardloader", "codec.expert", "verticles.experts");
        may(
                "verticles.experts",
                "verticles.bus",
                "verticles.config",
                "verticles.peer",
                "verticles.store",
                "codec.base",
                "codec.wire");
        may("verticles.holders", "verticles.experts", "bridge.model.arch", "codec.gguf");
        for (String user : List.of("verticles.experts", "verticles.holders")) {
            may(
                    user,
                    "bridge.expert",
                    "bridge.kernel",
                    "bridge.model",
                    "codec.command",
                    "codec.expert",
                    "codec.holders",
                    "codec.metainfo",
                    "codec.swarm");
        }
        may("verticles.coordinator", "codec.expert");
        may("verticles.command", "codec.command", "codec.metainfo");
        may("verticles.guard", "codec.command");
        may("verticles.link", "codec.metainfo");
        may("verticles.cli", "codec.swarm");
        may("verticles.launcher", "codec.metainfo");
        may("verticles.machine", "verticles.link", "verticles.driver", "verticles.store", "codec.metainfo");
        may("verticles.demo", "codec.gguf", "codec.expert", "bridge.model");
        may("verticles.shardloader", "verticles.hub");
        may("bridge.vision", "bridge.kernel", "bridge.kernel.host", "bridge.model", "bridge.model.text");
        may("bridge.vision", "bridge.kernel.device", "codec.base", "codec.gguf");
        may("bridge.generate", "bridge.vision");
        may("verticles.hub", "bridge.vision", "bridge.model");
        may("verticles.image", "bridge.vision", "verticles.web", "codec.base");
        may("verticles.projector", "bridge.kernel", "bridge.model", "bridge.vision");
        may("verticles.coordinator", "bridge.kernel", "bridge.vision", "verticles.image");
        may("verticles.cli", "bridge.vision", "verticles.image");
        may("verticles.fileserver", "codec.metainfo", "verticles.sending");
        may("verticles.sending", "codec.base", "verticles.bus", "verticles.config");
        may("verticles.push", "codec.metainfo", "codec.swarm");
        may(
                "verticles.coordinator",
                "bridge.model.text.jinja",
                "codec.command",
                "codec.dht",
                "codec.gguf",
                "codec.metainfo",
                "codec.pipeline",
                "bridge.generate",
                "bridge.model",
                "bridge.model.arch",
                "bridge.model.sampling",
                "bridge.model.text",
                "bridge.model.text.grammar");

        may("verticles.bus", "bridge.model.text.reply");
        may("verticles.coordinator", "bridge.model.text.reply");
        may("verticles.cli", "bridge.model.text.reply");
        // The HTTP server: three shared layers, and one package for each vendor, which knows no other.
        may("verticles.api.http", "verticles.bus", "verticles.config", "codec.base");
        may("verticles.api.routing", "verticles.api.http", "verticles.bus", "verticles.config", "verticles.peer");
        may("verticles.api.routing", "codec.base", "codec.dht", "codec.member", "codec.wire");
        may("verticles.api.generation", "verticles.api.http", "verticles.api.routing", "verticles.bus");
        may(
                "verticles.api.generation",
                "bridge.model.text.grammar",
                "bridge.model.text.reply",
                "codec.base",
                "codec.wire");
        may("verticles.api", "verticles.api.http", "verticles.api.routing", "verticles.api.generation");
        may("verticles.api.page", "verticles.api.http", "verticles.api.routing", "verticles.bus", "verticles.config");
        may("verticles.api.page", "codec.base", "codec.command", "codec.metainfo", "codec.wire");
        may("verticles.api", "verticles.api.page");
        may("verticles.api", "verticles.store");
        may("verticles.api.page", "codec.tracker", "verticles.sending", "verticles.store");
        for (String vendor : List.of("openai", "anthropic", "ollama", "llamacpp")) {
            String routes = "verticles.api." + vendor;
            may(routes, "verticles.api.http", "verticles.api.routing", "verticles.api.generation");
            may(routes, "verticles.bus", "codec.base");
            may("verticles.api", routes);
        }
        may("verticles.api.embeddings", "verticles.api.http", "verticles.api.routing", "verticles.bus");
        may("verticles.api.embeddings", "bridge.model", "codec.wire");
        may("verticles.api", "verticles.api.embeddings");
        may("verticles.document.layout");
        List.of("verticles.machine", "verticles.cli.swarm").forEach(user -> may(user, "verticles.install"));
        may(
                "verticles.install",
                "verticles.bus",
                "verticles.progress",
                "verticles.peer",
                "verticles.membership",
                "verticles.order",
                "verticles.service",
                "codec.base",
                "codec.member",
                "codec.wire");
        List.of("verticles.install", "verticles.service").forEach(user -> may(user, "bridge.library"));
        may("verticles.gpu", "bridge.gpu", "bridge.kernel", "bridge.kernel.ggml", "verticles.config");
        may("verticles.gpu", "verticles.environment", "verticles.order");
        List.of("launcher", "machine", "cli.machine", "cli.swarm")
                .forEach(user -> may("verticles." + user, "verticles.gpu"));
        may("verticles.machine", "bridge.library");
        may("verticles.api", "verticles.api.kept");
        may("codec.kept", "codec.base", "codec.member", "codec.wire");
        may("verticles.api.kept", "codec.residency");
        may("verticles.api.kept", "codec.kept", "codec.member", "verticles.driver", "verticles.trace");
        may("verticles.api.kept", "verticles.api.openai");
        List.of("verticles.api", "verticles.api.routing").forEach(user -> may(user, "verticles.api.requests"));
        may("verticles.api.requests", "codec.base", "codec.member", "codec.people", "codec.residency", "codec.wire");
        may("verticles.api.requests", "verticles.api.http", "verticles.bus", "verticles.membership");
        may("verticles.api.requests", "codec.models", "verticles.order", "verticles.peer");
        may(
                "verticles.api.kept",
                "verticles.api.http",
                "verticles.membership",
                "codec.people",
                "bridge.model.text.reply",
                "verticles.peer",
                "verticles.api.routing",
                "verticles.bus",
                "verticles.client",
                "codec.base",
                "codec.serving",
                "codec.wire");
        List.of("bridge.convert", "bridge.generate").forEach(user -> may(user, "bridge.model.text.jinja"));
        may("verticles.document", "verticles.document.layout", "verticles.config", "codec.base");
        may("verticles.cli.model", "verticles.document");
        may(
                "bench.documents",
                "bench.report",
                "verticles.document.layout",
                "verticles.document",
                "verticles.cli.files",
                "bridge.model",
                "bridge.model.text",
                "codec.gguf");
        List.of("verticles.api", "verticles.api.openai").forEach(user -> may(user, "codec.serving"));
        may("verticles.forecast", "codec.base", "codec.expert", "codec.gguf", "codec.pipeline", "verticles.hub");
        may("verticles.forecast", "bridge.generate", "bridge.model", "bridge.model.arch");
        List.of("verticles.api", "verticles.cli.machine", "verticles.cli.model", "verticles.cli.swarm")
                .forEach(user -> may(user, "verticles.forecast"));
        may("verticles.api.generation", "verticles.document", "verticles.driver");
        may("verticles.api.http", "verticles.driver");
        may("verticles.api.openai", "verticles.driver");

        may("verticles.trace", "verticles.config", "codec.base", "codec.wire");
        for (String traced : List.of("api", "api.http", "api.embeddings", "api.generation", "coordinator")) {
            may("verticles." + traced, "verticles.trace", "codec.wire");
        }
        may("verticles.inferencestage", "verticles.trace");
        may("verticles.launcher", "verticles.trace");

        Set<String> belowCoordinator = new TreeSet<>(ARROWS.get("verticles.coordinator"));
        for (String subject : COORDINATOR_SUBJECTS) {
            may("verticles.coordinator." + subject, belowCoordinator.toArray(String[]::new));
            may("verticles.coordinator", "verticles.coordinator." + subject);
            belowCoordinator.add("verticles.coordinator." + subject);
        }

        // What puts processes together.
        may("verticles.launcher", VERTICLES.toArray(String[]::new));
        may(
                "verticles.launcher",
                "verticles.config",
                "verticles.identity",
                "verticles.store",
                "verticles.bus",
                "verticles.quic",
                "codec.base",
                "codec.metainfo",
                "codec.wire");
        may("verticles.launcher", "bridge.hash", "bridge.library", "verticles.membership");
        may("verticles.membership", "verticles.bus", "verticles.config", "verticles.identity", "verticles.peer");
        may("verticles.membership", "codec.base", "verticles.driver", "codec.dht", "codec.member", "codec.wire");
        may("verticles.identity", "codec.member");
        may("verticles.bus", "verticles.peer");
        may("verticles.api", "codec.command");
        may(
                "verticles.machine",
                "verticles.launcher",
                "verticles.membership",
                "verticles.api.routing",
                "verticles.client");
        may(
                "verticles.machine",
                "verticles.bus",
                "verticles.config",
                "verticles.identity",
                "verticles.peer",
                "verticles.quic");
        may("verticles.cli.swarm", "verticles.lan");
        may("verticles.launcher", "verticles.tracker", "verticles.client");
        may("verticles.machine", "codec.metainfo");
        may(
                "verticles.machine",
                "verticles.lan",
                "bridge.vision",
                "codec.base",
                "codec.command",
                "codec.member",
                "codec.wire");
        may("verticles.cli.swarm", "verticles.membership", "verticles.machine", "codec.command", "codec.member");
        may("verticles.cli.common", "codec.member");
        may("verticles.service", "verticles.config", "verticles.disk");
        may("verticles.cli.swarm", "verticles.service");
        may("verticles.service", "codec.base", "bridge.library");
        may("verticles.cli", "verticles.service");
        may("verticles.machine", "verticles.disk");
        may(
                "verticles.client",
                "verticles.identity",
                "verticles.quic",
                "codec.base",
                "codec.dht",
                "codec.metainfo",
                "codec.wire");
        may("verticles.demo", "verticles.client", "verticles.config", "codec.base", "codec.wire");
        // The command line also fetches and seeds without a cluster, and its doctor measures as a node would.
        may("verticles.cli", "verticles.piecefetcher", "verticles.pieceserver", "verticles.inferencestage");
        may("verticles.cli", "verticles.fileserver", "verticles.push", "verticles.hub", "verticles.web");
        may(
                "verticles.cli",
                "verticles.launcher",
                "verticles.demo",
                "verticles.client",
                "verticles.config",
                "verticles.identity",
                "verticles.store",
                "verticles.bus",
                "verticles.quic",
                "codec.base",
                "codec.gguf",
                "codec.metainfo",
                "codec.wire",
                "bridge.convert",
                "bridge.generate",
                "bridge.hash",
                "bridge.library",
                "bridge.kernel",
                "bridge.make",
                "bridge.model",
                "bridge.model.arch",
                "bridge.model.text",
                "bridge.model.text.jinja",
                "bridge.model.text.grammar",
                "bridge.model.sampling",
                "codec.dht",
                "codec.gguf",
                "codec.pipeline");

        // The command line's packages, each after those it may use. Those with commands may use what the entry may.
        Set<String> belowCli = Set.copyOf(ARROWS.get("verticles.cli"));
        may("verticles.cli.common", "codec.base");
        may("verticles.cli.files", "verticles.cli.common", "verticles.power");
        may("verticles.cli.model", "verticles.cli.common", "verticles.cli.files");
        may("verticles.cli.machine", "verticles.config", "verticles.membership", "verticles.machine", "codec.member");
        may("verticles.cli.machine", "verticles.cli.common", "codec.base");
        may("verticles.cli.machine", "verticles.hub", "codec.expert", "codec.gguf", "codec.pipeline");
        may("verticles.cli.machine", "bridge.generate", "bridge.model", "bridge.model.arch");
        may("verticles.cli.machine", "verticles.inferencestage");
        may("verticles.machine", "codec.gguf");
        may("verticles.inferencestage", "bridge.make");
        List.of("api", "api.routing", "coordinator.model").forEach(user -> may("verticles." + user, "verticles.hub"));
        may("verticles.cli.model", "verticles.api.ollama");
        may("verticles.api.ollama", "verticles.hub");
        may("verticles.cli.model", "verticles.cli.machine", "verticles.membership");
        may("verticles.cli.swarm", "verticles.cli.machine", "bridge.kernel.ggml");
        may("verticles.cli.common", "bridge.kernel");
        may("verticles.cli.swarm", "verticles.cli.common", "verticles.cli.files", "verticles.cli.model");
        for (String commands : List.of("verticles.cli.files", "verticles.cli.model", "verticles.cli.swarm")) {
            may(commands, belowCli.toArray(String[]::new));
            may("verticles.cli", commands);
        }
        may("verticles.cli", "verticles.cli.common");
        may("verticles.demo", "verticles.cli.common");

        // Benches measure the whole: the list of them, then each kind.
        may(
                "bench",
                "bench.gpu",
                "bench.micro",
                "bench.precision",
                "bench.documents",
                "bench.race",
                "bench.report",
                "bench.scale",
                "bench.serving",
                "verticles.cli",
                "verticles.config");
        may("bench.report");
        may("bench", "bench.nat", "bench.experts");
        may("bench.experts", "bridge.expert", "bridge.generate", "bridge.kernel", "bridge.model", "bridge.model.arch");
        may("bench.experts", "codec.expert", "codec.gguf", "codec.wire", "verticles.cli", "verticles.inferencestage");
        may("bench.experts", "bench.race", "bench.serving", "bench.report", "bridge.make");
        may("bench.experts", "codec.command", "codec.holders", "verticles.experts", "verticles.lab");
        may("bench.nat", "bench.report", "verticles.cli", "verticles.identity", "verticles.peer", "verticles.quic");
        may("bench.nat", "codec.base", "codec.wire");
        may("bench.precision", "bench.report", "bridge.generate", "bridge.kernel", "bridge.model", "bridge.model.arch");
        may("bench.precision", "codec.base", "codec.gguf", "codec.wire", "verticles.config");
        may("bench.precision", "bridge.model.text", "verticles.cli.files");
        may("bench.scale", "bench.report", "codec.base", "codec.dht.world", "codec.swarm.world", "codec.wire");
        may("bench.scale", "verticles.bus", "verticles.dht", "verticles.identity", "verticles.quic");
        may("bench.serving", "bench.race", "bench.report", "bridge.make", "verticles.cli", "verticles.config");
        may("bench.serving", "verticles.cli.files", "verticles.lab", "bridge.model", "codec.base", "codec.gguf");
        may("bench.race", "verticles.cli.files", "verticles.lab");
        may("bench.race", "bridge.kernel.ffm", "bridge.kernel.host", "bridge.kernel.scalar", "bridge.library");
        may("bench.micro", "bench.report", "bridge.hash", "bridge.kernel", "codec.gguf", "codec.metainfo");
        may(
                "bench.gpu",
                "bench.report",
                "bridge.kernel",
                "bridge.kernel.device",
                "bridge.kernel.host",
                "bridge.kernel.scalar",
                "bridge.make",
                "bridge.model",
                "bridge.model.arch",
                "codec.base",
                "codec.gguf");
        may(
                "bench.race",
                "bench.report",
                "verticles.cli",
                "bridge.kernel",
                "bridge.make",
                "bridge.model",
                "bridge.model.arch",
                "codec.base",
                "codec.gguf");
        may("bench.race", "bridge.hash", "codec.wire", "verticles.bus", "verticles.config", "verticles.identity");
        may("bench.race", "verticles.hub", "verticles.piecefetcher", "verticles.quic", "verticles.store");

        may("verticles.progress");
        for (String user : List.of(
                "bus", "store", "hub", "models", "api.ollama", "cli.common", "cli.files", "cli.machine", "cli.model")) {
            may("verticles." + user, "verticles.progress");
        }
        may(
                "verticles.testbed",
                "bridge.cpu",
                "verticles.cli",
                "verticles.cli.common",
                "verticles.cli.files",
                "verticles.config",
                "verticles.identity",
                "verticles.lab",
                "verticles.machine",
                "verticles.service");
        may("bench.serving", "verticles.testbed");
        may("bench.report", "verticles.cli");
        may("verticles.launcher", "codec.command");
        may("verticles.machine", "verticles.api", "verticles.api.entrance", "verticles.dht");
        may("bench.nat", "verticles.lab", "verticles.testbed");

        may("verticles.environment", "bridge.cpu", "bridge.library", "verticles.config", "verticles.identity");
        for (String user : List.copyOf(ARROWS.keySet())) {
            if (user.matches("bench.*|verticles\\.(?!config|identity|disk).*")) {
                may(user, "verticles.environment");
            }
        }
        may("verticles.cli", "bridge.cpu");
        may("verticles.cli.common", "verticles.config");
    }

    private static JavaClasses house;

    private static void may(String from, String... to) {
        ARROWS.computeIfAbsent(from, _ -> new TreeSet<>()).addAll(List.of(to));
    }

    /** @param violations of the classes given, one line each; empty if the rule holds */
    private record Rule(String name, Function<JavaClasses, List<String>> violations) {
        @Override
        public String toString() {
            return name;
        }
    }

    static List<Rule> rules() {
        return List.of(
                new Rule("packages use only those that they may", HouseTest::crossings),
                new Rule(
                        "a name says what a class is for",
                        classes -> classes.stream()
                                .filter(each ->
                                        each.getSimpleName().matches(".*(Utils?|Helper|(?<!Trust)Manager|Impl)"))
                                .map(JavaClass::getName)
                                .toList()),
                new Rule("text does not depend on the default locale", HouseTest::defaultLocaleCalls),
                new Rule("only the environment reaches for the process", HouseTest::globalUses),
                alone(
                        "the inside of a running machine",
                        name -> name.matches(
                                "shoal\\.verticles\\.launcher\\.(Machine\\$Running|LocalCoordinators|CoordinatorConfig|Part)"),
                        "verticles.launcher",
                        "verticles.machine",
                        "bench"),
                alone("Bouncy Castle", under("org.bouncycastle"), "verticles.identity"),
                alone(
                        "Netty",
                        under("io.netty").and(under("io.netty.buffer").negate()),
                        "verticles.lan",
                        "verticles.environment",
                        "verticles.testbed",
                        "verticles.quic",
                        "verticles.torrent.tcp",
                        "verticles.torrent.webrtc"),
                alone(
                        "Netty's buffers",
                        under("io.netty.buffer"),
                        "verticles.lan",
                        "verticles.testbed",
                        "verticles.quic",
                        "verticles.peer",
                        "verticles.torrent.tcp"),
                alone(
                        "Vert.x QUIC and its inner classes",
                        name -> name.startsWith("io.vertx.core.net.Quic")
                                || name.matches("io\\.vertx\\..*\\.(impl|internal)\\..*"),
                        "verticles.bus",
                        "verticles.quic",
                        "verticles.torrent.tcp"),
                alone("Hazelcast", under("com.hazelcast").or(under("io.vertx.spi.cluster")), "verticles.bus"),
                alone("the Vector API", under("jdk.incubator.vector"), "bridge.kernel.vector", "bridge.hash"),
                alone("Vert.x Web", under("io.vertx.ext.web"), "verticles.api"),
                alone("OpenTelemetry", under("io.opentelemetry"), "verticles.trace"),
                alone("Micrometer", under("io.micrometer"), "verticles.api"),
                alone("picocli", under("picocli"), "verticles.cli", "bench"),
                alone(
                        "image decoding",
                        under("javax.imageio")
                                .or(under("java.awt")
                                        .and(under("java.awt.geom")
                                                .or("java.awt.Shape"::equals)
                                                .negate())),
                        "verticles.image"),
                alone("webrtc-java", under("dev.onvoid"), "verticles.torrent.webrtc"),
                alone("PDFBox", under("org.apache.pdfbox").or(under("org.apache.fontbox")), "verticles.document"),
                alone("docx4j", under("org.docx4j"), "verticles.document"),
                alone("jsoup", under("org.jsoup"), "verticles.document"),
                alone("Mime4j", under("org.apache.james"), "verticles.document"),
                alone("jmDNS", under("javax.jmdns"), "verticles.lan"),
                alone("the QR encoder", under("io.nayuki"), "verticles.cli.common", "verticles.api.page"),
                alone("JLine", under("org.jline"), "verticles.cli.common", "verticles.cli.model"),
                alone("Logback", under("ch.qos.logback"), "verticles.cli"),
                alone("the schema validator", under("com.networknt"), "verticles.config"),
                alone(
                        "Jackson",
                        under("tools.jackson"),
                        "codec.command",
                        "bridge.convert",
                        "bridge.model.text",
                        "library",
                        "langchain4j",
                        "verticles",
                        "bench"),
                libraryNever(
                        "libraries but Jackson",
                        name -> name.contains(".")
                                && !name.matches("(java|shoal|org\\.jspecify|tools\\.jackson)\\..*")),
                libraryNever(
                        "log and prints nothing",
                        name -> name.matches("java\\.(util\\.logging\\..*|lang\\.System\\$Logger|io\\.PrintStream)")),
                alone("Vert.x", under("io.vertx"), "verticles", "bench"),
                alone("a logger", under("org.slf4j"), "verticles", "bench"),
                alone("JMH", under("org.openjdk.jmh"), "bench"),
                codecNever(
                        "threads",
                        under("java.util.concurrent")
                                .or(
                                        Set.of("java.lang.Thread", "java.util.Timer", "java.lang.ProcessBuilder")
                                                ::contains)),
                codecNever(
                        "files",
                        under("java.nio.file")
                                .or(under("java.nio.channels"))
                                .or(name -> name.matches("java\\.io\\.(.*File.*|Reader|Writer|PrintStream|Console)"))),
                codecNever(
                        "sockets",
                        name -> name.startsWith("java.net.")
                                && !Set.of("java.net.URI", "java.net.URLEncoder", "java.net.URLDecoder")
                                        .contains(name)),
                codecNever(
                        "libraries",
                        name -> !name.matches("(java|shoal|org\\.jspecify|tools\\.jackson)\\..*")
                                && name.contains(".")),
                codecNever("loggers", name -> name.startsWith("java.util.logging") || name.contains("System$Logger")),
                new Rule(
                        "codec asks no clock and no chance of its own",
                        classes -> calls(
                                classes,
                                call -> call.matches("java\\.lang\\.System\\.(nanoTime|currentTimeMillis|getenv|exit)")
                                        || call.matches("java\\.time\\.[A-Za-z]+\\.(now|system.*)")
                                        || call.matches("java\\.lang\\.Math\\.random|java\\.util\\.UUID\\.randomUUID")
                                        || call.matches("java\\.util\\.Random\\.<init>")
                                        || call.matches("java\\.security\\.SecureRandom\\..*")
                                        || call.matches("java\\.util\\.random\\.RandomGenerator\\.(of|getDefault)"))));
    }

    @BeforeAll
    static void readClasses() {
        List<Path> roots = MODULES.stream()
                .map(module -> repository().resolve(module).resolve("target/classes"))
                .toList();
        for (Path root : roots) {
            assertTrue(Files.isDirectory(root), root + " is missing: build all modules first");
        }
        house = new ClassFileImporter()
                .withImportOption(location -> !location.contains("/picocli/")) // compiled beside us
                .importPaths(roots);
        assertTrue(house.size() > 300, "only " + house.size() + " classes were read");
    }

    @ParameterizedTest
    @MethodSource("rules")
    void holds(Rule rule) {
        List<String> violations = rule.violations().apply(house);
        assertTrue(violations.isEmpty(), () -> rule + ":\n" + String.join("\n", violations));
    }

    /** One class that breaks every rule: a rule that lets it pass would let anything pass. */
    @ParameterizedTest
    @MethodSource("rules")
    void canBeBroken(Rule rule) {
        JavaClasses trespasser = new ClassFileImporter().importClasses(TrespasserManager.class);
        assertFalse(rule.violations().apply(trespasser).isEmpty(), rule + " does not see " + TrespasserManager.class);
    }

    @Test
    void everyPackageHasItsLine() {
        Set<String> found = house.stream()
                .map(JavaClass::getPackageName)
                .filter(name -> !name.endsWith("jmh_generated"))
                .map(HouseTest::room)
                .collect(Collectors.toCollection(TreeSet::new));
        assertEquals(found, ARROWS.keySet(), "packages that there are, and those with a line in this test");
    }

    /** An arrow that points up could not be compiled, and a package in two modules would hide one. */
    @Test
    void everyPackageLiesInOneModuleAndMayUseNoneAboveIt() {
        var floors = new TreeMap<String, Integer>();
        var wrong = new TreeSet<String>();
        for (JavaClass each : house) {
            Path file = Path.of(each.getSource().orElseThrow().getUri());
            int floor = IntStream.range(0, MODULES.size())
                    .filter(i ->
                            file.startsWith(repository().resolve(MODULES.get(i)).normalize()))
                    .findFirst()
                    .orElseThrow();
            String room = room(each.getPackageName());
            if (floors.computeIfAbsent(room, _ -> floor) != floor) {
                wrong.add(room + " lies in two modules");
            }
        }
        ARROWS.forEach((from, targets) -> targets.stream()
                .filter(to -> floors.getOrDefault(to, 0) > floors.getOrDefault(from, MODULES.size()))
                .forEach(to -> wrong.add(from + " may use " + to + ", which lies in a module above it")));
        assertEquals(Set.of(), wrong);
    }

    @Test
    void everyPackageSaysItsJobAndIsNullMarked() throws IOException {
        var wrong = new ArrayList<String>();
        for (String module : MODULES) {
            Path root = repository().resolve(module).resolve("src/main/java");
            try (Stream<Path> files = Files.walk(root)) {
                Set<Path> packages = files.filter(file -> file.toString().endsWith(".java"))
                        .map(Path::getParent)
                        .collect(Collectors.toCollection(TreeSet::new));
                for (Path each : packages) {
                    Path info = each.resolve("package-info.java");
                    String text = Files.exists(info) ? Files.readString(info) : "";
                    if (!text.startsWith("/**") || !text.contains("@NullMarked")) {
                        wrong.add(root.relativize(each) + " has no package-info.java with a sentence and @NullMarked");
                    }
                }
            }
        }
        assertEquals(List.of(), wrong);
    }

    // ------------------------------------------------------------------------------------------ how rules read classes

    static Path repository() {
        return Path.of(System.getProperty("shoal.repository", ".")).toAbsolutePath();
    }

    /**
     * The package {@code codec.internal.X} is the unreleased part of {@code codec.X}, and likewise in the bridge. Placement's released classes
     * lie in {@code codec.pipeline}.
     */
    private static String room(String packageName) {
        return packageName
                .replaceFirst("^shoal\\.", "")
                .replace("codec.internal.placement", "codec.pipeline")
                .replaceFirst("^(codec|bridge)\\.internal\\.", "$1.");
    }

    private static String targetOf(Dependency dependency) {
        return dependency.getTargetClass().getBaseComponentType().getName();
    }

    private static Stream<Dependency> uses(JavaClasses classes) {
        return classes.stream()
                .filter(each -> !each.getPackageName().endsWith("jmh_generated"))
                .flatMap(each -> each.getDirectDependenciesFromSelf().stream());
    }

    private static List<String> crossings(JavaClasses classes) {
        return uses(classes)
                .filter(use -> targetOf(use).startsWith("shoal."))
                .filter(use -> !use.getTargetClass().isEquivalentTo(Internal.class))
                .filter(use -> {
                    String from = room(use.getOriginClass().getPackageName());
                    String to = room(use.getTargetClass().getBaseComponentType().getPackageName());
                    return !from.equals(to)
                            && !ARROWS.getOrDefault(from, Set.of()).contains(to);
                })
                .map(Dependency::getDescription)
                .sorted()
                .toList();
    }

    private static Predicate<String> under(String packageName) {
        return name -> name.startsWith(packageName + ".");
    }

    /** @param rooms packages; what lies below them is meant too */
    private static Rule alone(String what, Predicate<String> library, String... rooms) {
        return new Rule(
                what + " is used in " + String.join(", ", rooms) + " alone",
                classes -> uses(classes)
                        .filter(use -> library.test(targetOf(use)))
                        .filter(use -> Stream.of(rooms).noneMatch(room -> {
                            String from = room(use.getOriginClass().getPackageName());
                            return from.equals(room) || from.startsWith(room + ".");
                        }))
                        .map(Dependency::getDescription)
                        .sorted()
                        .toList());
    }

    private static Rule codecNever(String what, Predicate<String> forbidden) {
        return never("codec has no " + what, "shoal\\.codec\\..*", forbidden);
    }

    /** The library's users choose their own frameworks and logging, and they get the codec with it. */
    private static Rule libraryNever(String what, Predicate<String> forbidden) {
        return never("the library has no " + what, "shoal\\.(library|codec\\..*)", forbidden);
    }

    private static Rule never(String name, String packages, Predicate<String> forbidden) {
        return new Rule(
                name,
                classes -> uses(classes)
                        .filter(use -> use.getOriginClass().getPackageName().matches(packages))
                        .filter(use -> forbidden.test(targetOf(use)))
                        .map(Dependency::getDescription)
                        .sorted()
                        .toList());
    }

    /** Calls and method references that format, parse or fold case, and are given no locale. */
    private static List<String> defaultLocaleCalls(JavaClasses classes) {
        Pattern sensitive = Pattern.compile(String.join(
                "|",
                "java\\.lang\\.String\\.(format|formatted|toLowerCase|toUpperCase)",
                "java\\.io\\.(PrintStream|PrintWriter|Console)\\.(format|printf)",
                "java\\.text\\.(\\w+Format(Symbols)?|Collator)\\.(<init>|get\\w*Instance)",
                "java\\.text\\.MessageFormat\\.format",
                "java\\.time\\.format\\.\\w+\\.(ofPattern|ofLocalized\\w+|toFormatter)",
                "java\\.util\\.((Formatter|Scanner)\\.<init>|Calendar\\.getInstance|Locale\\.getDefault)"));
        return classes.stream()
                .filter(each -> !each.getPackageName().endsWith("jmh_generated"))
                .flatMap(each -> each.getCodeUnitAccessesFromSelf().stream())
                .filter(call -> sensitive
                        .matcher(call.getTargetOwner().getName() + "." + call.getName())
                        .matches())
                .filter(call -> !call.getTarget().getFullName().contains("java.util.Locale,")
                        && !call.getTarget().getFullName().endsWith("java.util.Locale)"))
                .map(call -> call.getDescription())
                .sorted()
                .toList();
    }

    /**
     * Variables, streams, hooks, the exit, the throttle and the user's secret come from an {@code Environment}. Exempt are the entry points of
     * processes, and the loading of native libraries, which a process has only once.
     */
    private static List<String> globalUses(JavaClasses classes) {
        Pattern global = Pattern.compile(String.join(
                "|",
                "java\\.lang\\.System\\.(in|out|err|(getenv|console|exit|setIn|setOut|setErr)\\(.*)",
                "java\\.lang\\.Runtime\\.(exit|halt|\\w+ShutdownHook)\\(.*",
                "java\\.nio\\.file\\.Files\\.createTemp\\w+\\(java\\.lang\\.String.*",
                "shoal\\..*\\.(Environment\\.ofProcess|LocalSecret\\.ofUser|ProcessEnd\\.exit|cpu\\.Throttle\\.limit)\\(.*",
                "shoal\\..*\\.QuicEndpoint\\$Settings\\.<init>\\((?!.*LocalSecret).*"));
        Pattern exempt = Pattern.compile(String.join(
                "|",
                "(bench|verticles\\.(environment|testbed))\\..*",
                "verticles\\.(cli\\.(Main|Relaunch|WindowsChild)|document\\.ReaderMain)",
                "bridge\\.(library|gpu|kernel\\.(cuda|opencl))\\..*|bridge\\.kernel\\.(device\\.KernelCache|ggml\\.GgmlFiles)",
                // These have the defaults for tests and benches that make no environment.
                "verticles\\..*\\.(LocalSecret|QuicEndpoint\\$Settings|ConsoleLog\\$StandardError)"));
        return classes.stream()
                .filter(each -> !exempt.matcher(room(each.getName())).matches())
                .flatMap(each -> each.getAccessesFromSelf().stream())
                .filter(use -> global.matcher(use.getTarget().getFullName()).matches())
                .map(use -> use.getDescription())
                .sorted()
                .toList();
    }

    private static List<String> calls(JavaClasses classes, Predicate<String> forbidden) {
        return classes.stream()
                .filter(each -> each.getPackageName().startsWith("shoal.codec."))
                .flatMap(each -> each.getCodeUnitAccessesFromSelf().stream())
                .filter(call -> forbidden.test(
                        call.getTargetOwner().getName() + "." + call.getTarget().getName()))
                .map(Object::toString)
                .sorted()
                .toList();
    }

    /** All below this path, but for the folders that other tests write to meanwhile. */
    static Stream<Path> sources(Path path) {
        Stream<Path> inner = Stream.ofNullable(path.toFile().list())
                .flatMap(Stream::of)
                .filter(name -> !name.matches("target|node_modules|\\.git"))
                .flatMap(name -> sources(path.resolve(name)));
        return Stream.concat(Stream.of(path), inner);
    }
}
