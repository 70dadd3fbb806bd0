package shoal.verticles.service;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;

/** An agent of macOS (launchd.plist(5)). It is interactive, since launchd would otherwise throttle its processor and disk. */
final class Launchd extends SystemService {
    private static final String LABEL = "io.github.shoal-llm.shoal";

    private final Path home;
    private final String launchctl;

    Launchd(Path home, String launchctl) {
        super(home.resolve("Library/LaunchAgents").resolve(LABEL + ".plist"), StandardCharsets.UTF_8);
        this.home = home;
        this.launchctl = launchctl;
    }

    @Override
    String definition(List<String> command, Map<String, String> variables) {
        return String.format(
                Locale.ROOT,
                """
        <?xml version="1.0" encoding="UTF-8"?>
        <!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
        <plist version="1.0">
        <dict>
          <key>Label</key><string>%s</string>
          <key>ProgramArguments</key><array>%s</array>
          <key>EnvironmentVariables</key><dict>%s</dict>
          <key>RunAtLoad</key><true/>
          <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
          <key>ExitTimeOut</key><integer>60</integer>
          <key>ProcessType</key><string>Interactive</string>
        </dict>
        </plist>
        """,
                LABEL,
                command.stream().map(this::quoted).collect(Collectors.joining()),
                variables.entrySet().stream()
                        .map(each -> "<key>" + xml(each.getKey()) + "</key>" + quoted(each.getValue()))
                        .collect(Collectors.joining()));
    }

    @Override
    String quoted(String word) {
        return "<string>" + xml(word) + "</string>";
    }

    private String domain() throws IOException {
        return "gui/" + Files.getAttribute(home, "unix:uid");
    }

    @Override
    String register() throws IOException, InterruptedException {
        unregister();
        run(launchctl, "bootstrap", domain(), file().toString());
        return "It starts when you log in.";
    }

    @Override
    void unregister() throws IOException, InterruptedException {
        succeeds(launchctl, "bootout", domain() + "/" + LABEL); // It fails for an agent that is not loaded.
    }

    @Override
    public void start() throws IOException, InterruptedException {
        run(launchctl, "kickstart", "-k", domain() + "/" + LABEL);
    }
}
