package shoal.verticles.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.IntStream;
import javax.xml.parsers.DocumentBuilderFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.w3c.dom.NodeList;

/** A user's paths stay one word each in every system's definition. */
class SystemServiceTest {
    private static final List<String> COMMAND =
            List.of("/opt/a b/java", "--store", "/home/ann & <bob>/100% $HOME \"x\"\\");
    private static final Path HOME = Path.of("home");

    private static List<String> texts(byte[] xml, String element) throws Exception {
        var factory = DocumentBuilderFactory.newInstance();
        factory.setFeature("http://apache.org/xml/features/nonvalidating/load-external-dtd", false);
        NodeList found = factory.newDocumentBuilder()
                .parse(new ByteArrayInputStream(xml))
                .getElementsByTagName(element);
        return IntStream.range(0, found.getLength())
                .mapToObj(index -> found.item(index).getTextContent())
                .toList();
    }

    @Test
    void systemd() {
        assertEquals(
                List.of(
                        "ExecStart=/usr/bin/env \"/opt/a b/java\" \"--store\" \"/home/ann & <bob>/100%% $$HOME \\\"x\\\"\\\\\""),
                new Systemd(HOME, Map.of())
                        .definition(COMMAND, Map.of())
                        .lines()
                        .filter(line -> line.startsWith("ExecStart"))
                        .toList());
        assertEquals(
                Path.of("/xdg/systemd/user/shoal.service"),
                new Systemd(HOME, Map.of("XDG_CONFIG_HOME", "/xdg")).file());
    }

    @Test
    void launchd() throws Exception {
        assertEquals(
                COMMAND,
                texts(
                                new Launchd(HOME, "launchctl")
                                        .definition(COMMAND, Map.of())
                                        .getBytes(StandardCharsets.UTF_8),
                                "string")
                        .subList(1, 4));
    }

    /** Without -k, launchd would leave a hung process alone, and an upgrade could not be taken back. */
    @Test
    @DisabledOnOs(OS.WINDOWS)
    void launchdEndsTheRunningProcessBeforeAStart(@TempDir Path home) throws Exception {
        Path launchctl = Files.writeString(home.resolve("launchctl"), "#!/bin/sh\necho \"$@\" >\"$0.said\"\n");
        assertTrue(launchctl.toFile().setExecutable(true));
        new Launchd(home, launchctl.toString()).start();
        assertTrue(Files.readString(home.resolve("launchctl.said")).startsWith("kickstart -k gui/"));
    }

    @Test
    void taskScheduler() throws Exception {
        byte[] task = new TaskScheduler(HOME, Map.of("USERDOMAIN", "R&D", "USERNAME", "ann"))
                .definition(COMMAND, Map.of())
                .getBytes(StandardCharsets.UTF_16LE);
        assertEquals(List.of("R&D\\ann", "R&D\\ann"), texts(task, "UserId"));
        assertEquals(List.of("\"--store\" \"/home/ann & <bob>/100% $HOME \\\"x\\\"\\\\\""), texts(task, "Arguments"));
    }

    @Test
    void eachSystemGetsTheVariables() throws Exception {
        var variables = Map.of("HF_HOME", "/mnt/a & b");
        assertTrue(new Systemd(HOME, Map.of())
                .definition(COMMAND, variables)
                .contains("/usr/bin/env \"HF_HOME=/mnt/a & b\" \"/opt/a b/java\""));
        byte[] agent =
                new Launchd(HOME, "launchctl").definition(COMMAND, variables).getBytes(StandardCharsets.UTF_8);
        assertEquals("HF_HOME/mnt/a & b", texts(agent, "dict").get(1));
        byte[] task =
                new TaskScheduler(HOME, Map.of()).definition(COMMAND, variables).getBytes(StandardCharsets.UTF_16LE);
        assertTrue(texts(task, "Arguments").getFirst().startsWith("\"-Dshoal.variable.HF_HOME=/mnt/a & b\" "));
        var properties = new Properties();
        properties.putAll(Map.of("shoal.variable.HF_HOME", "/mnt/a & b", "shoal.parent", "1"));
        assertEquals(variables, SystemService.variablesOf(properties));
    }
}
