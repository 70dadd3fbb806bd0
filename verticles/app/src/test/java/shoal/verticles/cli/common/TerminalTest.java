package shoal.verticles.cli.common;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.LoggingEvent;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.json.JsonMapper;

class TerminalTest {
    private static final String HOSTILE = "é\u001b[2J\u009b1m\u0007\b\rshoal join";

    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private final PrintStream out = Terminal.escaping(bytes, StandardCharsets.UTF_8);

    private static boolean hasControl(String text) {
        return text.chars().anyMatch(c -> Character.isISOControl(c) && c != '\n');
    }

    @Test
    void noWayOfPrintingLetsAControlCharacterThrough() {
        out.print(HOSTILE);
        out.println(HOSTILE);
        out.println(List.of(HOSTILE));
        out.println(HOSTILE.toCharArray());
        out.println('\u001b');
        out.printf("%s%n", HOSTILE);
        out.append(HOSTILE).append('\u001b');
        String shown = bytes.toString(StandardCharsets.UTF_8).replace(System.lineSeparator(), "\n");
        assertFalse(hasControl(shown), shown);
        assertTrue(shown.startsWith("é\\u001b[2J\\u009b1m"), shown);
    }

    @Test
    void layoutAndOwnSequencesPassAndJsonKeepsItsMeaning() {
        out.print("a\tb\r\n");
        Terminal.control(out, "\r\u001b[K");
        assertEquals("a\tb\r\n\r\u001b[K", bytes.toString(StandardCharsets.UTF_8));
        String json = Terminal.escape(JsonMapper.shared().writeValueAsString(HOSTILE));
        assertEquals(HOSTILE, JsonMapper.shared().readTree(json).asString());
    }

    @Test
    void aLogEventIsOneLineAndItsCauseAnother() {
        var event = new LoggingEvent(
                "",
                new LoggerContext().getLogger("shoal"),
                Level.WARN,
                "a peer says {}",
                new IOException(HOSTILE + "\nforged"),
                new Object[] {HOSTILE + "\nforged\u2028\u202e"});
        List<String> lines = new ConsoleLog.Lines().doLayout(event).lines().toList();
        assertTrue(
                lines.getFirst().matches("[0-9:.]{12} WARN  a peer says é.*forged\\\\u2028\\\\u202e"), lines::toString);
        assertEquals(2, lines.size());
        assertFalse(lines.stream().anyMatch(TerminalTest::hasControl), lines::toString);
    }
}
