package shoal.verticles.cli.swarm;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.MalformedException;
import shoal.core.member.InvitationCode;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.ProfileException;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.lan.NearbySwarms;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.InvitedMembership;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.machine.client.HomeNetwork;
import shoal.verticles.machine.client.InvitationRedemption;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.models.SwarmSwitch;
import shoal.verticles.store.ModelSplitter;

/** Joins a swarm; or, with {@code --out}, puts shards together to the model file that they came from. */
@Command(
        name = "join",
        description = "Join a swarm by an invitation. With --out, put shards together to their model.",
        customSynopsis = {"shoal join [OPTIONS] [INVITATION]", "       shoal join SHARD... --out=FILE [--unverified]"},
        mixinStandardHelpOptions = true)
public final class JoinCommand implements Callable<Integer> {
    @Parameters(
            arity = "0..*",
            paramLabel = "INVITATION|SHARD",
            description =
                    "The code that shoal up printed. Without it, a member goes on as it was, and any other machine lists the swarms nearby and asks for the code. With --out: all shards of one model, in any order.")
    private List<String> words = List.of();

    @Option(names = "--out", paramLabel = "FILE", description = "The model file to write.")
    private @Nullable Path out;

    @Option(
            names = "--unverified",
            description =
                    "Join even what does not give the very file that was split, such as one laid out unlike ggml's.")
    private boolean unverified;

    @Option(
            names = "--no-standby",
            description =
                    "Do not offer to take over as coordinator. The first member that does also keeps the whole model, if it has the disk.")
    private boolean noStandby;

    @Option(
            names = "--bring-models",
            negatable = true,
            description =
                    "Whether the swarm gets the models that this machine had on its own (default: ask in a terminal, else no).")
    private @Nullable Boolean bringModels;

    private final Environment environment;
    private final BufferedReader keyboard;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private MachineOptions machineOptions;

    JoinCommand(Environment environment) {
        this.environment = environment;
        keyboard = new BufferedReader(new InputStreamReader(environment.in(), StandardCharsets.UTF_8));
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (out != null) {
            List<Path> shards = words.stream().map(environment::path).toList();
            if (shards.isEmpty() || InvitationCode.isMeant(words.getFirst()) && !Files.exists(shards.getFirst())) {
                throw new ProfileException("--out needs the shards to put together: shoal join SHARD... --out FILE");
            }
            for (Path shard : shards) {
                AtomicFile.requireOtherThan(shard, out);
            }
            environment
                    .out()
                    .printf(Locale.ROOT, "%s  %,d bytes%n", out, new ModelSplitter().join(shards, out, !unverified));
            return CommandLine.ExitCode.OK;
        }
        String typed = String.join(" ", words);
        if (typed.toLowerCase(Locale.ROOT).endsWith(".gguf") || unverified) {
            throw new ProfileException("shards are put together into a file. Name it with --out FILE.");
        }
        ProcessArguments.hide(words);
        InvitationCode code = words.isEmpty() ? null : parse(typed);
        if (!machineOptions.begin(MachineStore.MEMBER)) {
            return CommandLine.ExitCode.OK;
        }
        MachineStore own = machineOptions.ownSwarm();
        if (own != null && own.isAlone() && code == null) {
            code = ask(machineOptions.preview());
        }
        boolean isForeign = own != null && code != null && !code.isOf(own.book().owner());
        OwnSwarm ending = own != null && isForeign && own.isAlone() ? new OwnSwarm(environment, own) : null;
        boolean brings = Boolean.TRUE.equals(bringModels);
        if (ending != null) {
            brings = ending.giveWay(bringModels, keyboard);
            machineOptions.useStore(ending.machine().path());
        } else if (own != null && isForeign && !own.path().equals(machineOptions.folder(MachineStore.MEMBER))) {
            environment.println("This machine also owns \"" + own.swarmName() + "\"" + withPeople(own.book())
                    + ". Commands go to that swarm while it runs," + " and to the joined one with --store "
                    + machineOptions.folder(MachineStore.MEMBER));
        }
        if (code != null
                && machineOptions.membership() instanceof MachineStore member
                && isOfFellow(code, member.book())) {
            DownCommand.end(environment, member); // That member may have founded a successor.
        }
        MachineSettings settings = machineOptions.settings(MachineStore.MEMBER, Map.of());
        if (AdminClient.isRunning(settings.store())) {
            throw new ProfileException("another shoal join or shoal up uses " + settings.store()
                    + ". End it with shoal down, or pass --store DIR.");
        }
        MachineOptions.quiet(environment);
        new SwarmStore(settings.store()).migrateWithRoles();
        boolean isNew = LocalSwarmRecords.open(settings.store()).isEmpty();
        LocalSwarmRecords book = membership(code, settings);
        if (brings) {
            new SwarmSwitch(settings.store()).bring(book);
        }
        MachineOptions.enter(environment, settings.store(), book.owner(), isNew);
        if (ending != null) {
            ending.setSettingsAside();
            settings = machineOptions.settings(MachineStore.MEMBER, Map.of());
        }

        machineOptions.tellSettings();
        machineOptions.offerGgml(settings, book);
        if (machineOptions.isBackground()) {
            return machineOptions.startInBackground(settings, book, false)
                    ? CommandLine.ExitCode.OK
                    : ExitCodes.FAILURE;
        }
        return run(settings, book);
    }

