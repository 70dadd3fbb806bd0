package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.cli.common.TerminalQrTest;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.lan.Namespaces;

/** Chromium at a phone's size, with its own network, Avahi and certificate checks, uses a swarm of three machines. */
@Tag("promise")
final class PhoneIT {
    private static final String PHONE = "phone";
    private static final Path SOURCES = Program.REPOSITORY.resolve("verticles/app/src/test/page");
    private static final Path AVAHI = BrowserPrograms.installedByCi("avahi");

    private Home home;
    private String name;

    @Test
    void aLinkLeadsToAnAnswerAboutAPdfThroughAPowerCut(@TempDir Path directory) throws Exception {
        assumeTrue(Files.isDirectory(AVAHI), "Avahi is missing; run .ci/install.sh avahi");
        Path chromium = BrowserPrograms.chromium();
        ClientPrograms.installNpm(SOURCES);
        PublishedModels.requireSmol();
        try (var made = new Home(directory, Program.launcher(), PHONE)) {
            home = made;
            moveIn(Models.resolve(PublishedModels.SMOL, Environment.ofProcess()));
            assertEquals("000", status("http://192.168.7.2:8080/", ""), "it is closed without people");

            Program.Running adding = home.inTerminal("desk", "people", "add", "Ann");
            assertEquals(0, adding.awaitExit(), adding::said);
            String screen = adding.out();
            String link = TerminalQrTest.scan(
                    screen.lines().filter(line -> line.contains("48;5;231m")).collect(Collectors.joining("\n")), 0);
            name = find("shoal-\\p{XDigit}{6}", screen);
            String fingerprint = find("(\\p{XDigit}{2}:){31}\\p{XDigit}{2}", screen.replaceAll("\\s", ""));
            Namespaces.Program phone = home.network()
                    .start(PHONE, onPhone("node", SOURCES + "/person.js", chromium.toString(), link, fingerprint));
            String key = phone.await("key shoal-").substring("key ".length());
            assertEquals("is answered by 192.168.7.2", phone.await("is answered by"));
            home.plug("desk", false);
            home.cutPower("desk");
            System.out.println(phone.await("has its answer"));
            assertEquals("200", status("https://" + name + ".local:8443/v1/models", key), "another has the name");

            home.network().run("attic", "ip addr flush dev switch; ip addr add 192.168.7.44/24 dev switch");
            home.plug("desk", true);
            run("desk", "up", "--background", "--no-invitation");
            awaitAtEachMachine("200", key);
            assertEquals("401", status("http://192.168.7.3:8080/v1/models", ""));
            run("desk", "people", "add", "Ben", "--key");
            run("desk", "people", "remove", "Ann");
            awaitAtEachMachine("401", key);
            phone.proceed();
            phone.await("is turned away");

            run("desk", "people", "remove", "Ben");
            awaitAtEachMachine("000", key);
            assertEquals("000", status("http://192.168.7.3:8080/", ""), "it closes with the last person");
        }
    }

    /** Returns once the laptop could go on without the desk. */
    private void moveIn(Path model) {
        Program.Running desk = home.shoal(
                "desk",
                List.of(
                        "up",
                        model.toString(),
                        "--name=desk",
                        "--no-port-mapping",
                        "--tracker",
                        "--set=tracker.host=0.0.0.0",
                        "--set=coordinator.groups=never",
                        "--set=coordinator.warmUpSeconds=0"));
        String invitation = find("sh1-[-\\w]+", desk.awaitLine("sh1-"));
        String ownCopy = "--set=store.lookIn=" + model.getParent(); // A spare's download gives way on a busy computer.
        Program.Running laptop = home.shoal("laptop", List.of("join", invitation, "--name=laptop", ownCopy));
        laptop.awaitLine("joined");
        home.shoal("attic", List.of("join", invitation, "--name=attic", ownCopy))
                .awaitLine("joined");
        laptop.awaitLine("the whole model is here");
    }

    private void run(String machine, String... words) {
        Program.Running command = home.shoal(machine, List.of(words));
        assertEquals(0, command.awaitExit(), command::said);
    }

    private List<String> onPhone(String... command) {
        String folder = home.folder(PHONE).toString();
        return Stream.concat(
                        Stream.of("env", "-i", "PATH=" + System.getenv("PATH"), "HOME=" + folder),
                        Stream.concat(Stream.of(SOURCES + "/mdns.sh", AVAHI.toString(), folder), Stream.of(command)))
                .toList();
    }

    /** The status that curl gets on the phone, which is 000 without an answer. */
    private String status(String address, String key) throws IOException, InterruptedException {
        return statuses(List.of(address), key).getFirst();
    }

    private List<String> statuses(List<String> addresses, String key) throws IOException, InterruptedException {
        String curl = "curl -s -m 20 -o /dev/null -w '%{http_code} ' --cacert "
                + home.folder(PHONE).resolve("root.crt") + (key.isEmpty() ? "" : " --oauth2-bearer " + key);
        String all =
                addresses.stream().map(address -> curl + " " + address + "; ").collect(Collectors.joining());
        return List.of(home.network()
                .run(PHONE, String.join(" ", onPhone("sh", "-c", "\"" + all + "true\"")))
                .split(" "));
    }

    private List<String> atEachMachine(String key) throws IOException, InterruptedException {
        return statuses(
                Stream.of(1, 2, 3)
                        .map(number -> "https://" + name + "-" + number + ".local:8443/v1/models")
                        .toList(),
                key);
    }

    private void awaitAtEachMachine(String status, String key) throws Exception {
        var last = new AtomicReference<List<String>>();
        Program.await(
                () -> {
                    last.set(atEachMachine(key));
                    return last.get().equals(List.of(status, status, status));
                },
                () -> "the machines answer " + last + ", not " + status);
    }

    private static String find(String pattern, String text) {
        Matcher found = Pattern.compile(pattern).matcher(text);
        assertTrue(found.find(), text);
        return found.group();
    }
}
