package shoal.verticles.config;

import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Role;

/** A profile, and the values that a machine derives from its roster and its models. What people type goes through {@link ProfileReader}. */
public final class ProfileDraft {
    private final Profile base;
    private final Role role;
    private List<String> bootstrap;
    private Profile.Quic quic;
    private Profile.Cluster cluster;
    private Profile.Store store;
    private Profile.Torrent torrent;
    private Profile.Coordinator coordinator;
    private Profile.Relay relay;

    public ProfileDraft(Profile base, Role role) {
        this.base = base;
        this.role = role;
        bootstrap = base.bootstrap();
        quic = base.quic();
        cluster = base.cluster();
        store = base.store();
        torrent = base.torrent();
        coordinator = base.coordinator();
        relay = base.relay();
    }

    public ProfileDraft bootstrap(List<Endpoint> addresses) {
        bootstrap = texts(addresses);
        return this;
    }

    public ProfileDraft listen(int port, List<Endpoint> advertised) {
        quic = new Profile.Quic(quic.host(), port, texts(advertised));
        return this;
    }

    public ProfileDraft cluster(String name, boolean eventBus) {
        cluster = new Profile.Cluster(
                name,
                cluster.host(),
                cluster.port(),
                cluster.busPort(),
                cluster.secretFile(),
                cluster.drainSeconds(),
                eventBus);
        return this;
    }

    /** The files of this folder are seeded, and computed with where they lie. */
    public ProfileDraft seed(Path folder) {
        store = new Profile.Store(
                store.directory(),
                store.shardsDirectory(),
                folder.toString(),
                store.quotaBytes(),
                Stream.concat(Stream.of(folder.toString()), store.lookIn().stream())
                        .toList(),
                store.otherPrograms());
        return this;
    }

    public ProfileDraft links(List<String> links) {
        torrent = new Profile.Torrent(
                torrent.enabled(),
                torrent.autoLoad(),
                torrent.stallSeconds(),
                torrent.webSeeds(),
                torrent.isPublic(),
                torrent.port(),
                torrent.trackers(),
                torrent.dht(),
                torrent.dhtRouters(),
                torrent.utp(),
                torrent.connections(),
                links);
        return this;
    }

    /** @param serves null to relay only as a rendezvous */
    public ProfileDraft relays(List<Endpoint> used, @Nullable Boolean serves) {
        relay = new Profile.Relay(
                texts(used),
                serves,
                relay.open(),
                relay.machines(),
                relay.bytesPerSecond(),
                relay.bytesPerSecondPerMachine(),
                relay.bytesPerDay(),
                relay.bytesPerDayPerMachine());
        return this;
    }

    public ProfileDraft model(@Nullable String file, @Nullable String projector, Collection<NodeId> privateNodes) {
        coordinator = new Profile.Coordinator(
                file,
                coordinator.nodes(),
                coordinator.activations(),
                coordinator.sequences(),
                coordinator.queue(),
                coordinator.placedFor(),
                coordinator.placeBy(),
                coordinator.groups(),
                coordinator.spares(),
                coordinator.replicas(),
                coordinator.standby(),
                coordinator.warmUpSeconds(),
                coordinator.chatTemplate(),
                projector,
                coordinator.pictureTokens(),
                privateNodes.stream().map(NodeId::toHex).toList(),
                coordinator.drafting(),
                coordinator.draft());
        return this;
    }

    public Profile profile() {
        return new Profile(
                role.text(),
                quic,
                bootstrap,
                base.bootstrapTimeoutSeconds(),
                cluster,
                store,
                torrent,
                base.tracker(),
                base.webrtc(),
                base.upload(),
                base.download(),
                base.push(),
                base.shard(),
                base.compute(),
                coordinator,
                base.gatekeeper(),
                base.api(),
                relay,
                base.wake(),
                base.prefix(),
                base.prefill(),
                base.audit(),
                base.trace(),
                base.health(),
                base.log());
    }

    private static List<String> texts(List<Endpoint> addresses) {
        return addresses.stream().map(Endpoint::toString).toList();
    }
}
