package shoal.verticles.identity;

import java.io.IOException;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.cert.CertificateEncodingException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Date;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.bouncycastle.asn1.ASN1Encodable;
import org.bouncycastle.asn1.ASN1ObjectIdentifier;
import org.bouncycastle.asn1.DEROctetString;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.GeneralSubtree;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.asn1.x509.NameConstraints;
import org.bouncycastle.asn1.x509.SubjectPublicKeyInfo;
import org.bouncycastle.cert.X509v3CertificateBuilder;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cert.jcajce.JcaX509ExtensionUtils;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import shoal.codec.base.Hash256;

/**
 * A swarm's certificate authority, which can vouch for the swarm's names alone (RFC 5280, 4.2.1.10). Some verifiers ignore the constraints
 * of a root. So the root signs one intermediate that has them too, and its key is never kept.
 *
 * @param signer the intermediate's key, the intermediate, and the root
 */
public record Authority(KeyedChain signer) {
    /** Apple's systems refuse more than 825 days. */
    static final Duration SERVER_LIFE = Duration.ofDays(365);

    private static final Duration OWN_LIFE = Duration.ofDays(20 * 365);

    /** For devices whose clocks are behind. */
    private static final Duration BACKDATED = Duration.ofDays(2);

    /** An empty constraint would exclude all, but not every parser reads one. This name belongs to nobody (RFC 2606). */
    private static final String NOBODY = "shoal.invalid";

    /**
     * Tells authorities apart. Of two, the greater holds: that of the later generation, and then the older one, which devices are more
     * likely to have installed.
     *
     * @param fingerprint the root's SHA-256, as browsers show it
     */
    public record Id(int generation, long madeSeconds, String fingerprint) implements Comparable<Id> {
        /** @param signed by an authority, whose root ends the chain */
        static Id of(KeyedChain signed) {
            X509Certificate root = signed.chain().getLast();
            try {
                return new Id(
                        root.getSerialNumber().shiftRight(Long.SIZE).intValue(),
                        root.getNotBefore().toInstant().getEpochSecond(),
                        HexFormat.ofDelimiter(":")
                                .withUpperCase()
                                .formatHex(Hash256.sha256(ByteBuffer.wrap(root.getEncoded()))
                                        .toBytes()));
            } catch (CertificateEncodingException impossible) {
                throw new IllegalStateException(impossible);
            }
        }

        @Override
        public int compareTo(Id other) {
            return Comparator.comparingInt(Id::generation)
                    .thenComparingLong(id -> -id.madeSeconds)
                    .thenComparing(Id::fingerprint)
                    .compare(this, other);
        }
    }

    public static Authority make(SwarmNames names, int generation, Instant now) {
        KeyPair rootKeys = Identity.newKeys();
        KeyPair keys = Identity.newKeys();
        String title = "CN=Shoal " + names.label() + " " + generation;
        var issuer = new Issuer(new X500Name(title), rootKeys, generation, now, now.plus(OWN_LIFE));
        return new Authority(new KeyedChain(
                keys.getPrivate(),
                List.of(
                        issuer.sign(title + " signer", keys.getPublic(), constraints(names, 0)),
                        issuer.sign(title, rootKeys.getPublic(), constraints(names, 1)))));
    }

    private static Map<ASN1ObjectIdentifier, ASN1Encodable> constraints(SwarmNames names, int authoritiesBelow) {
        Stream<GeneralName> permitted = Stream.concat(
                hosts(names.all()),
                Stream.of(
                        new GeneralName(GeneralName.rfc822Name, NOBODY),
                        new GeneralName(GeneralName.uniformResourceIdentifier, NOBODY)));
        Stream<GeneralName> excluded = Stream.of(4, 16) // An address and a mask of zeros, for IPv4 and IPv6.
                .map(bytes -> new GeneralName(GeneralName.iPAddress, new DEROctetString(new byte[2 * bytes])));
        return Map.of(
                Extension.basicConstraints, new BasicConstraints(authoritiesBelow),
                Extension.keyUsage, new KeyUsage(KeyUsage.keyCertSign),
                Extension.nameConstraints,
                        new NameConstraints(
                                permitted.map(GeneralSubtree::new).toArray(GeneralSubtree[]::new),
                                excluded.map(GeneralSubtree::new).toArray(GeneralSubtree[]::new)));
    }

    private static Stream<GeneralName> hosts(List<String> names) {
        return names.stream().map(name -> new GeneralName(GeneralName.dNSName, name));
    }

    public Id id() {
        return Id.of(signer);
    }

    /** Returns a server's certificate for all of the swarm's names, followed by the intermediate and the root. */
    List<X509Certificate> certify(PublicKey server, SwarmNames names, Instant now) {
        return certify(server, names.shared(), hosts(names.all()).toList(), now);
    }

    List<X509Certificate> certify(PublicKey server, String title, List<GeneralName> names, Instant now) {
        X509Certificate own = signer.certificate();
        var issuer = new Issuer(
                X500Name.getInstance(own.getSubjectX500Principal().getEncoded()),
                new KeyPair(own.getPublicKey(), signer.key()),
                id().generation(),
                now,
                now.plus(SERVER_LIFE));
        X509Certificate made = issuer.sign(
                "CN=" + title,
                server,
                Map.of(
                        Extension.basicConstraints, new BasicConstraints(false),
                        Extension.keyUsage, new KeyUsage(KeyUsage.digitalSignature),
                        Extension.subjectAlternativeName, new GeneralNames(names.toArray(GeneralName[]::new))));
        return Stream.concat(Stream.of(made), signer.chain().stream()).toList();
    }

    private record Issuer(X500Name name, KeyPair keys, int generation, Instant now, Instant until) {
        /** All that it signs is for TLS servers alone. The upper bits of a serial number are the generation. */
        X509Certificate sign(String subject, PublicKey key, Map<ASN1ObjectIdentifier, ASN1Encodable> extensions) {
            try {
                var ids = new JcaX509ExtensionUtils();
                var builder = new X509v3CertificateBuilder(
                                name,
                                BigInteger.valueOf(generation)
                                        .shiftLeft(Long.SIZE)
                                        .or(new BigInteger(Long.SIZE, new SecureRandom())),
                                Date.from(now.minus(BACKDATED)),
                                Date.from(until),
                                new X500Name(subject),
                                SubjectPublicKeyInfo.getInstance(key.getEncoded()))
                        .addExtension(Extension.subjectKeyIdentifier, false, ids.createSubjectKeyIdentifier(key))
                        .addExtension(
                                Extension.authorityKeyIdentifier,
                                false,
                                ids.createAuthorityKeyIdentifier(keys.getPublic()))
                        .addExtension(
                                Extension.extendedKeyUsage, false, new ExtendedKeyUsage(KeyPurposeId.id_kp_serverAuth));
                for (var each : extensions.entrySet()) {
                    builder.addExtension(
                            each.getKey(), !each.getKey().equals(Extension.subjectAlternativeName), each.getValue());
                }
                return new JcaX509CertificateConverter()
                        .getCertificate(
                                builder.build(new JcaContentSignerBuilder("SHA256withECDSA").build(keys.getPrivate())));
            } catch (IOException | GeneralSecurityException | OperatorCreationException failure) {
                throw new IllegalStateException("this JDK makes no P-256 certificate", failure);
            }
        }
    }
}
