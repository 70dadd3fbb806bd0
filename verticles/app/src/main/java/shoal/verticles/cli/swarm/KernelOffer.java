package shoal.verticles.cli.swarm;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import shoal.bridge.library.BesideJar;
import shoal.bridge.library.KernelFiles;
import shoal.bridge.library.NativeLibrary;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.environment.Environment;
import shoal.verticles.install.ProgramFiles;

/** Offers to build the native kernels for the system of a machine that is to install from this one. */
final class KernelOffer {
    /** {@code ./shoal kernels} takes the part before the hyphen for each of these. */
    private static final List<String> USUAL = List.of("linux-x86_64", "macos-aarch64", "windows-x86_64");

    private KernelOffer() {}

    private static boolean isClone() {
        return BesideJar.jarOf(KernelOffer.class) instanceof Path jar
                && Files.exists(jar.resolveSibling("config/build/kernels.sh"));
    }

    /** For a machine that has no native kernels. */
    static String remedy() {
        return isClone()
                ? "'./shoal build' offers to install a C compiler."
                : "Run './shoal kernels " + NativeLibrary.platform()
                        + "' in the administrator's clone. Then run 'shoal upgrade' here, or on Windows a new install line.";
    }

    /** A failed build leaves the invitation as it was, since Shoal runs without native kernels too. */
    static void make(Environment environment, boolean mayAsk) throws IOException, InterruptedException {
        Path jar = ProgramFiles.ownJar();
        List<String> built = KernelFiles.platforms(jar);
        List<String> lacking = USUAL.stream()
                .filter(platform -> !built.contains(platform))
                .map(platform -> platform.replaceFirst("-.*", ""))
                .toList();
        if (lacking.isEmpty()) {
            return;
        }
        String systems = String.join(" or ", lacking);
        String loss = "This Shoal has no native kernels for " + systems + ", so it would be slower there.";
        if (!isClone() || !mayAsk || !environment.isInteractive()) {
            Terminal.noteWrapped(
                    environment,
                    loss + " In a clone, ./shoal kernels " + lacking.getFirst() + " builds them"
                            + (isClone() ? "." : ", and ./shoal package packs them.") + "\n");
            return;
        }
        Terminal.noteWrapped(environment, loss + " Building them takes some minutes.");
        environment.err().print("Type " + systems + " to build them, or press Enter: ");
        environment.err().flush();
        String typed = new BufferedReader(new InputStreamReader(environment.in(), StandardCharsets.UTF_8)).readLine();
        if (typed != null && !typed.isBlank()) {
            // Windows would find the bash of WSL before Git's.
            List<String> command = Stream.concat(
                            Stream.of(
                                    "env",
                                    "bash",
                                    jar.resolveSibling("shoal").toString().replace('\\', '/'),
                                    "kernels"),
                            Stream.of(typed.strip().toLowerCase(Locale.ROOT).split("[\\s,]+")))
                    .toList();
            if (environment.child(command).inheritIO().start().waitFor() != 0) {
                Terminal.noteWrapped(environment, "The kernels are not built, and the line works without them.");
            }
        }
        environment.note("");
    }
}
