package shoal.verticles.torrent.utp;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.PeerAddress;
import shoal.core.utp.UtpConnection;
import shoal.core.utp.UtpPacket;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.ByteStream;

/** Drives one {@link UtpConnection}. */
final class UtpStream implements ByteStream {
    private static final UtpConnection.Tick TICK = new UtpConnection.Tick();

    private final Context context;
    private final PeerAddress peer;
    private final Consumer<UtpPacket> wire;
    private final StateMachineDriver<UtpConnection.Input, UtpConnection.Effect> connection;
    private final Promise<ByteStream> connected = Promise.promise();
    private final Promise<Void> ended = Promise.promise();
    private final ArrayDeque<Promise<Void>> writes = new ArrayDeque<>();
    private final ArrayDeque<UtpConnection.Input> calls = new ArrayDeque<>();
    private Consumer<ByteBuffer> reader = _ -> {};
    private @Nullable Consumer<String> closeHandler;
    private @Nullable String closedBecause;

    UtpStream(Context context, PeerAddress peer, UtpConnection machine, Consumer<UtpPacket> wire) {
        this.context = context;
        this.peer = peer;
        this.wire = wire;
        connection = new StateMachineDriver<>(context.owner(), machine, TICK, this::carryOut);
    }

    Future<ByteStream> connected() {
        return connected.future();
    }

    /** Completes some time after the stream has closed, when the last packets are through. */
    Future<Void> ended() {
        return ended.future();
    }

    void receive(UtpPacket packet) {
        connection.feed(new UtpConnection.Received(packet));
    }

    void tick() {
        while (!calls.isEmpty()) {
            UtpConnection.Input call = calls.remove();
            if (call instanceof UtpConnection.Close) {
                connection.feed(TICK); // What was written just before goes out, as far as the window allows.
            }
            connection.feed(call);
        }
        connection.feed(TICK);
    }

    /** Sends the FIN once, and waits for nothing. */
    void abandon(String reason) {
        close(reason);
        tick();
        carryOut(new UtpConnection.Ended());
    }

    private void carryOut(UtpConnection.Effect effect) {
        switch (effect) {
            case UtpConnection.Send(UtpPacket packet) -> wire.accept(packet);
            case UtpConnection.Connected _ -> connected.tryComplete(this);
            case UtpConnection.Deliver(ByteBuffer bytes) -> {
                if (closedBecause == null) {
                    reader.accept(bytes);
                }
            }
            case UtpConnection.Taken _ -> {
                if (closedBecause == null) {
                    writes.remove().complete();
                }
            }
            case UtpConnection.Closed(String reason) -> closed(reason);
            case UtpConnection.Ended _ -> {
                connection.stop();
                ended.tryComplete();
            }
        }
    }

    private void closed(String reason) {
        if (closedBecause != null) {
            return;
        }
        closedBecause = reason;
        connected.tryFail(reason);
        while (!writes.isEmpty()) {
            writes.remove().fail(reason);
        }
        if (closeHandler != null) {
            closeHandler.accept(reason);
        }
    }

    /** The owner's calls wait for the end of this turn of the event loop, so that small writes share a packet. */
    private void feed(UtpConnection.Input input) {
        calls.add(input);
        if (calls.size() == 1) {
            context.runOnContext(_ -> tick());
        }
    }

    @Override
    public Transport transport() {
        return Transport.UTP;
    }

    @Override
    public Endpoint remote() {
        return peer.toEndpoint();
    }

    @Override
    public void onBytes(Consumer<ByteBuffer> handler) {
        reader = handler;
        feed(new UtpConnection.Read());
    }

    @Override
    public void onClose(Consumer<String> handler) {
        if (closedBecause == null) {
            closeHandler = handler;
        } else {
            handler.accept(closedBecause);
        }
    }

    @Override
    public Future<Void> write(ByteBuffer bytes) {
        if (closedBecause != null) {
            return Future.failedFuture(closedBecause);
        }
        Promise<Void> taken = Promise.promise();
        writes.add(taken);
        feed(new UtpConnection.Write(bytes));
        return taken.future();
    }

    @Override
    public void close(String reason) {
        if (closedBecause == null) {
            feed(new UtpConnection.Close(reason));
            closed(reason);
        }
    }
}
