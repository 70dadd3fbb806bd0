package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Right;
import shoal.core.member.Charter;
import shoal.core.member.Member;
import shoal.core.models.ModelList;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.cli.files.LinkAccess;
import shoal.verticles.cli.files.ModelOrigins;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.model.ProjectorOptions;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.OwnerMembership;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.TemplateFile;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import tools.jackson.databind.JsonNode;

/** Starts a swarm from models: this machine seeds them, computes, and coordinates. */
@Command(
        name = "up",
        aliases = "serve",
        description = "Start a swarm, with a chat page and an API. It prints an invitation for other machines.",
        abbreviateSynopsis = true,
        mixinStandardHelpOptions = true)
public final class UpCommand implements Callable<Integer> {
    @Parameters(
            arity = "0..*",
            paramLabel = "MODEL",
            description = Models.HELP + " It stays loaded. Without one, the swarm goes on as it was, or begins empty.")
    private List<String> names = List.of();

    @Option(
            names = "--relay",
            paramLabel = "HOST[:PORT]",
            description = "A shoal rendezvous that all homes can reach; 'none' forgets the earlier ones.")
    private List<String> relays = List.of();

    @Option(
            names = "--private",
            negatable = true,
            description =
                    "Keep the first and last layers here, so that no other machine sees text or token ids. The choice is remembered.")
    private @Nullable Boolean isPrivate;

    @Option(
            names = "--context",
            paramLabel = "N",
            description =
                    "compute.contextLength: the most tokens of a conversation, 0 for the model's own. It is remembered.")
    private @Nullable Integer context;

    @Option(names = "--no-invitation", description = "Print no invitation, as for a service whose output is logged.")
    private boolean withoutInvitation;

    @Option(
            names = "--no-port-mapping",
            description = "Never ask the router to open a UDP port, not even for another home.")
    private boolean withoutPortMapping;

    @Option(
            names = "--tracker",
            description =
                    "tracker.enabled: be a tracker too, from which tabs and torrent clients take the model by its magnet link.")
    private boolean tracker;

    @Option(
            names = "--chat-template",
            paramLabel = "FILE",
            description =
                    "A Jinja chat template, for a model that has none or a wrong one. It is remembered until the model is named again.")
    private @Nullable Path chatTemplate;

    @Option(
            names = "--successor",
            description =
                    "On a member whose swarm has lost all its administrators: found its successor, with the same models.")
    private boolean successor;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private MachineOptions machineOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ProjectorOptions projectorOptions;

    private final Environment environment;

    UpCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (!machineOptions.begin(MachineStore.OWNER)) {
            return CommandLine.ExitCode.OK;
        }
        if (successor) {
            MachineStore member = Optional.ofNullable(machineOptions.membership())
                    .orElseThrow(() -> new ProfileException(
                            "this machine is no member of a swarm that it could succeed. Leave --successor out."));
            if (!names.isEmpty() || chatTemplate != null || Boolean.FALSE.equals(isPrivate)) {
                throw new ProfileException(
                        "a successor takes its models and its privacy from the old swarm. Found it first, and change them afterwards.");
            }
            // Nothing that can be refused is left for after the old membership has ended.
            MachineSettings tried = machineOptions.preview();
            tried.checkKeys();
            tried.check();
            tried.requireFits(member.book().roster().charter().isPrivate(), "Leave --public out.");
            namedRelays(tried);
            remembered();
            new Successor(environment, member).found();
            machineOptions.useStore(member.path());
        }
        if (!successor && machineOptions.membershipAlone() instanceof MachineStore member) {
            throw refusalOfMember(member.path(), member.book());
        }
        OwnSwarm.resume(environment, machineOptions.folder(MachineStore.OWNER));
        MachineSettings chosen =
                machineOptions.settings(MachineStore.OWNER, remembered()).withTracker(tracker);
        List<Endpoint> named = namedRelays(chosen);
        Optional<LocalSwarmRecords> before = LocalSwarmRecords.open(chosen.store());
        if (before.isPresent() && !before.get().isOwner()) {
            throw refusalOfMember(chosen.store(), before.get());
        }

