package shoal.verticles.identity;

import io.vertx.core.Vertx;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.core.net.KeyCertOptions;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.stream.Stream;
import javax.net.ssl.ExtendedSSLSession;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedKeyManager;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.TextFile;

/**
 * The certificates that this process's servers show: the swarm's, and the one of {@code api.certFile}. Each handshake takes the present one
 * for the name that the client asks for, so a change reaches every listener and ends no connection.
 */
public final class ServerKeys {
    private static final Logger LOG = LoggerFactory.getLogger(ServerKeys.class);
    private static final Duration REREAD = Duration.ofSeconds(2);

    private final Profile.Api settings;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile @Nullable KeyedChain ofSwarm;
    private volatile @Nullable KeyedChain named;
    private volatile @Nullable String trouble;
    private List<Object> contents = List.of();
    private boolean isStrict;

    public ServerKeys(Profile.Api settings) {
        this.settings = settings;
    }

    /** Reads the named files, and does so again at intervals. Watching a folder would miss a link whose target changes. It blocks. */
    public ServerKeys follow(Vertx vertx) {
        reread(Instant.now());
        if (settings.certFile() != null) {
            vertx.setPeriodic(
                    REREAD.toMillis(),
                    _ -> vertx.executeBlocking(Executors.callable(() -> reread(Instant.now())), false));
        }
        return this;
    }

    /** Makes {@link #follow} throw a {@link ProfileException} for files that it cannot use at the start. */
    public ServerKeys strict(boolean wanted) {
        isStrict = wanted;
        return this;
    }

    synchronized void reread(Instant now) {
        KeyedChain before = named;
        String found;
        try {
            found = read(now);
        } catch (IOException | MalformedException unusable) {
            found = "api.certFile " + settings.certFile() + " cannot be used: "
                    + (unusable instanceof NoSuchFileException
                            ? unusable.getMessage() + " does not exist"
                            : unusable instanceof AccessDeniedException
                                    ? "this user may not read " + unusable.getMessage()
                                    : String.valueOf(unusable.getMessage()).replaceFirst("\\.$", ""))
                    + ". Name the whole chain there, and its key in api.certKeyFile, as PEM, DER or PKCS #12."
                    + (before == null ? "" : " The certificate from before is still served.");
        }
        if (isStrict && named == null && found != null) {
            throw new ProfileException(found);
        }
        boolean isNews = !Objects.equals(found, trouble);
        trouble = found;
        if (isNews && found != null) {
            LOG.warn("{}", found);
        }
        if (isNews || !Objects.equals(before, named)) {
            listeners.forEach(Runnable::run);
        }
    }

    /** Returns what is wrong though the files are whole, or null. */
    private @Nullable String read(Instant now) throws IOException {
        String file = settings.certFile();
        if (file == null) {
            return settings.certKeyFile() == null ? null : "api.certKeyFile is set without api.certFile. Set both.";
        }
        byte[] chain = Files.readAllBytes(Path.of(file));
        byte[] key = Files.readAllBytes(Path.of(Objects.requireNonNullElse(settings.certKeyFile(), file)));
        String password = settings.certPasswordFile() instanceof String path
                ? TextFile.read(Path.of(path)).lines().findFirst().orElse("")
                : "";
        List<Object> read = List.of(ByteBuffer.wrap(chain), ByteBuffer.wrap(key), password);
        KeyedChain held = named;
        if (held == null || !read.equals(contents)) {
            held = KeyedChain.parse(CertificateFile.asPem(chain, password), CertificateFile.asPem(key, password));
            named = held;
            contents = read;
            LOG.info("serves the certificate for {} from {}", held.names(), file);
        }
        return held.hasExpired(now) ? "the certificate in api.certFile " + file + " has expired. Renew it." : null;
    }

    public void showForSwarm(@Nullable KeyedChain certificate) {
        if (!Objects.equals(certificate, ofSwarm)) {
            ofSwarm = certificate;
            listeners.forEach(Runnable::run);
        }
    }

    public @Nullable KeyedChain named() {
        return named;
    }

    public boolean hasAny() {
        return named != null || ofSwarm != null;
    }

    /** What is wrong with the named files, with the remedy. */
    public @Nullable String trouble() {
        return trouble;
    }

    /** The listener is called on any thread. */
    public void onChange(Runnable listener) {
        listeners.add(listener);
    }

    public HttpServerOptions secure(HttpServerOptions options) {
        return options.setSsl(true).setKeyCertOptions(KeyCertOptions.wrap(new Chooser()));
    }

    private final class Chooser extends X509ExtendedKeyManager {
        /** A handshake asks for key and chain one after the other, and a renewal may come between. It gains an entry with each. */
        private final Map<String, KeyedChain> byAlias = new ConcurrentHashMap<>();

        @Override
        public @Nullable String chooseEngineServerAlias(
                String keyType, Principal @Nullable [] issuers, SSLEngine engine) {
            // A ticket of TLS 1.2 is checked before there is a session. If it is of another certificate, a whole
            // handshake follows.
            String host = Stream.ofNullable((ExtendedSSLSession) engine.getHandshakeSession())
                    .flatMap(session -> session.getRequestedServerNames().stream())
                    .flatMap(name ->
                            name instanceof SNIHostName asked ? Stream.of(asked.getAsciiName()) : Stream.empty())
                    .findFirst()
                    .orElse("")
                    .toLowerCase(Locale.ROOT);
            KeyedChain own = ofSwarm;
            KeyedChain chosen = named instanceof KeyedChain given && (own == null || !own.covers(host)) ? given : own;
            if (chosen == null || !chosen.key().getAlgorithm().equals(keyType)) {
                return null;
            }
            String alias = chosen.certificate().getSerialNumber() + " "
                    + chosen.chain().hashCode();
            byAlias.put(alias, chosen);
            return alias;
        }

        @Override
        public X509Certificate @Nullable [] getCertificateChain(String alias) {
            return byAlias.get(alias) instanceof KeyedChain found
                    ? found.chain().toArray(X509Certificate[]::new)
                    : null;
        }

        @Override
        public @Nullable PrivateKey getPrivateKey(String alias) {
            return byAlias.get(alias) instanceof KeyedChain found ? found.key() : null;
        }

        @Override
        public String @Nullable [] getServerAliases(String keyType, Principal @Nullable [] issuers) {
            return null;
        }

        @Override
        public @Nullable String chooseServerAlias(String keyType, Principal @Nullable [] issuers, Socket socket) {
            return null;
        }

        @Override
        public String @Nullable [] getClientAliases(String keyType, Principal @Nullable [] issuers) {
            return null;
        }

        @Override
        public @Nullable String chooseClientAlias(String[] keyTypes, Principal @Nullable [] issuers, Socket socket) {
            return null;
        }
    }
}
