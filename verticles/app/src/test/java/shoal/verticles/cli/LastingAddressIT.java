package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Phones that have joined without encryption, and OpenAI's SDK with the printed URL, outlive a machine and its address. */
@Tag("deep")
@Tag("address")
final class LastingAddressIT {
    @Test
    void phonesAndProgramsGoOnWhenTheDeskIsOffAndWhenItHasANewAddress(@TempDir Path directory) throws Exception {
        Path chromium = BrowserPrograms.chromium();
        ClientPrograms.installNpm(ClientPrograms.SOURCES);
        try (Testbed home = PhoneHome.open(directory)) {
            PhoneHome.moveIn(home, "laptop");
            Computer desk = home.on("desk");
            Run adding = desk.attempt("people", "add", "App", "--key");
            var words = new ArrayList<>(List.of(
                    "node",
                    PhoneHome.SOURCES + "/lasting-address.js",
                    chromium.toString(),
                    String.join("\n", adding.errors()),
                    adding.out().strip()));
            for (String name : List.of("Ann", "Ben", "Cem")) {
                words.add(desk.command("people", "add", name).strip());
            }
            Run phones = home.network()
                    .namespaces()
                    .start(PhoneHome.PHONE, PhoneHome.onPhone(home, words.toArray(String[]::new)));

            phones.awaitNext("one has joined by name");
            phones.awaitNext("two have joined by address");
            phones.awaitNext("all have asked");
            desk.cut();
            desk.crash();
            phones.tell("the desk is off");

            phones.awaitNext("all go on without the desk");
            home.network().namespaces().run("desk", "ip addr flush dev switch; ip addr add 192.168.7.22/24 dev switch");
            desk.reconnect();
            desk.command("up", "--background", "--no-invitation");
            desk.awaitOutput("http://192.168.7.22:8080", "status");
            desk.awaitOutput("any machine", "status");
            phones.tell("the desk has moved");

            phones.awaitNext("a page at the old address goes on");
            home.on("laptop").cut();
            home.on("laptop").crash();
            phones.tell("the laptop is off");
            phones.awaitNext("open pages have found the desk");
            phones.awaitNext("all go on at the new address");
            assertEquals(0, phones.awaitExit(), phones::said);
        }
    }
}
