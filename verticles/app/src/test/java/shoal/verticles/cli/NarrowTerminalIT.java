package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;

/** Each command that lists or explains keeps within 80 columns, also where machines, people and models have long names. */
@Tag("deep")
@Tag("demos")
final class NarrowTerminalIT {
    private static final String MODEL = "a-publisher/stories-with-a-long-name-instruct-2507:q8_0";

    @Test
    void noLineIsLeftForTheTerminalToBreak(@TempDir Path directory) throws Exception {
        try (var home = Checkout.onSwitch(directory, Checkout.launcher())) {
            Computer desk = home.on("living-room-mac").up(Checkout.MODEL.toString(), "--no-port-mapping");
            home.on("annemaries-book").join(desk.firstInvitation()).awaitLine("the whole model is here");
            desk.command("cp", "stories-q8_0.gguf", MODEL, "--system", "You tell stories to children. ".repeat(5));
            desk.command("people", "add", "Annemarie-Charlotte", "--key");
            desk.command("run", MODEL, "Once", "--tokens", "1");

            var tooWide = new ArrayList<String>();
            for (String command : List.of(
                    "search",
                    "search qwen3",
                    "search --all",
                    "run",
                    "list",
                    "ps",
                    "show " + MODEL,
                    "plan " + MODEL,
                    "status",
                    "status --details",
                    "members",
                    "people",
                    "invite --list",
                    "config",
                    "ls",
                    "prefix ls",
                    "doctor",
                    "--help")) {
                Run run = desk.launch(List.of(
                                "script",
                                "-qc",
                                "stty cols 80 rows 24; TERM=xterm " + Checkout.quoted(Checkout.launcher()) + " "
                                        + command,
                                "/dev/null"))
                        .closeInput();
                run.awaitExit();
                List<String> lines =
                        run.out().replaceAll("\033\\[[\\d;?]*\\w", "").lines().toList();
                assertFalse(lines.isEmpty() || run.out().contains("nknown option"), run::said);
                // A path or an address is never broken.
                lines.stream()
                        .filter(line -> line.length() > 80 && line.strip().contains(" "))
                        .forEach(line -> tooWide.add(command + ": " + line));
            }
            assertEquals("", String.join("\n", tooWide));
        }
    }
}
