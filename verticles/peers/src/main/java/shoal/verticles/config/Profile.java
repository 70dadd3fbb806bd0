package shoal.verticles.config;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Cores;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.WebAddress;
import shoal.codec.expert.ExpertShare;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.ActivationType;
import tools.jackson.databind.JsonNode;

/** The settings of one process. Keys, bounds, defaults and meanings are in {@code config/schema.json}. */
public record Profile(
        @Nullable String role,
        Quic quic,
        List<String> bootstrap,
        int bootstrapTimeoutSeconds,
        Cluster cluster,
        Store store,
        Torrent torrent,
        Tracker tracker,
        WebRtc webrtc,
        Upload upload,
        Download download,
        Push push,
        Shard shard,
        Compute compute,
        Coordinator coordinator,
        Gatekeeper gatekeeper,
        Api api,
        Relay relay,
        Wake wake,
        Prefix prefix,
        Prefill prefill,
        Audit audit,
        Trace trace,
        Health health,
        Log log) {

    public record Quic(String host, int port, List<String> advertise) {
        public Endpoint bind() {
            return new Endpoint(host, port);
        }

        public boolean isLoopback() {
            return Profile.address("quic.host", host).isLoopbackAddress();
        }

        public boolean isAnyAddress() {
            return Profile.address("quic.host", host).isAnyLocalAddress();
        }

        /** Addresses to tell others; port 0 stands for the bound one. */
        public List<Endpoint> advertised() {
            return advertise.stream()
                    .map(text -> hostAndPort("quic.advertise", text))
                    .toList();
        }
    }

    public record Cluster(
            String name,
            @Nullable String host,
            int port,
            int busPort,
            @Nullable String secretFile,
            int drainSeconds,
            boolean eventBus) {}

    public record Store(
            String directory,
            @Nullable String shardsDirectory,
            @Nullable String seedDirectory,
            long quotaBytes,
            List<String> lookIn,
            boolean otherPrograms) {
        public Path directoryPath() {
            return Path.of(directory);
        }

        public Path shardsPath() {
            return shardsDirectory == null ? directoryPath().resolve("shards") : Path.of(shardsDirectory);
        }

        /** @throws ProfileException for one that is no directory */
        public List<Path> lookInPaths() {
            for (String directory : lookIn) {
                if (!Files.isDirectory(Path.of(directory))) {
                    throw new ProfileException("store.lookIn (--look-in): '" + directory
                            + "' is no directory. Name one that is there, with the files to use.");
                }
            }
            return lookIn.stream().map(Path::of).toList();
        }
    }

    public record Torrent(
            boolean enabled,
            boolean autoLoad,
            int stallSeconds,
            List<String> webSeeds,
            boolean isPublic,
            int port,
            List<String> trackers,
            boolean dht,
            List<String> dhtRouters,
            boolean utp,
            int connections,
            List<String> links) {
        /** @throws ProfileException for an entry that is no tracker's address */
        public List<URI> trackerAddresses() {
            try {
                return trackers.stream().map(TorrentLink::parseTracker).toList();
            } catch (MalformedException invalid) {
                throw new ProfileException("torrent.trackers (--tracker): " + invalid.getMessage());
            }
        }

        /** @throws ProfileException for an entry that is no address */
        public List<Endpoint> dhtRouterAddresses() {
            return dhtRouters.stream()
                    .map(text -> {
                        Endpoint router = hostAndPort("torrent.dhtRouters", text);
                        return router.port() == 0 ? new Endpoint(router.host(), 6881) : router;
                    })
                    .toList();
        }
        /** @throws ProfileException for one that is no http or https URL */
        public List<URI> webSeedAddresses() {
            try {
                return webSeeds.stream().map(WebAddress::parse).toList();
            } catch (MalformedException invalid) {
                throw new ProfileException("torrent.webSeeds: " + invalid.getMessage());
            }
        }
    }

    public record Tracker(
            boolean enabled,
            String host,
            int port,
            int tlsPort,
            List<String> origins,
            int intervalSeconds,
            int minIntervalSeconds,
            int torrents,
            int peers,
            int peersPerAddress,
            int sockets,
            int socketsPerAddress,
            int offers,
            int messageBytes,
            int messagesPerSecond) {
        /** It may ask a name server. @throws ProfileException if the host has no address */
        public InetAddress address() {
            return Profile.address("tracker.host", host);
        }

        /** @throws ProfileException for an entry that is no origin */
        public Set<String> allowedOrigins() {
            return Api.origins("tracker.origins", origins);
        }

        public int shortestIntervalSeconds() {
            return Math.min(minIntervalSeconds, intervalSeconds);
        }
    }

    public record WebRtc(
            boolean enabled,
            String ice,
            List<String> servers,
            @Nullable String turnSecretFile,
            @Nullable String turnUser,
            int turnSeconds,
            long relayBytes,
            long relayBytesPerPeer,
            boolean generate,
            int generations,
            int generatedTokens) {
        public boolean isRelayOnly() {
            return ice.equals("relay");
        }
    }

    public record Upload(
            long bytesPerSecond,
            long bytesPerSecondPerPeer,
            String httpHost,
            @Nullable Integer httpPort,
            List<String> origins) {
        /** @throws ProfileException for an entry that is no origin */
        public Set<String> allowedOrigins() {
            return Api.origins("upload.origins", origins);
        }
    }

    public record Download(long bytesPerSecond, long bytesPerSecondPerPeer, int connections, long memoryBytes) {}

    public record Push(List<String> allow, String namePattern, String nameReplacement) {
        /** The ids of the peers that may push. @throws ProfileException for what is no node id */
        public Set<NodeId> allowed() {
            return nodeIds("push.allow", allow);
        }

        /** The name to store a pushed file under. @throws ProfileException if pattern or replacement are wrong */
        public String storedName(String pushed) {
            try {
                var matcher = Pattern.compile(namePattern).matcher(pushed);
                return matcher.matches() ? matcher.replaceFirst(nameReplacement) : pushed;
            } catch (IllegalArgumentException | IndexOutOfBoundsException wrong) {
                throw new ProfileException("push.namePattern and push.nameReplacement: " + wrong.getMessage());
            }
        }
    }

    public record Shard(@Nullable Integer id, @Nullable Integer total) {}

    public record Compute(
            String kernels,
            String device,
            String deviceLayers,
            int threads,
            long memoryBytes,
            int contextLength,
            String cache,
            long replayBytes,
            long copyBytes,
            long expertBytes,
            @Nullable String holdExperts,
            String remoteExperts,
            int groupPort,
            boolean sparesBattery,
            boolean givesWay) {
        /** Null if the coordinator decides. @throws ProfileException if it names no experts */
        public @Nullable ExpertShare heldExperts() {
            try {
                return holdExperts == null ? null : ExpertShare.parse(holdExperts);
            } catch (MalformedException wrong) {
                throw new ProfileException("compute.holdExperts (--hold-experts): " + wrong.getMessage() + ".");
            }
        }

        /** That of the machine, or of its container. */
        public static long machineMemoryBytes() {
            return ManagementFactory.getOperatingSystemMXBean()
                            instanceof com.sun.management.OperatingSystemMXBean system
                    ? system.getTotalMemorySize()
                    : Runtime.getRuntime().maxMemory();
        }

        public int threadCount() {
            return threads == 0 ? Cores.count() : threads;
        }
    }

    public record Gatekeeper(List<Rule> rules) {
        public record Rule(
                String name,
                List<String> keywords,
                @Nullable List<String> experts) {}
    }

    public record Coordinator(
            @Nullable String model,
            int nodes,
            String activations,
            int sequences,
            int queue,
            @Nullable Integer placedFor,
            String placeBy,
            String groups,
            boolean spares,
            boolean replicas,
            boolean standby,
            int warmUpSeconds,
            @Nullable String chatTemplate,
            @Nullable String mmproj,
            int pictureTokens,
            List<String> privateNodes,
            boolean drafting,
            @Nullable String draft) {

        /** Null to follow the demand. A profile that waits for several nodes wants the layers spread over them. */
        public @Nullable Integer placedForOrNull() {
            return placedFor == null && nodes > 1 ? Integer.valueOf(0) : placedFor;
        }

        /** Whether a node or another coordinator may see text and token ids. */
        public boolean trusts(NodeId peer) {
            return privateNodes.isEmpty() || privateNodeIds().contains(peer);
        }

        /** Empty if every node may see tokens. @throws ProfileException for what is no node id */
        public Set<NodeId> privateNodeIds() {
            return nodeIds("coordinator.privateNodes", privateNodes);
        }

        public ActivationType activationType() {
            return switch (activations) {
                case "f32" -> ActivationType.F32;
                case "f16" -> ActivationType.F16_SCALED;
                case "q8_0" -> ActivationType.Q8_0_OUTLIERS;
                default -> throw new IllegalStateException("the schema does not allow activations " + activations);
            };
        }
    }

    public record Api(
            boolean enabled,
            String host,
            int port,
            boolean lan,
            int httpsPort,
            @Nullable Integer proxyPort,
            @Nullable String certFile,
            @Nullable String certKeyFile,
            @Nullable String certPasswordFile,
            int authority,
            @Nullable String keyFile,
            List<String> hosts,
            List<String> origins,
            List<String> pictureOrigins,
            List<String> pullOrigins,
            int keepAliveSeconds) {
        public boolean isLoopback() {
            return address("api.host", host).isLoopbackAddress();
        }

        /** Where this machine reaches the server itself. */
        public String hostHere() {
            return switch (host) {
                case "0.0.0.0" -> "127.0.0.1";
                case "::" -> "::1";
                default -> host;
            };
        }

        /** In lower case, without the scheme and port of a copied address. @throws ProfileException for an entry that is no host */
        public Set<String> allowedHosts() {
            return hosts.stream().map(Api::hostName).collect(Collectors.toSet());
        }

        private static String hostName(String entry) {
            String name = entry.strip()
                    .toLowerCase(Locale.ROOT)
                    .replaceFirst("^[a-z]+://", "")
                    .replaceFirst("\\.?(:\\d+)?(/.*)?$", "");
            if (!name.matches("\\*|(\\*\\.)?[\\w-][\\w.-]*|\\[[0-9a-f:.]+]")) {
                throw new ProfileException("api.hosts has '" + entry
                        + "', which is no host name. Write it like llm.example.org, *.example.org, or * for all.");
            }
            return name;
        }

        /** @throws ProfileException for an entry that is no origin */
        public Set<String> allowedOrigins() {
            return origins("api.origins", origins);
        }

        /** @throws ProfileException for an entry that is no origin */
        public Set<String> allowedImageOrigins() {
            return origins("api.pictureOrigins", pictureOrigins);
        }

        /** @throws ProfileException for an entry that is no origin */
        public Set<String> allowedPullOrigins() {
            return origins("api.pullOrigins", pullOrigins);
        }

        private static Set<String> origins(String key, List<String> addresses) {
            return addresses.stream().map(address -> origin(key, address)).collect(Collectors.toSet());
        }

        /** Reduces an address, as people copy it from a browser, to what the browser sends as Origin. */
        private static String origin(String key, String address) {
            String origin = address.strip()
                    .toLowerCase(Locale.ROOT)
                    .replaceFirst("(://[^/?#]*).*", "$1")
                    .replaceFirst("^(http://.*):80$|^(https://.*):443$", "$1$2");
            if (!origin.matches("\\*|[a-z][a-z0-9+.-]*://[^*\\s]+")) {
                throw new ProfileException(key + " has '" + address
                        + "', which is no origin. Write it like http://localhost:5173, or * for all.");
            }
            return origin;
        }
    }

    public record Wake(boolean enabled) {}

    /** @param quotaBytes null to follow the disk and the models */
    public record Prefix(
            @Nullable Long quotaBytes,
            long maxAgeSeconds,
            int minTokens,
            @Nullable String madeDirectory) {}

    public record Prefill(boolean serve) {}

    public record Audit(
            int percent,
            int tokens,
            boolean hold,
            boolean byCoordinator,
            boolean publish,
            long logBytes,
            long cacheBytes) {
        /** Tokens that are held back for audits would be no better for it unless all were audited. */
        public int effectivePercent() {
            return hold ? 100 : percent;
        }
    }

    public record Relay(
            List<String> use,
            @Nullable Boolean serve,
            boolean open,
            int machines,
            long bytesPerSecond,
            long bytesPerSecondPerMachine,
            long bytesPerDay,
            long bytesPerDayPerMachine) {
        /** A rendezvous listens here unless it is told otherwise. */
        public static final int DEFAULT_PORT = 51_820;

        /** @throws ProfileException for an entry that is no address */
        public List<Endpoint> relays() {
            return use.stream().map(Relay::address).toList();
        }

        /** Reads {@code HOST[:PORT]}. @throws ProfileException if it is no address */
        public static Endpoint address(String text) {
            Endpoint named = hostAndPort("relay.use (--relay)", text);
            return named.port() == 0 ? new Endpoint(named.host(), DEFAULT_PORT) : named;
        }
    }

    public record Trace(@Nullable String endpoint, int percent) {}

    public record Health(String host, @Nullable Integer port) {}

    public record Log(String level) {}

    /** The port is 0 where the text names none. */
    private static Endpoint hostAndPort(String key, String text) {
        try {
            return Endpoint.parse(text);
        } catch (MalformedException noPort) {
            boolean bracketed = text.startsWith("[") && text.endsWith("]");
            boolean wrongPort = text.indexOf(':') >= 0 && text.indexOf(':') == text.lastIndexOf(':');
            try {
                if (!wrongPort) {
                    return new Endpoint(bracketed ? text.substring(1, text.length() - 1) : text, 0);
                }
            } catch (IllegalArgumentException noHost) {
                noPort.addSuppressed(noHost);
            }
            throw new ProfileException(key + ": " + noPort.getMessage());
        }
    }

    private static Set<NodeId> nodeIds(String key, List<String> texts) {
        var ids = new LinkedHashSet<NodeId>();
        for (String text : texts) {
            try {
                ids.add(NodeId.parse(text));
            } catch (MalformedException noId) {
                throw new ProfileException(key + ": " + noId.getMessage());
            }
        }
        return ids;
    }

    private static InetAddress address(String key, String host) {
        try {
            return InetAddress.getByName(host);
        } catch (UnknownHostException unknown) {
            throw new ProfileException(key + " is '" + host + "', which no address belongs to.");
        }
    }

    /**
     * Where torrent clients are taken. A seeder that only its own tracker knows is reached from no further than that tracker. It may ask
     * a name server.
     *
     * @throws ProfileException if the host has no address
     */
    public InetAddress torrentAddress() {
        return tracker.enabled() && !torrent.isPublic() ? tracker.address() : address("quic.host", quic.host());
    }

    /** The bootstrap addresses. @throws ProfileException for one that is none */
    public List<Endpoint> bootstrapEndpoints() {
        return bootstrap.stream()
                .map(text -> {
                    try {
                        return Endpoint.parse(text);
                    } catch (MalformedException malformed) {
                        throw new ProfileException("bootstrap: " + malformed.getMessage());
                    }
                })
                .toList();
    }

    /** The links of {@code torrent.links}, after the one that {@code coordinator.model} may be. It reads .torrent files, so it blocks. */
    public List<TorrentLink> links() throws IOException {
        var links = new ArrayList<TorrentLink>();
        String model = coordinator.model();
        if (model != null && Links.isMeant(model)) {
            links.add(Links.read(model, Path::of));
        }
        for (String text : torrent.links()) {
            links.add(Links.read(text, Path::of));
        }
        return links;
    }

    /**
     * The same with one setting as an order or a roster has it.
     *
     * @throws ProfileException for an unknown key, or a value that the schema refuses
     */
    public Profile withSetting(String key, JsonNode value) {
        return ProfileRecords.replace(
                Profile.class,
                this,
                new ProfileReader().option("a setting", key, value).read(),
                key);
    }
}
