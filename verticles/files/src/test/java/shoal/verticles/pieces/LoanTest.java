package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/** A lent prefix travels like any file, but only to a peer that may compute, and nobody else hears of it. */
class LoanTest {
    private static final String NAME = "a" + StoredFile.LOAN;

    @TempDir
    Path directory;

    private Hash256 lend(ModelFileStore store) throws IOException {
        var bytes = new byte[200_000];
        new Random(1).nextBytes(bytes);
        Peer.write(directory.resolve(NAME), bytes);
        return store.adoption().adopt(directory.resolve(NAME)).piecesRoot();
    }

    @Test
    void isNeitherListedNorAnnouncedNorKeptOverARestart() throws IOException {
        var told = new CopyOnWriteArrayList<Object>();
        Hash256 root;
        try (var lender = new Peer(directory.resolve("lender"), Role.NODE, List.of());
                var taker = new Peer(directory.resolve("taker"), Role.NODE, List.of())) {
            for (Peer peer : List.of(lender, taker)) {
                peer.bus.answerLocally(BusAddresses.ANNOUNCE, wish -> Future.succeededFuture(told.add(wish) ? 1 : 0));
                peer.bus.answerLocally(
                        BusAddresses.FIND_PROVIDERS, wish -> Future.failedFuture("asked: " + told.add(wish)));
                peer.bus.listen(BusAddresses.FILE_SEEDED, told::add);
                peer.bus.listen(BusAddresses.FETCH_OPENED, told::add);
            }
            root = lend(lender.store);
            assertEquals(
                    -1,
                    Files.mismatch(
                            directory.resolve(NAME),
                            Peer.await(taker.fetch(root, NAME, lender.contact()))
                                    .path()));
            for (Peer peer : List.of(lender, taker)) {
                Peer other = peer == lender ? taker : lender;
                assertEquals(
                        new PieceFrame.FileList(List.of()),
                        Peer.await(other.endpoint
                                .connect(peer.contact())
                                .compose(connection -> connection.ask(
                                        StreamKind.PIECES, new PieceFrame.ListFiles(), Duration.ofSeconds(20)))));
                assertEquals(List.of(), peer.store.list());
            }
            assertEquals(List.of(), told);
        }
        try (ModelFileStore again = ModelFileStore.open(directory.resolve("taker"), BlockHasher.plain())) {
            assertEquals(Optional.empty(), again.find(root));
            assertFalse(Files.exists(again.shardsDirectory().resolve(NAME)));
        }
    }

    @Test
    void itsHashIsNotEnoughForAMemberThatOnlyAsks() throws IOException {
        Vertx vertx = Vertx.vertx();
        try (ModelFileStore store = ModelFileStore.open(directory.resolve("lender"), BlockHasher.plain())) {
            QuicEndpoint lender = member(vertx, Right.COMPUTE);
            Peer.await(vertx.deployVerticle(new PieceServerVerticle(
                    lender,
                    store,
                    CommandBus.install(vertx),
                    new ProfileReader().storeDirectory(store.root()).read())));
            Hash256 root = lend(store);
            for (Right right : List.of(Right.COMPUTE, Right.ASK)) {
                PeerConnection asking = Peer.await(member(vertx, right).connect(lender.contact()));
                for (Frame question : List.of(
                        new PieceFrame.RequestMetadata(root),
                        new PieceFrame.Follow(root),
                        new PieceFrame.RequestPiece(root, 0, 4))) {
                    Promise<Frame> answer = Promise.promise();
                    asking.open(StreamKind.PIECES)
                            .onSuccess(stream ->
                                    stream.onFrame(answer::tryComplete).send(question));
                    Frame got = Peer.await(answer.future());
                    assertEquals(
                            right == Right.ASK,
                            got instanceof ConnectionFrame.Refused || got instanceof PieceFrame.PieceRefused,
                            question::toString);
                }
            }
        } finally {
            Peer.await(vertx.close());
        }
    }

    /** Its membership is the number of its right. */
    private static QuicEndpoint member(Vertx vertx, Right right) {
        var admission = new PeerAuthorizer() {
            @Override
            public ByteBuffer membership() {
                return ByteBuffer.wrap(new byte[] {(byte) right.ordinal()});
            }

            @Override
            public Right judge(NodeId peer, ByteBuffer membership) {
                return Right.values()[membership.get(membership.position())];
            }
        };
        return Peer.await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0),
                        List.of(),
                        Role.NODE,
                        "test",
                        null,
                        "test",
                        Protocol.CURRENT,
                        admission,
                        LocalSecret.ofUser())));
    }
}
