package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import shoal.verticles.environment.Environment;

class ShoalCommandTest {
    @Test
    void commandsAreListedByTheirOwnNames() {
        ShoalCommand.COMMANDS.forEach(command -> assertEquals(
                Objects.requireNonNull(command.getValue().getAnnotation(Command.class))
                        .name(),
                command.getKey()));
        assertEquals(
                ShoalCommand.COMMANDS.size(),
                Set.copyOf(ShoalCommand.line(Environment.ofProcess(), new String[0])
                                .getSubcommands()
                                .values())
                        .size());
    }

    @Test
    void aCommandThatIsNamedIsMadeAlone() {
        assertEquals(
                Set.of("fetch"),
                ShoalCommand.line(Environment.ofProcess(), new String[] {"fetch", "it"})
                        .getSubcommands()
                        .keySet());
    }

    @Test
    void theHelpBeginsWithUpAndFitsAScreen() {
        CommandLine shoal = ShoalCommand.line(Environment.ofProcess(), new String[0]);
        CommandLine helping = ShoalCommand.line(Environment.ofProcess(), new String[] {"--help"});
        assertEquals(Set.of(), helping.getSubcommands().keySet(), "building them takes most of a start");
        List<String> lines = helping.getUsageMessage().lines().toList();
        assertTrue(lines.getFirst().startsWith("  shoal up "), lines::toString);
        assertTrue(lines.size() < 23, lines::toString);
        for (String line : lines) {
            assertTrue(line.length() <= 80, line);
            assertTrue(!line.startsWith("  shoal ") || shoal.getSubcommands().containsKey(line.split(" +")[2]), line);
        }
        assertTrue(shoal.getSubcommands().get("run").getUsageMessage().contains("--verbose"));
    }

    @Test
    void aLongHelpBeginsWithTheEverydayOptions() {
        List<String> options = ShoalCommand.line(Environment.ofProcess(), new String[] {"generate"})
                .getSubcommands()
                .get("generate")
                .getHelp()
                .optionList()
                .lines()
                .filter(line -> line.matches(" {2}(-\\w, | {4})--.*"))
                .map(line -> line.replaceFirst(".*?(--[a-z-]+).*", "$1"))
                .toList();
        assertEquals(List.of("--model", "--prompt", "--chat"), options.subList(0, 3));
        assertEquals("--version", options.getLast());
    }

    @Test
    void theFullHelpListsEveryCommandThatIsNotHidden() {
        String help = ShoalCommand.fullHelp(ShoalCommand.line(Environment.ofProcess(), new String[] {"--help-all"}));
        ShoalCommand.COMMANDS.forEach(command -> assertEquals(
                !Objects.requireNonNull(command.getValue().getAnnotation(Command.class))
                        .hidden(),
                help.lines().anyMatch(line -> line.matches("  " + command.getKey() + "[, ].*")),
                command.getKey()));
    }
}
