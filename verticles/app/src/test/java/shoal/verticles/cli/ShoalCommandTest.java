package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.Test;
import picocli.CommandLine.Command;

class ShoalCommandTest {
    @Test
    void commandsAreListedByTheirOwnNames() {
        ShoalCommand.COMMANDS.forEach(command -> assertEquals(
                Objects.requireNonNull(command.getValue().getAnnotation(Command.class))
                        .name(),
                command.getKey()));
        assertEquals(
                ShoalCommand.COMMANDS.size(),
                Set.copyOf(ShoalCommand.line(new String[] {"--help"})
                                .getSubcommands()
                                .values())
                        .size());
    }

    @Test
    void aCommandThatIsNamedIsMadeAlone() {
        assertEquals(
                Set.of("fetch"),
                ShoalCommand.line(new String[] {"fetch", "it"}).getSubcommands().keySet());
    }

    @Test
    void theHelpListsEveryCommandThatIsNotHidden() {
        String help = ShoalCommand.line(new String[] {"--help"}).getUsageMessage();
        ShoalCommand.COMMANDS.forEach(command -> assertEquals(
                !Objects.requireNonNull(command.getValue().getAnnotation(Command.class))
                        .hidden(),
                help.lines().anyMatch(line -> line.matches("  " + command.getKey() + "[, ].*")),
                command.getKey()));
    }
}
