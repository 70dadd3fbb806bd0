package shoal.verticles.machine;

import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.models.SwarmModel;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileDraft;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.membership.LocalSwarmRecords;

/** The machine of {@code shoal join}, which coordinates for as long as the roster lets it take over. */
public final class InvitedMembership extends RosterMembership {
    private final Consumer<CommandBus> listener;

    /** @param listener gets the bus before the machine can be given work */
    public InvitedMembership(
            Environment environment, MachineSettings settings, LocalSwarmRecords book, Consumer<CommandBus> listener)
            throws IOException {
        super(environment, settings, book, settings.membersPort(book.machine()));
        this.listener = listener;
        requireFits();
    }

    @Override
    ProfileDraft ofMachine(ProfileDraft common) {
        boolean reachable =
                book.roster().member(book.machine()).filter(Member::reachable).isPresent();
        Stream<NodeId> administrators = book.administrators().stream().filter(id -> !id.equals(book.machine()));
        return common.bootstrap(bootstraps(
                        Stream.concat(Stream.of(book.owner()), administrators).distinct()))
                .relays(
                        namedRelays().toList(),
                        Objects.requireNonNullElse(settings.profile().relay().serve(), reachable));
    }

    @Override
    ProfileDraft ofCoordinator(ProfileDraft common, SwarmModel model) {
        Profile.Coordinator own = settings.profile().coordinator();
        return common.bootstrap(bootstraps(Stream.of(book.owner(), book.machine())))
                .links(List.of())
                .model(model.file(), own.mmproj(), own.privateNodeIds());
    }

    @Override
    AddressWatch.Listener reach() {
        return new MemberReach(environment, settings, book, this);
    }

    @Override
    public void connected(Machine starting) {
        super.connected(starting);
        listener.accept(starting.running().bus());
    }

    /** The standby also hands the models out, so it is the last bootstrap. */
    private List<Endpoint> bootstraps(Stream<NodeId> first) {
        Stream<NodeId> standby =
                book.roster().standby().map(Member::id).filter(id -> !id.equals(book.machine())).stream();
        return Stream.concat(first, standby).map(Endpoint::of).toList();
    }

    /**
     * Follows the roster until the membership ends.
     *
     * @return whether this machine left by its user's will; else it was removed
     * @throws IOException if the machine fails
     */
    public boolean follow() throws IOException, InterruptedException {
        while (book.right() != Right.GUEST) {
            requireFits();

            awaitChange();
        }
        book.end();
        return departure.await();
    }

    private void requireFits() {
        settings.requireFits(book.roster().charter().isPrivate(), "Start shoal join without it.");
    }
}
