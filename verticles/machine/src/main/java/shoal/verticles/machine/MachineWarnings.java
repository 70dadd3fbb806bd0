package shoal.verticles.machine;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import shoal.bridge.library.NativeLibrary;
import shoal.codec.base.Bounds;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.gpu.GpuState;
import shoal.verticles.lan.LocalNetworkPermission;
import shoal.verticles.lan.WslNat;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.client.HomeNetwork;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.quic.SocketBuffers;

/** What keeps a machine from its full speed or from its network, and that only its user can mend. {@code status} shows it for each member. */
final class MachineWarnings {
    /** A status does not wait long for a member that is busy. */
    private static final Duration ANSWER = Duration.ofSeconds(1);

    /** The texts of all members must fit one reply. */
    private static final int MOST_TEXTS = 6;

    private static final int MOST_CHARACTERS = 300;

    /** A node that has joined with a profile has no name. */
    private static final int SHORT_ID = 9;

    private final Machine machine;
    private final Machine.Running node;

    MachineWarnings(Machine machine) {
        this.machine = machine;
        node = machine.running();
    }

    void answerMembers() {
        node.bus().answerLocally(BusAddresses.WARNINGS, _ -> own(() -> false));
    }

    /** Those of this machine, and of the members that are connected.  */
    Future<List<Reply.Warning>> ofMembers(Reply.Roster roster) {
        return node.peers().connected().compose(connected -> {
            List<Future<List<Reply.Warning>>> asked = roster.members().stream()
                    .map(member -> ask(roster, member, connected)
                            .map(told -> told.texts().stream()
                                    .limit(MOST_TEXTS)
                                    .map(text ->
                                            new Reply.Warning(member.name(), Bounds.abridge(text, MOST_CHARACTERS)))
                                    .toList())
                            .otherwise(List.of()))
                    .toList();
            return Future.all(asked)
                    .map(_ -> asked.stream()
                            .flatMap(each -> each.result().stream())
                            .toList());
        });
    }

    /** Adds the machines that compute other bits than the rest. @param models as {@link SwarmView#models} */
    static List<Reply.Warning> withDifferences(List<Reply.Warning> warnings, List<ModelStatus> models) {
        Stream<Reply.Warning> differences = models.stream()
                .flatMap(model -> model.nodes().stream())
                .flatMap(node -> Stream.ofNullable(node.differs())
                        .map(differs -> new Reply.Warning(
                                node.name().isEmpty() ? Bounds.abridge(node.id(), SHORT_ID) : node.name(),
                                Bounds.abridge(differs, 2 * MOST_CHARACTERS))))
                .distinct();
        return Stream.concat(warnings.stream(), differences).toList();
    }

    private Future<Reply.Warnings> ask(Reply.Roster roster, Reply.Member member, List<PeerConnection> connected) {
        if (member.name().equals(roster.machine())) {
            return own(() -> hasLostLocalNetwork(roster, LocalNetworkPermission::isRefused));
        }
        if (member.mustUpgrade()) {
            return Future.succeededFuture(new Reply.Warnings(List.of(member.versionWarning())));
        }
        return connected.stream()
                .filter(peer -> Boolean.TRUE.equals(member.online())
                        && peer.role() != Role.CLIENT
                        && peer.id().toHex().equals(member.id()))
                .findFirst()
                .map(peer -> new MemberOrder.Warnings().sendTo(peer, ANSWER))
                .orElseGet(() -> Future.failedFuture("it is not connected"));
    }

    /** macOS may take the permission away long after the start, and only this process can tell. Its probe sends a packet. */
    static boolean hasLostLocalNetwork(Reply.Roster roster, BooleanSupplier isRefused) {
        return roster.members().stream().anyMatch(member -> Boolean.FALSE.equals(member.online()))
                && isRefused.getAsBoolean();
    }

    private Future<Reply.Warnings> own(BooleanSupplier isRefused) {
        return node.peers()
                .vertx()
                .executeBlocking(
                        () -> {
                            var texts = new ArrayList<String>();
                            if (!machine.profile().quic().isLoopback()) {
                                HomeNetwork.barriers(WslNat.isHere(), isRefused.getAsBoolean())
                                        .forEach(texts::add);
                                SocketBuffers.cap().ifPresent(texts::add);
                            }
                            if (machine.gpu() instanceof GpuState gpu) {
                                gpu.warning().ifPresent(texts::add);
                                if (NativeLibrary.get() instanceof NativeLibrary.Absent) {
                                    texts.add(
                                            "it has no native kernels, and computes more slowly. Run there: shoal doctor");
                                }
                            }
                            return new Reply.Warnings(texts);
                        },
                        false);
    }
}
