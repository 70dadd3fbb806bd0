package shoal.verticles.identity;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.UnrecoverableKeyException;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import org.bouncycastle.asn1.ASN1InputStream;
import org.bouncycastle.asn1.ASN1Integer;
import org.bouncycastle.asn1.ASN1OctetString;
import org.bouncycastle.asn1.ASN1Sequence;
import shoal.codec.base.MalformedException;
import shoal.verticles.config.TextFile;

/** Turns a file of certificates or of a key into PEM, by its content. Windows and many appliances export only DER or PKCS #12. */
final class CertificateFile {
    private static final int SEQUENCE = 0x30;
    private static final int PKCS12_VERSION = 3;

    private CertificateFile() {}

    /** @throws MalformedException with a clause that says what is wrong */
    static String asPem(byte[] file, String password) {
        try {
            if (file.length == 0
                    || file[0] != SEQUENCE
                    || new String(file, StandardCharsets.ISO_8859_1).contains("-----BEGIN")) {
                return TextFile.decode(file);
            }
            ASN1Sequence first;
            try (var in = new ASN1InputStream(file)) {
                first = (ASN1Sequence) in.readObject();
            }
            if (first.getObjectAt(0) instanceof ASN1Integer version) {
                return version.hasValue(PKCS12_VERSION)
                        ? unpacked(file, password)
                        : block(
                                switch (first.getObjectAt(1)) {
                                    case ASN1Integer _ -> "RSA ";
                                    case ASN1OctetString _ -> "EC ";
                                    default -> "";
                                },
                                file);
            }
            return first.getObjectAt(1) instanceof ASN1OctetString
                    ? block("ENCRYPTED ", file)
                    : pem(CertificateFactory.getInstance("X.509").generateCertificates(new ByteArrayInputStream(file)));
        } catch (IOException | GeneralSecurityException | RuntimeException failure) { // The parsers throw all kinds.
            boolean isLocked = failure instanceof UnrecoverableKeyException
                    || failure.getCause() instanceof UnrecoverableKeyException;
            throw new MalformedException(
                    !isLocked
                            ? "a file is damaged, or of another format"
                            : password.isEmpty()
                                    ? "it has a password, which belongs into a file that api.certPasswordFile names"
                                    : "the password in api.certPasswordFile is wrong",
                    failure);
        }
    }

    private static String block(String kind, byte[] key) {
        return "-----BEGIN " + kind + "PRIVATE KEY-----\n" + Base64.getEncoder().encodeToString(key) + "\n-----END "
                + kind + "PRIVATE KEY-----\n";
    }

    private static String pem(Collection<? extends Certificate> chain) {
        return KeyedChain.pem(chain.stream().map(X509Certificate.class::cast).toList());
    }

    private static String unpacked(byte[] file, String password) throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(new ByteArrayInputStream(file), password.toCharArray());
        for (String alias : Collections.list(store.aliases())) {
            if (store.getKey(alias, password.toCharArray()) instanceof PrivateKey key) {
                return block("", key.getEncoded()) + pem(List.of(store.getCertificateChain(alias)));
            }
        }
        return "";
    }
}
