package shoal.verticles.identity;

import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.SecureRandom;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import org.bouncycastle.asn1.ASN1GeneralizedTime;
import org.bouncycastle.asn1.ASN1UTCTime;
import org.bouncycastle.asn1.BERTags;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.SubjectPublicKeyInfo;
import org.bouncycastle.asn1.x509.Time;
import org.bouncycastle.cert.X509CertificateHolder;
import org.bouncycastle.cert.X509v3CertificateBuilder;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.openssl.PEMParser;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;
import org.bouncycastle.openssl.jcajce.JcaPEMWriter;
import org.bouncycastle.openssl.jcajce.JcaPKCS8Generator;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import org.bouncycastle.util.io.pem.PemObject;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.SignedRecord;
import shoal.core.member.Signer;
import shoal.verticles.config.TextFile;

/**
 * A P-256 key pair and its self-signed certificate. (Ed25519 certificates fail in the QUIC library's handshake.) Both are kept
 * as PEM in one file that only its owner may read. Losing the file loses the node's id and nothing else.
 */
public final class Identity implements Signer {
    static final Set<PosixFilePermission> OWNER_ONLY = PosixFilePermissions.fromString("rw-------");
    private static final int SET_GROUP_ID = 02000;
    private static final AtomicBoolean WARNED = new AtomicBoolean();

    /**
     * A wrong clock must not invalidate a key, so the certificate is valid from 2020 until the date that means no expiry (RFC 5280,
     * 4.1.2.5).
     */
    private static final Time ALWAYS = new Time(ASN1UTCTime.getInstance(encoded(BERTags.UTC_TIME, "200101000000Z")));

    private static final Time NEVER =
            new Time(ASN1GeneralizedTime.getInstance(encoded(BERTags.GENERALIZED_TIME, "99991231235959Z")));

    private final PrivateKey privateKey;
    private final X509Certificate certificate;
    private final NodeId nodeId;

    private Identity(PrivateKey privateKey, X509Certificate certificate) {
        this.privateKey = privateKey;
        this.certificate = certificate;
        this.nodeId = NodeId.ofPublicKey(certificate.getPublicKey().getEncoded());
    }

    /** Times are given as they are encoded: the library's other ways read calendars first, which takes half as long as making a key. */
    private static byte[] encoded(int tag, String text) {
        byte[] bytes = ("??" + text).getBytes(StandardCharsets.US_ASCII);
        bytes[0] = (byte) tag;
        bytes[1] = (byte) text.length();
        return bytes;
    }

    /** A new identity that is kept nowhere. */
    public static Identity create() {
        return create("shoal");
    }

    /** As {@link #create()}, with a certificate for this host name. */
    public static Identity create(String host) {
        try {
            KeyPair keys = newKeys();
            var name = new X500Name("CN=" + host);
            var builder = new X509v3CertificateBuilder(
                    name,
                    new BigInteger(64, new SecureRandom()).add(BigInteger.ONE),
                    ALWAYS,
                    NEVER,
                    name,
                    SubjectPublicKeyInfo.getInstance(keys.getPublic().getEncoded()));
            var holder = builder.build(new JcaContentSignerBuilder("SHA256withECDSA").build(keys.getPrivate()));
            return new Identity(keys.getPrivate(), new JcaX509CertificateConverter().getCertificate(holder));
        } catch (GeneralSecurityException | OperatorCreationException failure) {
            throw new IllegalStateException("this JDK makes no P-256 certificate", failure);
        }
    }

    static KeyPair newKeys() {
        try {
            var generator = KeyPairGenerator.getInstance("EC");
            generator.initialize(new ECGenParameterSpec("secp256r1"));
            return generator.generateKeyPair();
        } catch (GeneralSecurityException failure) {
            throw new IllegalStateException("this JDK makes no P-256 key", failure);
        }
    }

    /**
     * Reads the identity that the file holds, or makes one and keeps it there. Two processes that start at once on one file end
     * with the same identity.
     *
     * @throws IOException with cause and remedy if the file can't be read or written, or others may read it
     */
    public static Identity loadOrCreate(Path file) throws IOException {
        if (!Files.exists(file)) {
            Identity made = create();
            Path parent = file.toAbsolutePath().getParent();
            if (parent != null) {
                Files.createDirectories(parent);
            }
            try {
                writeOwnerOnly(file, made.keyPem() + made.certificatePem());
                requirePrivate(file);
                return made;
            } catch (FileAlreadyExistsException somebodyWasFaster) {
                return read(file);
            }
        }
        return read(file);
    }

    /**
     * Kubernetes makes all files of a volume group-writable when it mounts the volume for an {@code fsGroup}, and marks the folders
     * set-group-id. That is undone here, or a pod would start only once.
     */
    private static void undoVolumeGroup(Path file) throws IOException {
        if (file.getFileSystem().supportedFileAttributeViews().contains("unix")
                && Files.getPosixFilePermissions(file).equals(PosixFilePermissions.fromString("rw-rw----"))
                && ((int) Files.getAttribute(file.toAbsolutePath().getParent(), "unix:mode") & SET_GROUP_ID) != 0) {
            Files.setPosixFilePermissions(file, OWNER_ONLY);
        }
    }

