package shoal.verticles.service;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.config.Variable;

/** A unit of the user's own systemd (systemd.service(5)). Such a unit cannot wait for the network, so Shoal does that itself. */
final class Systemd extends SystemService {
    private static final String UNIT = "shoal.service";

    Systemd(Path home, Map<String, String> variables) {
        super(
                folder(home, Variable.XDG_CONFIG_HOME.in(variables))
                        .resolve("systemd/user")
                        .resolve(UNIT),
                StandardCharsets.UTF_8);
    }

    private static Path folder(Path home, String named) {
        return Path.of(named).isAbsolute() ? Path.of(named) : home.resolve(".config");
    }

    @Override
    String definition(List<String> command, Map<String, String> variables) {
        // systemd refuses a program whose own path has a quote or a backslash, so env starts it.
        return String.format(
                Locale.ROOT,
                """
        [Unit]
        Description=Shoal: this machine's share of a language model
        StartLimitIntervalSec=0

        [Service]
        ExecStart=/usr/bin/env %s
        Restart=on-failure
        RestartSec=10

        [Install]
        WantedBy=default.target
        """,
                Stream.concat(
                                variables.entrySet().stream().map(each -> each.getKey() + "=" + each.getValue()),
                                command.stream())
                        .map(this::quoted)
                        .collect(Collectors.joining(" ")));
    }

    @Override
    String quoted(String word) {
        return '"'
                + word.replace("\\", "\\\\")
                        .replace("\"", "\\\"")
                        .replace("\n", "\\n")
                        .replace("\r", "\\r")
                        .replace("%", "%%")
                        .replace("$", "$$")
                + '"';
    }

    @Override
    public void requireUsable() throws IOException, InterruptedException {
        if (!succeeds("systemctl", "--user", "daemon-reload")) {
            throw new IOException("no systemd runs for this user, as in a container or after su" + REMEDY);
        }
    }

    @Override
    String register() throws IOException, InterruptedException {
        run("systemctl", "--user", "daemon-reload");
        run("systemctl", "--user", "enable", UNIT);
        run("systemctl", "--user", "restart", UNIT);
        return succeeds("loginctl", "--no-ask-password", "enable-linger")
                ? "It starts with the computer."
                : "It starts when you log in. To start it with the computer: sudo loginctl enable-linger "
                        + System.getProperty("user.name");
    }

    @Override
    void unregister() throws IOException, InterruptedException {
        run("systemctl", "--user", "disable", "--now", UNIT);
    }

    /** logind may kill all that a login has started when it ends. */
    @Override
    public List<String> outsideLogin() throws InterruptedException {
        return succeeds("systemd-run", "--user", "--scope", "--quiet", "true")
                ? List.of("systemd-run", "--user", "--scope", "--quiet", "--")
                : List.of();
    }

    @Override
    public void start() throws IOException, InterruptedException {
        run("systemctl", "--user", "restart", UNIT);
    }
}
