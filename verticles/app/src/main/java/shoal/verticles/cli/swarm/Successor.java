package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import shoal.core.member.Charter;
import shoal.core.member.Member;
import shoal.core.models.ModelEntry;
import shoal.core.people.People;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.OfflineSync;
import shoal.verticles.machine.settings.SavedSettings;
import shoal.verticles.machine.settings.SettingScope;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.models.SwarmSwitch;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import shoal.verticles.service.SystemService;
import tools.jackson.databind.json.JsonMapper;

/** Makes a member the owner of a new swarm, which has the name, the settings, the people and the models of its old one. */
record Successor(Environment environment, MachineStore member) {
    void found() throws IOException, InterruptedException {
        requireOrphaned();
        if (environment.home().directory() != null
                && SystemService.ofSystem(environment).isInstalledFor(member.path())) {
            throw new ProfileException(
                    "a service starts this machine as a member. Run shoal service uninstall, found the successor, and then install it again.");
        }
        DownCommand.end(environment, member);
        new SwarmStore(member.path()).migrateWithRoles();
        LocalSwarmRecords old = LocalSwarmRecords.open(member.path()).orElseThrow();
        List<Member> heard = OfflineSync.ofAll(environment, old);
        for (Member other : heard) {
            requireOrphaned(
                    other.name(),
                    other.id().equals(old.owner()),
                    old.administration().isAdministrator(other.id()));
        }
        Charter charter = old.roster().charter();
        SavedSettings settings = SavedSettings.read(member.path());
        for (Map.Entry<String, String> each : SettingScope.usable(charter).entrySet()) {
            settings = settings.with(each.getKey(), JsonMapper.shared().readTree(each.getValue()));
        }
        settings.write();
        List<ModelEntry> listed = old.models().list().listed().stream()
                .filter(entry -> entry.files() != null)
                .toList();

        new SwarmSwitch(member.path()).carryOver(old.machine());
        LocalSwarmRecords founded = new SwarmStore(member.path())
                .foundSuccessor(charter.withoutModels().withAddresses(List.of()));
        say(
                environment,
                "This machine now owns the successor of \"" + charter.name() + "\""
                        + (charter.isPrivate() ? ", which is private too" : "")
                        + ". The other members follow with the invitation below, and keep their files.");
        tellPeople(founded.people().all(), heard);
        listed.stream()
                .filter(ModelEntry::withheld)
                .forEach(entry -> say(
                        environment,
                        "The system prompt and parameters of " + entry.name()
                                + " were on the old owner's machine alone. It runs without them."));
    }

    private void tellPeople(People people, List<Member> heard) {
        if (!people.devices().isEmpty()) {
            say(
                    environment,
                    "These keys stay valid, by what "
                            + (heard.isEmpty()
                                    ? "this machine alone knows"
                                    : "this machine has heard from "
                                            + heard.stream().map(Member::name).collect(Collectors.joining(", ")))
                            + ": " + PeopleText.devices(people, _ -> true)
                            + ". Take one away with: shoal people remove NAME --device DEVICE");
            say(
                    environment,
                    "The encrypted page has a new address and certificate, so phones need new links: shoal people add NAME");
        }
    }

    /** A machine that runs is asked first, so that a refusal does not end it. */
    private void requireOrphaned() throws IOException {
        List<Reply.Member> members =
                member.isRunning() ? member.give(new Order.Members()).roster().members() : List.of();
        for (Reply.Member other : members) {
            if (Boolean.TRUE.equals(other.online())
                    && !other.id().equals(member.book().machine().toHex())) {
                requireOrphaned(other.name(), other.role().equals("owner"), other.administrator());
            }
        }
    }

    /** Only the owner coordinates a private swarm, so there no other administrator can help. */
    private void requireOrphaned(String online, boolean isOwner, boolean isAdministrator) {
        if (isOwner || isAdministrator && !member.book().roster().charter().isPrivate()) {
            throw new ProfileException(online + " is online and administers \"" + member.swarmName()
                    + "\", which therefore needs no successor.");
        }
    }

    private static void say(Environment environment, String line) {
        Terminal.printWrapped(environment, ErrorLine.printable(line));
    }
}
