package shoal.verticles.identity;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.spec.X509EncodedKeySpec;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Base64;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.verticles.config.TextFile;
import shoal.verticles.disk.AtomicFile;

/**
 * What one machine has of its swarm's {@link Authority}: a certificate for a key of its own, and on an administrator's machine the authority
 * itself. The caller carries {@link #wish}, {@link #grant} and {@link #take} between machines. It blocks.
 */
public final class SwarmCertificates {
    private static final Logger LOG = LoggerFactory.getLogger(SwarmCertificates.class);

    /** Leaves eight months in which to meet an administrator. */
    private static final Duration RENEWED_AFTER = Duration.ofDays(120);

    private static final String WHOLE = "authority";

    private final Path authorityFile;
    private final Path serverFile;
    private final SwarmNames names;
    private final InstantSource clock;
    private final KeyPair keys;
    private @Nullable Authority authority;
    private @Nullable KeyedChain server;

    /**
     * @param server the machine's own, unless it has expired
     * @param root of that, as PEM
     * @param signs the authority that this machine holds
     */
    public record Held(
            @Nullable KeyedChain server,
            @Nullable String root,
            @Nullable String fingerprint,
            Authority.@Nullable Id signs) {
        public static final Held NOTHING = new Held(null, null, null, null);
    }

    public SwarmCertificates(Path store, SwarmNames names, InstantSource clock) {
        this.names = names;
        this.clock = clock;
        authorityFile = store.resolve("authority.pem");
        serverFile = store.resolve("https.pem");
        authority = read(authorityFile) instanceof KeyedChain signer ? new Authority(signer) : null;
        server = read(serverFile);
        keys = server == null
                ? Identity.newKeys()
                : new KeyPair(server.certificate().getPublicKey(), server.key());
    }

    private @Nullable KeyedChain read(Path file) {
        try {
            String pem = Files.exists(file) ? TextFile.read(file) : null;
            KeyedChain found = pem == null ? null : KeyedChain.parse(pem, pem);
            // A successor finds those of the swarm before it, which is no fault.
            return found != null && isOfThisSwarm(found) ? found : null;
        } catch (IOException | MalformedException unusable) {
            LOG.warn("{} is passed over, and an administrator is asked anew: {}", file, unusable.getMessage());
            return null;
        }
    }

    private boolean isOfThisSwarm(KeyedChain signed) {
        return signed.chain().getLast().getSubjectX500Principal().getName().contains(names.label());
    }

    private KeyedChain ofThisSwarm(KeyedChain signed) {
        if (!isOfThisSwarm(signed)) {
            throw new MalformedException("it is another swarm's");
        }
        return signed;
    }

    /**
     * Brings the files in step with the machine's rights and the time.
     *
     * @param generation an administrator makes an authority if it knows none of this generation or a later one; 0 for never
     */
    public synchronized Held tend(boolean isAdministrator, int generation) throws IOException {
        Instant now = clock.instant();
        if (authority != null && (!isAdministrator || authority.signer().hasExpired(now))) {
            Files.deleteIfExists(authorityFile);
            authority = null;
        }
        if (server != null && server.hasExpired(now)) {
            server = null;
        }
        if (isAdministrator && generation > generation()) {
            keep(Authority.make(names, generation, now));
        }
        Authority own = authority;
        if (own != null && isDue(own.id())) {
            keep(new KeyedChain(keys.getPrivate(), own.certify(keys.getPublic(), names, now)));
        }
        KeyedChain shown = server;
        return shown == null
                ? Held.NOTHING
                : new Held(
                        shown,
                        Identity.Pem.write(shown.chain().getLast()),
                        Authority.Id.of(shown).fingerprint(),
                        own == null ? null : own.id());
    }

    /** Of the authority that this machine knows; 0 for none. */
    public synchronized int generation() {
        return authority != null
                ? authority.id().generation()
                : server != null ? Authority.Id.of(server).generation() : 0;
    }

    private boolean isDue(Authority.Id from) {
        return server == null
                || !Authority.Id.of(server).equals(from)
                || server.hasExpired(clock.instant().plus(Authority.SERVER_LIFE).minus(RENEWED_AFTER));
    }

    /** What to ask of the administrator that holds this authority, the greatest that is known; null for nothing. */
    public synchronized @Nullable String wish(Authority.Id offered, boolean isAdministrator) {
        if (offered.generation() < generation()) {
            return null;
        }
        if (isAdministrator) {
            return authority == null || offered.compareTo(authority.id()) > 0 ? WHOLE : null;
        }
        return isDue(offered)
                ? Base64.getEncoder().encodeToString(keys.getPublic().getEncoded())
                : null;
    }

    /** @throws MalformedException if this machine cannot or may not */
    public synchronized String grant(String wish, boolean toAdministrator) {
        if (authority == null || wish.equals(WHOLE) && !toAdministrator) {
            throw new MalformedException("this machine has no authority to give");
        }
        try {
            return wish.equals(WHOLE)
                    ? authority.signer().pem()
                    : KeyedChain.pem(authority.certify(
                            KeyFactory.getInstance("EC")
                                    .generatePublic(new X509EncodedKeySpec(
                                            Base64.getDecoder().decode(wish))),
                            names,
                            clock.instant()));
        } catch (GeneralSecurityException | IllegalArgumentException noKey) {
            throw new MalformedException("the wish holds no public key", noKey);
        }
    }

    /** Keeps what an administrator has granted. @throws MalformedException if that is not what was wished for */
    public synchronized void take(String wish, String granted) throws IOException {
        if (wish.equals(WHOLE)) {
            keep(new Authority(ofThisSwarm(KeyedChain.parse(granted, granted))));
        } else {
            keep(ofThisSwarm(KeyedChain.of(keys.getPrivate(), KeyedChain.certificatesIn(granted))));
        }
    }

    private void keep(Authority next) throws IOException {
        AtomicFile.write(authorityFile, next.signer().pem(), AtomicFile.Option.OWNER_ONLY, AtomicFile.Option.DURABLE);
        authority = next;
        LOG.info("holds the swarm's authority {}", next.id().fingerprint());
    }

    private void keep(KeyedChain next) throws IOException {
        AtomicFile.write(serverFile, next.pem(), AtomicFile.Option.OWNER_ONLY, AtomicFile.Option.DURABLE);
        server = next;
    }
}
