package shoal.verticles.identity;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertPathValidator;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateFactory;
import java.security.cert.PKIXParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import org.bouncycastle.asn1.x509.GeneralName;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.MalformedException;

final class AuthorityTest {
    private static final SwarmNames NAMES = new SwarmNames("shoal-12ab34");

    @TempDir
    private Path folder;

    private Instant now = Instant.now();

    /** The JDK ignores a root's constraints, so it stands for the verifiers that do. */
    @ParameterizedTest
    @CsvSource({
        "2, shoal-12ab34.local, true",
        "2, shoal-12ab34-16.local, true",
        "2, shoal-12ab34-17.local, false",
        "2, myshoal-12ab34.local, false",
        "2, printer.local, false",
        "2, bank.example, false",
        "7, 192.168.1.1, false",
        "7, fd00::1, false",
        "1, ann@mail.example, false",
        "6, https://bank.example/, false"
    })
    void itVouchesForTheSwarmsNamesAndNothingElse(int kind, String name, boolean holds) throws Exception {
        List<X509Certificate> chain = Authority.make(NAMES, 1, now)
                .certify(Identity.newKeys().getPublic(), NAMES.shared(), List.of(new GeneralName(kind, name)), now);
        assertEquals(holds, jdkTrusts(chain));
        for (int i = 0; i < chain.size(); i++) {
            Files.writeString(folder.resolve(i + ".pem"), Identity.Pem.write(chain.get(i)));
        }
        String said =
                new OpenSsl(folder).run("verify -x509_strict -purpose sslserver -CAfile 2.pem -untrusted 1.pem 0.pem");
        assertTrue(said.contains(holds ? "0.pem: OK" : "subtree violation"), said);
    }

    private static boolean jdkTrusts(List<X509Certificate> chain) throws GeneralSecurityException {
        var rules = new PKIXParameters(Set.of(new TrustAnchor(chain.getLast(), null)));
        rules.setRevocationEnabled(false);
        try {
            CertPathValidator.getInstance("PKIX")
                    .validate(CertificateFactory.getInstance("X.509").generateCertPath(chain.subList(0, 2)), rules);
            return true;
        } catch (CertPathValidatorException refused) {
            return false;
        }
    }

    private SwarmCertificates machine(String name) throws IOException {
        return new SwarmCertificates(Files.createDirectories(folder.resolve(name)), NAMES, () -> now);
    }

    /** Returns whether there was anything to wish for. */
    private static boolean meet(SwarmCertificates asking, boolean isAdministrator, SwarmCertificates signer)
            throws IOException {
        String wish = asking.wish(signer.tend(true, 0).signs(), isAdministrator);
        if (wish != null) {
            asking.take(wish, signer.grant(wish, isAdministrator));
        }
        return wish != null;
    }

    @Test
    void aMemberGetsACertificateForAllNamesAndRenewsItInGoodTime() throws Exception {
        SwarmCertificates desk = machine("desk");
        assertEquals(SwarmCertificates.Held.NOTHING, desk.tend(true, 0));
        KeyedChain desks = desk.tend(true, 1).server();
        assertTrue(meet(machine("attic"), false, desk));

        SwarmCertificates attic = machine("attic");
        KeyedChain own = attic.tend(false, 1).server();
        assertEquals(NAMES.all(), own.names());
        assertTrue(jdkTrusts(own.chain()));
        assertEquals(List.of("1.3.6.1.5.5.7.3.1"), own.certificate().getExtendedKeyUsage());
        assertNotEquals(desks.key(), own.key());
        assertFalse(Files.exists(folder.resolve("attic/authority.pem")));
        assertThrows(MalformedException.class, () -> desk.grant("authority", false));
        for (String file : List.of("desk/authority.pem", "desk/https.pem", "attic/https.pem")) {
            if (Identity.supportsPosix(folder.resolve(file))) {
                assertEquals(Identity.OWNER_ONLY, Files.getPosixFilePermissions(folder.resolve(file)));
            }
        }

        now = now.plus(Duration.ofDays(119));
        assertFalse(meet(attic, false, desk));
        now = now.plus(Duration.ofDays(2));
        assertTrue(meet(attic, false, desk));
        assertNotEquals(desks, desk.tend(true, 1).server());
        now = now.plus(Duration.ofDays(366));
        assertEquals(SwarmCertificates.Held.NOTHING, attic.tend(false, 0));
    }

    @Test
    void theOlderAuthorityHoldsUntilALaterGenerationComes() throws Exception {
        SwarmCertificates desk = machine("desk");
        SwarmCertificates laptop = machine("laptop");
        SwarmCertificates attic = machine("attic");
        String first = desk.tend(true, 1).fingerprint();
        now = now.plusSeconds(1);
        assertNotEquals(first, laptop.tend(true, 1).fingerprint());
        meet(attic, false, laptop);

        assertFalse(meet(desk, true, laptop));
        assertTrue(meet(laptop, true, desk));
        assertTrue(meet(attic, false, laptop));
        assertEquals(first, attic.tend(false, 0).fingerprint());

        String second = laptop.tend(true, 2).fingerprint();
        assertTrue(meet(attic, false, laptop));
        assertFalse(meet(attic, false, desk));
        assertTrue(meet(desk, true, laptop));
        assertEquals(second, desk.tend(true, 1).fingerprint());

        assertNull(desk.tend(false, 1).signs());
        assertFalse(Files.exists(folder.resolve("desk/authority.pem")), "a dismissed administrator lets go of it");
    }
}
