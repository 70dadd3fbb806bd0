package shoal.verticles.cli.swarm;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.core.models.ModelEntry;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.settings.SavedSettings;
import shoal.verticles.machine.settings.SettingScope;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.models.SwarmSwitch;
import shoal.verticles.service.SystemService;

/** The swarm of this machine alone, as {@code shoal run} starts it. It gives way when its user joins another, so that one Shoal runs. */
record OwnSwarm(Environment environment, MachineStore machine) {
    /**
     * Ends its process, and returns whether its models come along. The swarm itself lasts until the new owner has admitted the machine.
     *
     * @param bring as the user has said it on the command line; null to ask
     */
    boolean giveWay(@Nullable Boolean bring, BufferedReader keyboard) throws IOException, InterruptedException {
        if (environment.home().directory() != null
                && SystemService.ofSystem(environment).isInstalledFor(machine.path())) {
            throw new ProfileException("a service starts this machine's own swarm. Run shoal service uninstall,"
                    + " join, and then install it again.");
        }
        List<ModelEntry> models = machine.book().models().list().listed().stream()
                .filter(entry -> entry.files() != null)
                .toList();
        boolean brings = !models.isEmpty() && (bring != null ? bring : ask(environment, models, keyboard));
        DownCommand.end(environment, machine);
        new SwarmSwitch(machine.path()).enter(machine.book().owner(), false);
        if (!brings && !models.isEmpty()) {
            say(
                    environment,
                    "The new swarm does not get " + names(models)
                            + ". A later start with shoal join --bring-models changes that.");
        }
        return brings;
    }

    /** The swarm's settings are the new owner's now, and a member could not unset them. */
    void setSettingsAside() throws IOException {
        SavedSettings saved = SavedSettings.read(machine.path());
        SavedSettings aside = SavedSettings.read(machine.book().folder());
        aside.values().clear();
        aside.values().putAll(saved.values());
        aside.values().keySet().removeIf(key -> SettingScope.of(key) != SettingScope.SWARM);
        aside.write();
        saved.values().keySet().removeAll(aside.values().keySet());
        saved.write();
    }

    /** Takes up the swarm that has given way, if the machine is in none now. */
    static void resume(Environment environment, Path store) throws IOException {
        var swarms = new SwarmStore(store);
        if (LocalSwarmRecords.open(store).isPresent()) {
            return;
        }
        swarms.migrate();
        if (new SwarmSwitch(store).hasHistory()) {
            MachineOptions.enter(
                    environment, store, LocalSwarmRecords.machineKey(store).nodeId(), true);
        }
        if (swarms.resumable().orElse(null) instanceof LocalSwarmRecords own) {
            SavedSettings saved = SavedSettings.read(store);
            SavedSettings.read(own.folder()).values().forEach(saved.values()::putIfAbsent);
            saved.write();
            swarms.resume(own);
        }
    }

    private static boolean ask(Environment environment, List<ModelEntry> models, BufferedReader keyboard)
            throws IOException {
        if (!Terminal.isInputTyped(environment)) {
            return false;
        }
        say(
                environment,
                "This machine has " + names(models) + ". All members could use and copy what it brings along.");
        return Terminal.confirms(environment, keyboard, "Bring " + (models.size() == 1 ? "it" : "them") + " along?");
    }

    private static String names(List<ModelEntry> models) {
        return models.stream().map(ModelEntry::name).collect(Collectors.joining(", "));
    }

    private static void say(Environment environment, String line) {
        Terminal.printWrapped(environment, ErrorLine.printable(line));
    }
}
