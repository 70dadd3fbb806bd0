package shoal.verticles.cli.swarm;

import java.io.BufferedReader;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.models.ModelEntry;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.SavedSettings;
import shoal.verticles.machine.SettingScope;
import shoal.verticles.models.SwarmChange;
import shoal.verticles.service.UserService;

/** The swarm of this machine alone, as {@code shoal run} starts it. It gives way when its user joins another, so that one Shoal runs. */
record OwnSwarm(Environment environment, MachineStore machine) {
    /**
     * Ends its process, and notes the models to bring along. The swarm itself lasts until the new owner has admitted the machine.
     *
     * @param bring as the user has said it on the command line; null to ask
     */
    void giveWay(@Nullable Boolean bring, BufferedReader keyboard) throws IOException, InterruptedException {
        if (environment.home().directory() != null
                && UserService.ofSystem(environment).isInstalledFor(machine.path())) {
            throw new ProfileException("a service starts this machine's own swarm. Run shoal service uninstall,"
                    + " join, and then install it again.");
        }
        List<ModelEntry> models = machine.book().models().list().listed().stream()
                .filter(entry -> entry.files() != null)
                .toList();
        boolean brings = !models.isEmpty() && (bring != null ? bring : ask(environment, models, keyboard));
        DownCommand.end(environment, machine);
        var change = new SwarmChange(machine.path());
        change.enter(machine.book().owner(), false);
        change.leaveBehind(models);
        if (brings) {
            change.bring();
        } else if (!models.isEmpty()) {
            say(
                    environment,
                    "The new swarm does not get " + names(models)
                            + ". A later start with shoal join --bring-models changes that.");
        }
    }

    /** The swarm's settings are the new owner's now, and a member could not unset them. */
    void dropSettings() throws IOException {
        SavedSettings saved = SavedSettings.read(machine.path());
        for (String key : saved.values().keySet()) {
            saved = SettingScope.of(key) == SettingScope.SWARM ? saved.with(key, null) : saved;
        }
        saved.write();
    }

    private static boolean ask(Environment environment, List<ModelEntry> models, BufferedReader keyboard)
            throws IOException {
        if (!Terminal.isInputTyped(environment)) {
            return false;
        }
        say(
                environment,
                "This machine has " + names(models) + ". All members could use and copy what it brings along.");
        environment.out().print("Bring " + (models.size() == 1 ? "it" : "them") + " along? [y/N] ");
        environment.out().flush();
        return keyboard.readLine() instanceof String line
                && List.of("y", "yes").contains(line.strip().toLowerCase(Locale.ROOT));
    }

    private static String names(List<ModelEntry> models) {
        return models.stream().map(ModelEntry::name).collect(Collectors.joining(", "));
    }

    private static void say(Environment environment, String line) {
        Terminal.printWrapped(environment, ErrorLine.printable(line));
    }
}
