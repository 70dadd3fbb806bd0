package shoal.verticles.cli;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** A desk at 192.168.7.2, a laptop and an attic on a switch, and a phone that finds .local names by Avahi. */
final class PhoneHome {
    static final String PHONE = "phone";
    static final Path SOURCES = Checkout.REPOSITORY.resolve("verticles/app/src/test/page");
    private static final Path AVAHI = BrowserPrograms.installedByCi("avahi");

    private PhoneHome() {}

    static Testbed open(Path directory) throws Exception {
        assumeTrue(Files.isDirectory(AVAHI), "Avahi is missing; run .ci/install.sh avahi");
        ClientPrograms.installNpm(SOURCES);
        PublishedModels.requireSmol();
        Testbed home = Checkout.onSwitch(directory, Checkout.launcher());
        Stream.of("desk", "laptop", "attic", PHONE).forEach(home::on);
        return home;
    }

    /** Returns once the first member could go on without the desk. */
    static void moveIn(Testbed home, String... members) throws IOException {
        Path model = Models.resolve(PublishedModels.SMOL, Environment.ofProcess());
        Computer desk = home.on("desk")
                .up(
                        model.toString(),
                        "--no-port-mapping",
                        "--tracker",
                        "--set=tracker.host=0.0.0.0",
                        "--set=coordinator.groups=never",
                        "--set=coordinator.warmUpSeconds=0");
        String invitation = desk.firstInvitation();
        String ownCopy = "--set=store.lookIn=" + model.getParent(); // A spare's download gives way on a busy computer.
        for (String member : members) {
            home.on(member).join(invitation, ownCopy).awaitLine("joined");
        }
        home.on(members[0]).awaitLine("the whole model is here");
    }

    static List<String> onPhone(Testbed home, String... command) {
        String folder = home.on(PHONE).home.toString();
        return Stream.concat(
                        Stream.of("env", "-i", "PATH=" + System.getenv("PATH"), "HOME=" + folder),
                        Stream.concat(Stream.of(SOURCES + "/mdns.sh", AVAHI.toString(), folder), Stream.of(command)))
                .toList();
    }
}
