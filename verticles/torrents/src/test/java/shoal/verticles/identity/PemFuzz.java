package shoal.verticles.identity;

import java.security.GeneralSecurityException;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.stream.Collectors;
import shoal.verticles.fuzz.Fuzzed;

/** Certificates and keys, as a user's files and an administrator's answer have them. Each input is read as PEM, and as the DER within. */
public final class PemFuzz implements Fuzzed {
    @Override
    public List<byte[]> seeds() throws GeneralSecurityException {
        KeyedChain signer =
                Authority.make(new SwarmNames("shoal-12ab34"), 1, Instant.EPOCH).signer();
        return List.of(
                Fuzzed.utf8(signer.pem()),
                Fuzzed.join(
                        signer.key().getEncoded(),
                        signer.certificate().getEncoded(),
                        signer.chain().getLast().getEncoded()));
    }

    @Override
    public void read(byte[] input) {
        use(Fuzzed.text(input));
        List<byte[]> parts = Fuzzed.split(input);
        String chain =
                parts.stream().skip(1).map(each -> block("CERTIFICATE", each)).collect(Collectors.joining());
        List.of("", "EC ", "RSA ").forEach(kind -> use(block(kind + "PRIVATE KEY", parts.getFirst()) + chain));
    }

    private static String block(String label, byte[] der) {
        return "-----BEGIN " + label + "-----\n" + Base64.getEncoder().encodeToString(der) + "\n-----END " + label
                + "-----\n";
    }

    private static void use(String pem) {
        Fuzzed.mayRefuse(() -> {
            KeyedChain read = KeyedChain.parse(pem, pem);
            read.covers("llm.example");
            read.hasExpired(Instant.EPOCH);
            read.pem();
            Authority.Id.of(read);
        });
    }
}
