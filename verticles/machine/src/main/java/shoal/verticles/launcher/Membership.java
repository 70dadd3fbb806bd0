package shoal.verticles.launcher;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Role;
import shoal.verticles.api.ApiVerticle;
import shoal.verticles.config.Profile;
import shoal.verticles.dht.SavedRoutingTable;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.store.ModelFileStore;

/** How a {@link Machine} belongs to its swarm: by a role's profile, or by a roster. The steps of a start stand in their order. */
public interface Membership {
    /**
     * What a machine learns before it opens QUIC.
     *
     * @param secretFile with the secret that its peers must prove, or null
     * @param welcome of the peer that it has asked, or null
     */
    record Entry(
            @Nullable ClusterSecret secret,
            @Nullable Path secretFile,
            ConnectionFrame.@Nullable Welcome welcome,
            Bus bus) {}

    /** A machine's place on the clustered event bus. */
    enum Bus {
        NONE,
        JOINED,
        /** The machine founds it when a role or a program comes that wants it. */
        ON_DEMAND
    }

    Role role();

    Set<Part> parts();

    /** The machine's name for people; empty if it has none. */
    String name();

    /** Judges other machines; null in a cluster without invitations. */
    @Nullable PeerAuthorizer admission();

    /** The swarm's records; null in a cluster without invitations. */
    default @Nullable LocalSwarmRecords records() {
        return null;
    }

    InstantSource clock();

    /** Accepts the names of the files that {@code torrent.public} publishes; null for all. */
    @Nullable Predicate<String> published();

    /** Whether others take the machine's layers over before it ends. */
    boolean handsOver();

    /** @param quotaBytes 0 if the user has set none */
    void limit(ModelFileStore store, long quotaBytes) throws IOException;

    /** Finds the way into the swarm. @param configured as the profile has it, without a word from any peer */
    Entry enter(Machine machine, Entry configured, Identity identity, SavedRoutingTable table)
            throws IOException, InterruptedException;

    /** QUIC is open, and no part has started. */
    void connected(Machine machine) throws IOException;

    /** The certificates of the machine's HTTPS servers. */
    ServerKeys serverKeys(Profile.Api api) throws IOException;

    /** All parts run but the HTTP server, so no request has come yet. @param server null if the machine has none */
    void beforeRequests(Machine machine, @Nullable ApiVerticle server) throws IOException;

    void started(Machine machine) throws IOException;

    /** Waits for the answers that need this machine, at the exit of its process. Returns true if no hand-over is to follow: answers have had their time, or the user gives none. */
    default boolean finishAnswers(Duration limit) {
        return false;
    }

    /** The machine is about to end, perhaps in the middle of its start. */
    void closing();
}
