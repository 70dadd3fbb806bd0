package shoal.verticles.web;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Variable;

/**
 * Trusts the certificate authorities that curl and Python are told to trust, in addition to the JDK's own. Each store is
 * parsed only if those before it refuse a chain, because parsing one takes longer than a handshake. The JDK wraps a plain
 * {@link X509TrustManager} and checks the host name itself.
 */
public final class SystemTrustManager implements X509TrustManager {
    private static final List<String> BUNDLE_VARIABLES =
            List.of(Variable.SSL_CERT_FILE.name(), Variable.REQUESTS_CA_BUNDLE.name(), Variable.CURL_CA_BUNDLE.name());

    private final List<Store> stores = new ArrayList<>();
    private final Map<Store, X509TrustManager> loaded = new HashMap<>();

    /** @param path a PEM bundle or a folder of them; null for the JDK's store */
    private record Store(String name, @Nullable Path path) {}

    private SystemTrustManager(Map<String, String> variables) {
        BUNDLE_VARIABLES.forEach(variable -> add(variable, variables.getOrDefault(variable, "")));
        stores.add(new Store("the JDK's trust store", null));
        for (String folder : Variable.SSL_CERT_DIR.in(variables).split(java.io.File.pathSeparator, -1)) {
            add(Variable.SSL_CERT_DIR.name(), folder);
        }
    }

    private void add(String variable, String path) {
        if (!path.isBlank() && stores.stream().noneMatch(store -> Path.of(path).equals(store.path))) {
            stores.add(new Store(variable + "=" + path, Path.of(path)));
        }
    }

    /** For a TLS library that makes its own context. */
    public static SystemTrustManager of(Map<String, String> variables) {
        return new SystemTrustManager(variables);
    }

    /** A context for clients. It is the JVM's default where the user has set that up by {@code javax.net.ssl} properties. */
    public static SSLContext context(Map<String, String> variables) {
        try {
            if (System.getProperty("javax.net.ssl.keyStore") != null
                    || System.getProperty("javax.net.ssl.trustStore") != null) {
                return SSLContext.getDefault();
            }
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {new SystemTrustManager(variables)}, null);
            return context;
        } catch (GeneralSecurityException failure) {
            throw new IllegalStateException("TLS cannot be set up: " + failure.getMessage(), failure);
        }
    }

    @Override
    public synchronized void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
        String detail = "";
        for (Store store : stores) {
            X509TrustManager trust;
            try {
                trust = load(store);
            } catch (IOException | GeneralSecurityException unreadable) {
                detail = ", and " + store.name + " holds no readable certificate";
                continue;
            }
            try {
                trust.checkServerTrusted(chain, authType);
                return;
            } catch (CertificateException refused) {
                // The next store may know the issuer.
            }
        }
        try {
            chain[0].checkValidity();
        } catch (CertificateException outdated) {
            throw new CertificateException("it is not valid today; check this machine's clock", outdated);
        }
        throw new CertificateException(
                "its issuer is unknown" + detail + "; set SSL_CERT_FILE to the issuer's PEM file");
    }

    private X509TrustManager load(Store store) throws IOException, GeneralSecurityException {
        X509TrustManager trust = loaded.get(store);
        if (trust == null) {
            TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            factory.init(store.path == null ? null : read(store.path));
            trust = (X509TrustManager) factory.getTrustManagers()[0];
            if (trust.getAcceptedIssuers().length == 0) {
                throw new CertificateException(store.name + " is empty");
            }
            loaded.put(store, trust);
        }
        return trust;
    }

    private static KeyStore read(Path path) throws IOException, GeneralSecurityException {
        KeyStore keys = KeyStore.getInstance("PKCS12");
        keys.load(null, null);
        if (!Files.isDirectory(path)) {
            readBundle(path, keys);
            return keys;
        }
        // OpenSSL looks only at names of the form HASH.N, as c_rehash makes them.
        try (DirectoryStream<Path> files = Files.newDirectoryStream(path, "????????.[0-9]")) {
            for (Path file : files) {
                if (Files.isReadable(file)) {
                    readBundle(file, keys);
                }
            }
        }
        return keys;
    }

    private static void readBundle(Path file, KeyStore keys) throws IOException, GeneralSecurityException {
        try (InputStream in = new BufferedInputStream(Files.newInputStream(file))) {
            for (Certificate certificate :
                    CertificateFactory.getInstance("X.509").generateCertificates(in)) {
                keys.setCertificateEntry(Integer.toString(keys.size()), certificate);
            }
        }
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
        throw new CertificateException("this trust manager checks servers only");
    }

    @Override
    public synchronized X509Certificate[] getAcceptedIssuers() {
        return loaded.values().stream()
                .flatMap(trust -> Stream.of(trust.getAcceptedIssuers()))
                .toArray(X509Certificate[]::new);
    }
}
