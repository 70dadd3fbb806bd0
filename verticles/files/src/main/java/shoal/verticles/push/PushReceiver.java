package shoal.verticles.push;

import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.Bitfield;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.store.GgufListing;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/**
 * Receives the files of one stream, one after another. It runs on the stream's context, and uses workers for disk
 * access and hashing.
 */
final class PushReceiver {
    private static final Logger LOG = LoggerFactory.getLogger(PushReceiver.class);
    private static final String USE = "being pushed";
    private static final long MAX_UNVERIFIED_BYTES = 32L << 20;

    private final Vertx vertx;
    private final FrameStream stream;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final Path directory;
    private final UnaryOperator<String> storedName;

    private @Nullable Metainfo file;
    private String name = "";
    private boolean mayReplace;
    private BitSet verified = new BitSet();
    private long unverifiedBytes;
    private boolean busy;
    private boolean closed;

    /** @param directory where whole files go */
    PushReceiver(
            Vertx vertx,
            FrameStream stream,
            ModelFileStore store,
            CommandBus bus,
            Path directory,
            UnaryOperator<String> storedName) {
        this.vertx = vertx;
        this.stream = stream;
        this.store = store;
        this.bus = bus;
        this.directory = directory;
        this.storedName = storedName;
    }

    void start() {
        stream.onEnd(stream::end);
        stream.onClose(() -> {
            closed = true;
            letGo();
        });
        stream.onFrame(frame -> {
            switch (frame) {
                case PieceFrame.Metadata offer -> offered(offer);
                case PieceFrame.PieceData data -> arrived(data);
                default -> throw new MalformedException("frame " + frame.type() + " is nothing that is pushed");
            }
        });
    }

    private void offered(PieceFrame.Metadata offer) {
        if (busy || file != null) {
            throw new MalformedException("a file is offered before the one before it is whole");
        }
        busy = true;
        byte[] info = Frame.copy(offer.info());
        byte[] layer = Frame.copy(offer.pieceLayer());
        vertx.executeBlocking(() -> begin(info, layer), false)
                .onFailure(this::refuse)
                .onSuccess(taken -> {
                    StoredFile begun = taken.begun();
                    busy = false;
                    if (closed) {
                        release(begun.piecesRoot());
                        return;
                    }
                    file = begun.metainfo();
                    name = taken.name();
                    mayReplace = taken.mayReplace();
                    verified = begun.verified().toBitSet();
                    stream.send(new PieceFrame.Holding(
                            begun.piecesRoot(), ByteBuffer.wrap(begun.verified().toBytes())));
                    finishIfWhole();
                });
    }

    /** @param mayReplace whether its own name calls it a version of the stored one, as {@code push.namePattern} reads it */
    private record Offer(StoredFile begun, String name, boolean mayReplace) {}

    private Offer begin(byte[] info, byte[] layer) throws IOException {
        Metainfo offered = Metainfo.ofInfo(info, layer);
        if (offered.pieceLength() > PieceFrame.PieceData.MAX_DATA_BYTES) {
            throw new MalformedException("pieces of " + offered.pieceLength() + " bytes, allowed at most "
                    + PieceFrame.PieceData.MAX_DATA_BYTES);
        }
        String wantedName = Metainfo.checkName(storedName.apply(offered.name()));
        if (wantedName.startsWith(".") || !GgufListing.isGgufName(wantedName)) {
            throw new MalformedException("'" + wantedName + "' is no name for a file to seed; it must "
                    + (wantedName.startsWith(".") ? "not begin with a dot" : "end with .gguf"));
        }
        boolean isVersion = !wantedName.equals(offered.name());
        requirePlace(offered.piecesRoot(), wantedName, isVersion);
        Metainfo renamed = offered.named(wantedName);
        store.hold(offered.piecesRoot(), USE);
        try {
            return new Offer(store.begin(renamed), wantedName, isVersion);
        } catch (IOException | RuntimeException failure) {
            store.release(offered.piecesRoot(), USE);
            throw failure;
        }
    }