    private static InvitationCode parse(String typed) {
        try {
            return InvitationCode.parse(typed);
        } catch (MalformedException mistyped) {
            throw new ProfileException(String.valueOf(mistyped.getMessage()));
        }
    }

    private LocalSwarmRecords membership(@Nullable InvitationCode given, MachineSettings settings) throws IOException {
        LocalSwarmRecords before = LocalSwarmRecords.open(settings.store()).orElse(null);
        if (before == null
                || given != null
                        && !given.isOf(before.owner())
                        && new MachineStore(environment, settings.store(), before).isAlone()) {
            InvitationCode code = given == null ? ask(settings) : given;
            environment.println("asking the swarm's owner …");
            return InvitationRedemption.redeem(environment, code, !noStandby, settings);
        }
        String name = before.roster().charter().name();
        if (before.isOwner()) {
            throw new ProfileException(settings.store() + " belongs to the owner of \"" + name + "\""
                    + withPeople(before) + ". Start that swarm with shoal up, or join with --store DIR.");
        }
        if (given == null) {
            return before;
        }
        if (!given.isOf(before.owner()) && !isOfFellow(given, before)) {
            throw new ProfileException(
                    "this machine is a member of \"" + name
                            + "\", and the invitation is from another owner. Leave that swarm first (shoal leave), or pass --store DIR.");
        }
        try { // The code may be for another right, or for a machine that was removed while it was off.
            boolean keepsItsName = machineOptions.name() == null
                    && before.roster().member(before.machine()).isPresent();
            LocalSwarmRecords book = InvitationRedemption.redeem(
                    environment, given, !noStandby, keepsItsName ? settings.named(before.name()) : settings);
            if (!book.owner().equals(before.owner()) && given.isOf(book.owner())) {
                new SwarmSwitch(settings.store()).carryOver(book.owner());
                Terminal.printWrapped(
                        environment,
                        "\"" + name + "\" goes on under "
                                + book.roster().owner().name()
                                + ". This machine follows, and keeps its files.");
            }
            return book;
        } catch (IOException notAgain) {
            environment.println(
                    "This machine is a member already and goes on as it was, although " + ErrorLine.of(notAgain));
            return before;
        }
    }

    private static String withPeople(LocalSwarmRecords own) {
        return own.people().isOpen() ? ", whose people keep their keys" : "";
    }

    private static boolean isOfFellow(InvitationCode code, LocalSwarmRecords book) {
        return !code.isOf(book.owner()) && book.roster().members().stream().anyMatch(member -> code.isOf(member.id()));
    }

    private InvitationCode ask(MachineSettings settings) throws IOException {
        environment.println("looking for swarms in this network …");
        try {
            List<NearbySwarms.Found> nearby = HomeNetwork.nearby(settings);
            nearby.forEach(swarm -> environment.println("  \"" + swarm.name() + "\" at " + swarm.address()));
            if (nearby.isEmpty()) {
                environment.println("  none; an invitation leads to one in another network too");
            }
        } catch (IOException noMulticast) {
            environment.println("  that is not possible here: " + ErrorLine.of(noMulticast));
        }
        environment.out().print("invitation (sh1-…): ");
        environment.out().flush();
        String line = keyboard.readLine();
        if (line == null || line.isBlank()) {
            environment.out().println();
            throw new ProfileException("no invitation was typed. The swarm's owner gets one from: shoal invite");
        }
        return parse(line);
    }

    private int run(MachineSettings settings, LocalSwarmRecords book) throws IOException, InterruptedException {
        VectorModule.requireFor(settings.profile().compute().kernels());
        MachineOptions.logByNames(environment, book);
        var console = new MemberConsole(environment, book);

        String name = book.roster().charter().name();
        var member = new InvitedMembership(environment, settings, book, console::listen);
        try (Machine machine = member.newMachine()) {
            machineOptions.endOnSignal(
                    () -> console.say((machine.holdsLayers() ? "handing over; a second Ctrl-C ends it at once. " : "")
                            + "This machine stays a member: shoal join starts it again."));
            try {
                machine.start();
                member.onPipeline(waitsFor -> console.say(
                        waitsFor.isEmpty()
                                ? "ready, and this machine coordinates"
                                : ErrorLine.printable(book.inventory().spell(waitsFor))));
                console.begin(member.pages());
                member.hasToldItsStart();
                if (!member.follow()) {
                    throw new IOException(
                            (book.administration().hasActs() ? "an administrator" : "the owner") + " of \"" + name
                                    + "\" has removed this machine. It can join again with a new invitation.");
                }
                console.say("left \"" + name + "\"");
            } finally {
                environment.log().silence();
            }
        }
        return CommandLine.ExitCode.OK;
    }
}
