package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Future;
import io.vertx.core.internal.VertxInternal;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Epoch;
import shoal.codec.wire.Frame;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.PeerConnection;

/** A crowd keeps the HTTP server's event loop busy, and that may be any but QUIC's. */
@Timeout(120)
class EventLoopsTest {
    @Test
    void heartbeatsAreAnsweredWhileAllLoopsButQuicsAreBusy(@TempDir Path directory) throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "node");
            swarm.start(Role.COORDINATOR, "coordinator", "coordinator.warmUpSeconds=0");
            Machine.Running node = swarm.running("node");
            PeerConnection link = swarm.running("coordinator")
                    .peers()
                    .connect(swarm.address("node"))
                    .await();
            var release = new CompletableFuture<Boolean>();
            try {
                occupyOtherLoops(node, release);

                Frame reply = link.ask(StreamKind.WATCH, new LivenessFrame.Beat(Epoch.FIRST, 7), Duration.ofSeconds(20))
                        .await();

                assertEquals(7, ((LivenessFrame.BeatBack) reply).number());
            } finally {
                release.complete(true);
            }
        }
    }

    private static void occupyOtherLoops(Machine.Running machine, CompletableFuture<Boolean> release) {
        var quicThread = new CompletableFuture<Thread>();
        machine.deploy(
                machine.peers().beside(_ -> Future.succeededFuture(quicThread.complete(Thread.currentThread()))));
        ((VertxInternal) machine.peers().vertx()).nettyEventLoopGroup().forEach(loop -> {
            if (!loop.inEventLoop(quicThread.join())) {
                loop.execute(release::join);
            }
        });
    }
}
