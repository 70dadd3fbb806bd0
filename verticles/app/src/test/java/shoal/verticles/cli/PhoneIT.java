package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.cli.PhoneHome.PHONE;
import static shoal.verticles.cli.PhoneHome.SOURCES;

import java.io.IOException;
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
import shoal.testkit.lab.Run;
import shoal.verticles.cli.common.TerminalQrTest;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Chromium at a phone's size, with its own network, Avahi and certificate checks, uses a swarm of three machines. */
@Tag("promise")
final class PhoneIT {
    private Testbed home;
    private String name;

    @Test
    void aLinkLeadsToAnAnswerAboutAPdfThroughAPowerCut(@TempDir Path directory) throws Exception {
        Path chromium = BrowserPrograms.chromium();
        try (var made = PhoneHome.open(directory)) {
            home = made;
            Computer desk = home.on("desk");
            PhoneHome.moveIn(home, "laptop", "attic");
            assertEquals("000", status("http://192.168.7.2:8080/", ""), "it is closed without people");

            Run adding = desk.launch(List.of(
                            "script",
                            "-qec",
                            "stty cols 120 rows 50; " + Checkout.quoted(Checkout.launcher()) + " people add Ann",
                            "/dev/null"))
                    .closeInput();
            assertEquals(0, adding.awaitExit(), adding::said);
            String screen = adding.out();
            String link = TerminalQrTest.scan(
                    screen.lines().filter(line -> line.contains("48;5;231m")).collect(Collectors.joining("\n")), 0);
            name = find("shoal-\\p{XDigit}{6}", screen);
            String fingerprint = find("(\\p{XDigit}{2}:){31}\\p{XDigit}{2}", screen.replaceAll("\\s", ""));
            Run phone = home.network()
                    .namespaces()
                    .start(
                            PHONE,
                            PhoneHome.onPhone(
                                    home, "node", SOURCES + "/person.js", chromium.toString(), link, fingerprint));
            String key = phone.awaitNext("key shoal-").substring("key ".length());
            assertEquals("is answered by 192.168.7.2", phone.awaitNext("is answered by"));
            desk.cut();
            desk.crash();
            phone.tell("the desk is dead");
            System.out.println(phone.awaitNext("has its answer"));
            assertEquals("200", status("https://" + name + ".local:8443/v1/models", key), "another has the name");

            home.network()
                    .namespaces()
                    .run("attic", "ip addr flush dev switch; ip addr add 192.168.7.44/24 dev switch");
            desk.reconnect();
            desk.command("up", "--background", "--no-invitation");
            awaitAtEachMachine("200", key);
            assertEquals("401", status("http://192.168.7.3:8080/v1/models", ""));
            desk.command("people", "add", "Ben", "--key");
            desk.command("people", "remove", "Ann");
            awaitAtEachMachine("401", key);
            phone.closeInput();
            phone.awaitNext("is turned away");

            desk.command("people", "remove", "Ben");
            awaitAtEachMachine("000", key);
            assertEquals("000", status("http://192.168.7.3:8080/", ""), "it closes with the last person");
        }
    }

    /** The status that curl gets on the phone, which is 000 without an answer. */
    private String status(String address, String key) throws IOException, InterruptedException {
        return statuses(List.of(address), key).getFirst();
    }

    private List<String> statuses(List<String> addresses, String key) throws IOException, InterruptedException {
        String curl = "curl -s -m 20 -o /dev/null -w '%{http_code} ' --cacert "
                + home.on(PHONE).home.resolve("root.crt") + (key.isEmpty() ? "" : " --oauth2-bearer " + key);
        String all =
                addresses.stream().map(address -> curl + " " + address + "; ").collect(Collectors.joining());
        return List.of(home.network()
                .namespaces()
                .run(PHONE, String.join(" ", PhoneHome.onPhone(home, "sh", "-c", "\"" + all + "true\"")))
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
        Testbed.await(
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
