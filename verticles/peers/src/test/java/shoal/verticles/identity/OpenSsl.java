package shoal.verticles.identity;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import shoal.testkit.lab.Namespaces;

/** The program openssl, as a maker and a verifier of certificates that nobody here wrote. */
public record OpenSsl(Path folder) {
    /** Returns what it printed, followed by its exit code. */
    public String run(String words) throws IOException, InterruptedException {
        assumeTrue(Namespaces.succeeds("openssl version"), "openssl is missing");
        Process process = new ProcessBuilder(("openssl " + words).split(" "))
                .directory(folder.toFile())
                .redirectErrorStream(true)
                .start();
        return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8) + process.waitFor();
    }

    /** Writes NAME.crt and NAME.key, for that name. @param kind {@code ec} or {@code rsa} */
    public void selfSign(String name, String kind) throws IOException, InterruptedException {
        String said = run("req -x509 -nodes -days 90 -subj /CN=" + name + " -addext subjectAltName=DNS:" + name
                + " -out " + name + ".crt -keyout " + name + ".key -newkey "
                + (kind.equals("ec") ? "ec -pkeyopt ec_paramgen_curve:P-384" : "rsa:2048"));
        assertTrue(said.endsWith("0"), said);
    }
}
