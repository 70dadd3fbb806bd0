package shoal.verticles.identity;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.CertificateFactory;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.security.interfaces.ECPrivateKey;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.bouncycastle.asn1.ASN1Primitive;
import org.bouncycastle.asn1.DERNull;
import org.bouncycastle.asn1.pkcs.PKCSObjectIdentifiers;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.asn1.x509.AlgorithmIdentifier;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x9.X9ObjectIdentifiers;
import shoal.codec.base.MalformedException;

/** A private key, and its certificate followed by those that vouch for it. */
public record KeyedChain(PrivateKey key, List<X509Certificate> chain) {
    private static final Pattern BLOCK = Pattern.compile("-----BEGIN ([A-Z0-9 ]+)-----([^-]*+)(-----END \\1-----)?");

    /** The text ends within the first line of a block. */
    private static final Pattern CUT_OFF = Pattern.compile("\\n(-{1,5}|-----B[A-Z0-9 ]*-{0,4})\\z");

    public KeyedChain {
        chain = List.copyOf(chain);
    }

    /**
     * Reads PEM, in any order and with any text between its blocks. The key is EC or RSA, as PKCS #8, SEC 1 or PKCS #1.
     *
     * @throws MalformedException with a clause that says what is wrong
     */
    public static KeyedChain parse(String certificates, String key) {
        return of(keyIn(key), certificatesIn(certificates));
    }

    /** @throws MalformedException unless one of the certificates is the key's */
    static KeyedChain of(PrivateKey key, List<X509Certificate> certificates) {
        X509Certificate own = certificates.stream()
                .filter(each -> belongs(key, each))
                .findFirst()
                .orElseThrow(() -> new MalformedException("the key is not that of the certificate"));
        return new KeyedChain(
                key,
                Stream.concat(Stream.of(own), certificates.stream()).distinct().toList());
    }

    static List<X509Certificate> certificatesIn(String pem) {
        var all = new ArrayList<X509Certificate>();
        try {
            for (Block block : blocks(pem, "CERTIFICATE")) {
                all.add((X509Certificate) CertificateFactory.getInstance("X.509")
                        .generateCertificate(new ByteArrayInputStream(block.bytes())));
            }
        } catch (GeneralSecurityException damaged) {
            throw new MalformedException("a certificate is damaged", damaged);
        }
        return all;
    }

    private static PrivateKey keyIn(String pem) {
        if (pem.contains("BEGIN ENCRYPTED PRIVATE KEY") || pem.contains("Proc-Type: 4,ENCRYPTED")) {
            throw new MalformedException("the key has a passphrase, which openssl pkey removes");
        }
        Block block = blocks(pem, "PRIVATE KEY").getFirst();
        try {
            ASN1Primitive value = ASN1Primitive.fromByteArray(block.bytes());
            PrivateKeyInfo info = switch (block.label()) {
                case "RSA PRIVATE KEY" ->
                    new PrivateKeyInfo(
                            new AlgorithmIdentifier(PKCSObjectIdentifiers.rsaEncryption, DERNull.INSTANCE), value);
                case "EC PRIVATE KEY" ->
                    new PrivateKeyInfo(
                            new AlgorithmIdentifier(
                                    X9ObjectIdentifiers.id_ecPublicKey,
                                    org.bouncycastle.asn1.sec.ECPrivateKey.getInstance(value)
                                            .getParametersObject()),
                            value);
                default -> PrivateKeyInfo.getInstance(value);
            };
            boolean isEc = info.getPrivateKeyAlgorithm().getAlgorithm().equals(X9ObjectIdentifiers.id_ecPublicKey);
            return KeyFactory.getInstance(isEc ? "EC" : "RSA")
                    .generatePrivate(new PKCS8EncodedKeySpec(info.getEncoded()));
        } catch (IOException | GeneralSecurityException | RuntimeException other) { // The parser throws all kinds.
            throw new MalformedException("the key is damaged, or neither EC nor RSA", other);
        }
    }

    private record Block(String label, String base64) {
        byte[] bytes() {
            try {
                return Base64.getMimeDecoder().decode(base64);
            } catch (IllegalArgumentException damaged) {
                throw new MalformedException("a " + label + " is damaged", damaged);
            }
        }
    }

    /** A chain that ends early would be served, and fail only at the clients. */
    private static List<Block> blocks(String pem, String kind) {
        List<MatchResult> found = BLOCK.matcher(pem).results().toList();
        if (found.stream().anyMatch(block -> block.group(3) == null)
                || CUT_OFF.matcher(pem).find()) {
            throw new MalformedException("a file is half written");
        }
        List<Block> wanted = found.stream()
                .filter(block -> block.group(1).endsWith(kind))
                .map(block -> new Block(block.group(1), block.group(2)))
                .toList();
        if (wanted.isEmpty()) {
            throw new MalformedException("there is no " + kind);
        }
        return wanted;
    }

    private static boolean belongs(PrivateKey key, X509Certificate certificate) {
        try {
            var signature = Signature.getInstance(key instanceof ECPrivateKey ? "SHA256withECDSA" : "SHA256withRSA");
            signature.initSign(key);
            byte[] signed = signature.sign();
            signature.initVerify(certificate.getPublicKey());
            return signature.verify(signed);
        } catch (GeneralSecurityException otherKind) {
            return false;
        }
    }

    public X509Certificate certificate() {
        return chain.getFirst();
    }

    /** The host names that the certificate is for, in lower case. One may begin with {@code *.} */
    public List<String> names() {
        try {
            return Stream.ofNullable(certificate().getSubjectAlternativeNames())
                    .flatMap(Collection::stream)
                    .filter(name -> name.getFirst().equals(GeneralName.dNSName))
                    .map(name -> name.get(1).toString().toLowerCase(Locale.ROOT))
                    .toList();
        } catch (CertificateParsingException damaged) {
            return List.of();
        }
    }

    /** @param host in lower case */
    public boolean covers(String host) {
        List<String> names = names();
        return names.contains(host) || names.contains(host.replaceFirst("^[^.]+\\.", "*."));
    }

    public boolean hasExpired(Instant now) {
        return now.isAfter(certificate().getNotAfter().toInstant());
    }

    /** The key and the certificates. */
    String pem() {
        return Identity.Pem.write(key) + pem(chain);
    }

    static String pem(List<X509Certificate> certificates) {
        return certificates.stream().map(Identity.Pem::write).collect(Collectors.joining());
    }

    @Override
    public String toString() {
        return certificate().getSubjectX500Principal().getName();
    }
}