    /** All models that are split have the same names for their files. */
    private void requirePlace(Hash256 root, String wantedName, boolean isVersion) {
        if (!isVersion
                && Files.exists(directory.resolve(wantedName))
                && store.find(root).filter(StoredFile::isWhole).isEmpty()) {
            throw new MalformedException(
                    "the rendezvous has another file called " + wantedName
                            + ", which stays. Give yours another name, as shoal split --prefix does, or delete that one there.");
        }
    }

    private void refuse(Throwable failure) {
        LOG.warn("{} pushes in vain: {}", stream.peer(), failure.getMessage());
        ErrorCode code = failure instanceof MalformedException ? ErrorCode.MALFORMED : ErrorCode.INTERNAL;
        stream.refuse(code, String.valueOf(failure.getMessage()));
    }

    private void arrived(PieceFrame.PieceData data) {
        Metainfo known = file;
        if (known == null || !known.piecesRoot().equals(data.piecesRoot())) {
            throw new MalformedException("a piece of a file that is not being pushed");
        }
        Pieces pieces = known.pieces();
        long block = data.firstBlock();
        boolean aligned = block < pieces.blockCount() && block % pieces.blocksPerPiece() == 0;
        int piece = aligned ? pieces.pieceOfBlock(block) : -1;
        int size = data.data().remaining();
        if (piece < 0 || size != pieces.sizeOf(piece)) {
            throw new MalformedException(size + " bytes from block " + block + " on are not one piece");
        }
        unverifiedBytes += size;
        if (unverifiedBytes > MAX_UNVERIFIED_BYTES) {
            throw new MalformedException("more than " + MAX_UNVERIFIED_BYTES + " bytes came before they were answered");
        }
        vertx.executeBlocking(() -> store.pieces().write(known.piecesRoot(), piece, data.data()), false)
                .onFailure(this::refuse)
                .onSuccess(right -> {
                    unverifiedBytes -= size;
                    if (closed) {
                        return;
                    }
                    if (!right) {
                        stream.send(new PieceFrame.PieceRefused(known.piecesRoot(), block, ErrorCode.MALFORMED));
                        return;
                    }
                    verified.set(piece);
                    bus.tell(
                            BusAddresses.PIECES_VERIFIED,
                            new TransferMessage.PiecesVerified(known.piecesRoot(), piece, 1));
                    stream.send(new PieceFrame.Have(known.piecesRoot(), piece, 1));
                    finishIfWhole();
                });
    }

    private void finishIfWhole() {
        Metainfo known = file;
        if (busy
                || known == null
                || !Bitfield.of(verified, known.pieces().count()).isFull()) {
            return;
        }
        busy = true;
        vertx.executeBlocking(
                        () -> {
                            Files.createDirectories(directory);
                            synchronized (store) { // Another push may have taken the name meanwhile.
                                requirePlace(known.piecesRoot(), name, mayReplace);
                                return store.finish(known.piecesRoot(), directory.resolve(name));
                            }
                        },
                        false)
                .onFailure(this::refuse)
                .onSuccess(stored -> {
                    busy = false;
                    letGo();
                    Metainfo now = stored.metainfo();
                    Hash256 infoHash = now.infoHash().hash();
                    LOG.info("{} has pushed {}", stream.peer(), stored.path());
                    bus.tell(
                            BusAddresses.FILE_STORED,
                            new TransferMessage.FileStored(now.piecesRoot(), infoHash, now.name(), now.length()));
                    stream.send(new PieceFrame.FileList(
                            List.of(new FileEntry(infoHash, now.piecesRoot(), now.name(), now.length()))));
                });
    }

    private void letGo() {
        Metainfo known = file;
        file = null;
        if (known != null) {
            release(known.piecesRoot());
        }
    }

    private void release(Hash256 root) {
        vertx.executeBlocking(
                        () -> {
                            store.release(root, USE);
                            return null;
                        },
                        false)
                .onFailure(failure -> LOG.debug("{}", failure.toString()));
    }
}