    /** On exFAT the mount gives all files the same permissions, so chmod would be no remedy. */
    private static void requirePrivate(Path file) throws IOException {
        if (!supportsPosix(file) || isPrivate(file)) {
            return;
        }
        if (keepsPermissions(file)) {
            throw new IOException(file + " may be read by others. Run: chmod 600 " + file);
        }
        if (WARNED.getAndSet(true)) {
            return;
        }
        LoggerFactory.getLogger(Identity.class)
                .warn(
                        "other users of this machine may read {}, because its file system keeps no permissions. Mount it with umask=077, or use a store on another disk.",
                        file);
    }

    private static boolean isPrivate(Path file) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(file))
                .endsWith("------");
    }

    private static boolean keepsPermissions(Path file) throws IOException {
        Path probe;
        try {
            probe = privateFileBeside(file.toRealPath());
        } catch (FileSystemException readOnly) {
            return true;
        }
        try {
            return isPrivate(probe);
        } finally {
            Files.delete(probe);
        }
    }

    /** The JDK creates temporary files for their owner alone. */
    private static Path privateFileBeside(Path file) throws IOException {
        return Files.createTempFile(file.toAbsolutePath().getParent(), "identity", ".tmp");
    }

    private static Identity read(Path file) throws IOException {
        undoVolumeGroup(file);
        requirePrivate(file);
        PrivateKey key = null;
        X509Certificate certificate = null;
        try (var parser = new PEMParser(new StringReader(TextFile.read(file)))) {
            for (Object part = parser.readObject(); part != null; part = parser.readObject()) {
                if (part instanceof PrivateKeyInfo info) {
                    key = new JcaPEMKeyConverter().getPrivateKey(info);
                } else if (part instanceof X509CertificateHolder holder) {
                    certificate = new JcaX509CertificateConverter().getCertificate(holder);
                }
            }
        } catch (GeneralSecurityException | IllegalArgumentException broken) {
            throw new IOException(
                    file + " is no identity: " + broken.getMessage() + ". Remove it to get a new one.", broken);
        }
        if (key == null || certificate == null) {
            throw new IOException(file + " holds no key and certificate. Remove it to get a new identity.");
        }
        return new Identity(key, certificate);
    }

    /** Makes the file whole or not at all. @throws FileAlreadyExistsException if there is one */
    static void writeOwnerOnly(Path file, String text) throws IOException {
        Path temporary = privateFileBeside(file);
        try {
            Files.writeString(temporary, text, StandardOpenOption.TRUNCATE_EXISTING);
            try {
                Files.createLink(file, temporary);
            } catch (FileSystemException | UnsupportedOperationException noLink) {
                // exFAT has no hard links. A move refuses an existing file too, though not atomically.
                Files.move(temporary, file);
            }
        } finally {
            Files.deleteIfExists(temporary);
        }
    }

    static boolean supportsPosix(Path file) {
        return file.getFileSystem().supportedFileAttributeViews().contains("posix");
    }

    public NodeId nodeId() {
        return nodeId;
    }

    /** Self-signed, with the public key that {@link #nodeId} is made of. */
    public X509Certificate certificate() {
        return certificate;
    }

    public PrivateKey privateKey() {
        return privateKey;
    }

    /** A context for a TLS server of the JDK that shows this certificate. */
    public SSLContext serverContext() throws IOException {
        try {
            KeyStore store = KeyStore.getInstance("JKS");
            store.load(null, null);
            store.setKeyEntry("server", privateKey, new char[0], new X509Certificate[] {certificate});
            KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
            keys.init(store, new char[0]);
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(keys.getKeyManagers(), null, null);
            return context;
        } catch (GeneralSecurityException failure) {
            throw new IllegalStateException("this JDK serves no TLS with a P-256 key", failure);
        }
    }

    /** The certificate as PEM. */
    public String certificatePem() {
        return Pem.write(certificate);
    }

    /** The private key as PKCS #8 PEM. */
    public String keyPem() {
        return Pem.write(privateKey);
    }

    /** Signs a record of this node (SHA-256, ECDSA). */
    public SignedRecord sign(ProviderRecord record) {
        return new SignedRecord(record, publicKey(), sign(record.toBytes()));
    }

    @Override
    public byte[] publicKey() {
        return certificate.getPublicKey().getEncoded();
    }

    @Override
    public byte[] sign(byte[] message) {
        try {
            var signer = Signature.getInstance("SHA256withECDSA");
            signer.initSign(privateKey);
            signer.update(message);
            return signer.sign();
        } catch (GeneralSecurityException failure) {
            throw new IllegalStateException("the key does not sign", failure);
        }
    }

    /** PEM text. */
    static final class Pem {
        private Pem() {}

        /** A certificate is written as its bytes, since the JDK reads some that Bouncy Castle would refuse to parse again. */
        static String write(Object part) {
            var text = new StringWriter();
            try (var writer = new JcaPEMWriter(text)) {
                writer.writeObject(
                        switch (part) {
                            case X509Certificate each -> new PemObject("CERTIFICATE", each.getEncoded());
                            case PrivateKey key -> new JcaPKCS8Generator(key, null);
                            default -> part;
                        });
            } catch (IOException | GeneralSecurityException impossible) {
                throw new IllegalStateException(impossible);
            }
            return text.toString();
        }
    }
}
