package shoal.verticles.machine;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.List;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.Right;
import shoal.verticles.coordinator.model.KvCacheTypeSelector;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.membership.LocalSwarmRecords;

/** Learns of the members that compute what a coordinator would learn, where none runs. One event loop. */
record MemberNodes(LocalSwarmRecords book, NodeCommandClient commands) {
    /** A machine that takes longer is left out. */
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);

    /** Those that have answered. */
    Future<List<Result.Capabilities>> ask() {
        List<Future<Result.Capabilities>> asked = book.roster().members().stream()
                .filter(member -> member.right().includes(Right.COMPUTE))
                .map(member -> commands.ask(
                        member.id(), new Command.GetCapabilities(), Result.Capabilities.class, ASK_TIMEOUT))
                .toList();
        return Future.join(asked)
                .transform(_ -> Future.succeededFuture(asked.stream()
                        .filter(Future::succeeded)
                        .map(Future::result)
                        .toList()));
    }

    KvCacheTypeSelector cacheChoice(String setting, List<Result.Capabilities> nodes) {
        var cache = new KvCacheTypeSelector(setting);
        nodes.forEach(cache::heard);
        return cache;
    }
}