        @Nullable Charter earlier = before.map(
                        book -> book.administration().signedRoster().charter())
                .orElse(null);
        boolean staysPrivate = isPrivate(earlier);
        chosen.requireFits(staysPrivate, "Leave --public out, or pass --no-private.");
        var access = new LinkAccess(
                environment,
                machineOptions.keys(),
                staysPrivate ? "A private swarm uses no tracker, so fetch it first with shoal fetch --public." : null,
                !staysPrivate);
        var models = new UpModels(
                environment,
                chosen,
                access,
                projectorOptions,
                chatTemplate == null ? null : TemplateFile.read(chatTemplate));
        MachineSettings settings;
        LocalSwarmRecords book;
        try (SeedLinks seeds = names.isEmpty()
                ? models.again(
                        earlier, before.map(known -> known.models().list()).orElse(ModelList.EMPTY))
                : models.named(names, before.orElse(null))) {
            settings = access.isGranted() ? chosen.inPublic() : chosen;
            MachineOptions.quiet(environment);

            new SwarmStore(settings.store()).migrateWithRoles();
            Charter charter = charter(settings, seeds, models.presets(), named, earlier);
            book = before.isPresent()
                    ? LocalSwarmRecords.open(settings.store()).orElseThrow()
                    : new SwarmStore(settings.store()).found(charter, settings.machineName());
            models.enterIn(book.models());
            new Administrator(book).amend(_ -> charter);
            if (context != null && book.administration().hasActs()) {
                new Administrator(book).configure("compute.contextLength", context.toString());
            }
            machineOptions.tellSettings();
            machineOptions.offerGgml(settings, book);
            if (!machineOptions.isBackground()) {
                run(settings, book, seeds);
                return CommandLine.ExitCode.OK;
            }
        }
        if (!machineOptions.startInBackground(settings, book, access.isGranted())) {
            return ExitCodes.FAILURE;
        }
        if (!withoutInvitation) {
            var machine = new MachineStore(environment, settings.store(), book);
            Reply.Invitation invitation = machine.give(
                    new Order.Invite(Right.COMPUTE, InviteCommand.VALID.toSeconds(), InviteCommand.USES, null, null));
            InvitationText.printFirst(
                    environment,
                    invitation.code(),
                    book.roster().charter(),
                    Objects.toString(machine.give(new Order.Page()).ownPage(), ""));
        }
        return CommandLine.ExitCode.OK;
    }

    private static ProfileException refusalOfMember(Path store, LocalSwarmRecords member) {
        return new ProfileException(
                store + " belongs to a member of \"" + member.roster().charter().name()
                        + "\", and a swarm has one owner. Start this machine with: shoal join --background. For a swarm of its own,"
                        + " leave that one first (shoal leave), or pass --store DIR. If its owner is lost for good, pass --successor.");
    }

    private void run(MachineSettings settings, LocalSwarmRecords book, SeedLinks seeds)
            throws IOException, InterruptedException {
        VectorModule.requireFor(settings.profile().compute().kernels());
        MachineOptions.logByNames(environment, book);
        var out = new ProgressDisplay(environment);
        machineOptions.endOnSignal(() -> {
            out.show("");
            environment.note("\nThe swarm is kept: shoal up starts it again.");
        });
        Charter charter = book.roster().charter();
        out.println("starting \"" + charter.name() + "\"" + (charter.isPrivate() ? ", a private swarm" : "") + " …");
        out.show(charter.models().isEmpty() ? "starting" : "opening " + String.join(", ", charter.models()));
        var owner = new OwnerMembership(
                environment,
                settings,
                book,
                new OwnerMembership.Seeds(
                        seeds.folder(),
                        seeds.projectors(),
                        seeds.arriving(),
                        seeds::arrived,
                        new ModelOrigins(environment)::restore),
                !withoutPortMapping);
        try (Machine machine = owner.newMachine()) {
            try {
                machine.start();
                owner.tellTracker(line -> out.println(ErrorLine.printable(line)));
                // An invitation is a secret, and a log is none.
                boolean invites = !withoutInvitation && !machineOptions.isUnattended();
                try (var console = new OwnerConsole(environment, owner, book, out, invites)) {
                    console.start();
                    owner.follow();
                }
            } finally {
                out.show("");
                environment.log().silence();
            }
        }
    }

    private Map<String, JsonNode> remembered() {
        if (context == null) {
            return Map.of();
        }
        String key = "compute.contextLength";
        ProfileReader checked = new ProfileReader().option("--context", key, context);
        checked.read();
        return Map.of(key, checked.value(key));
    }

    private List<Endpoint> namedRelays(MachineSettings settings) {
        List<Endpoint> named = Stream.concat(
                        relays.stream().filter(each -> !each.equals("none")).map(Profile.Relay::address),
                        settings.profile().relay().relays().stream())
                .distinct()
                .toList();
        if (named.size() > OwnerMembership.MAX_NAMED_RELAYS) {
            throw new ProfileException(
                    named.size() + " relays are named, allowed are " + OwnerMembership.MAX_NAMED_RELAYS + ".");
        }
        return named;
    }

    private boolean isPrivate(@Nullable Charter earlier) {
        return isPrivate != null ? isPrivate : earlier != null && earlier.isPrivate();
    }

    /** What the command line leaves open stays as it was. */
    private Charter charter(
            MachineSettings settings,
            SeedLinks seeds,
            UpPresets presets,
            List<Endpoint> named,
            @Nullable Charter earlier)
            throws IOException {
        return new Charter(
                earlier != null && machineOptions.name() == null
                        ? earlier.name()
                        : Member.nameOf(settings.machineName()),
                settings.profile().cluster().name(),
                isPrivate(earlier),
                earlier == null ? List.of() : earlier.addresses(),
                earlier != null && relays.isEmpty() && named.isEmpty() ? earlier.relays() : named,
                seeds.names(),
                seeds.bytes(),
                presets.forMembers(isPrivate(earlier)),
                isPrivate(earlier) ? Map.of() : settings.ofSwarm());
    }
}
