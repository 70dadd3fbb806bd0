package shoal.verticles.pieceserver;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.Bitfield;
import shoal.core.swarm.SuperSeeding;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.store.StoredFile;

/**
 * A served file, complete or partial, with all its names and the peers that follow its progress. It is used on the
 * verticle's context.
 */
final class SeededFile {
    private static final int MAX_PLACED_TOLD = 1024;

    final Metainfo metainfo;
    /** The names of a complete file. A partial file's name may be temporary. */
    final Set<Metainfo> names = new LinkedHashSet<>();

    final BitSet verified = new BitSet();
    /**
     * The placement of first copies. It is null for a file that this process fetched, which it trades like any peer.
     */
    @Nullable SuperSeeding firstCopies;

    final Set<UploadSession> followers = new LinkedHashSet<>();

    SeededFile(Metainfo metainfo) {
        this.metainfo = metainfo;
    }

    boolean isLoan() {
        return StoredFile.isLoan(metainfo.name());
    }

    boolean isWhole() {
        return verified.nextClearBit(0) >= metainfo.pieces().count();
    }

    /** Whether this is the info-hash of one of its names, or of the one that it has while it comes. */
    boolean isCalled(Hash256 infoHash) {
        Stream<Metainfo> all = names.isEmpty() ? Stream.of(metainfo) : names.stream();
        return all.anyMatch(name -> name.infoHash().hash().equals(infoHash));
    }

    /** Adds a piece, and announces it to the followers that do not know it yet. */
    void add(int piece) {
        if (!verified.get(piece)) {
            verified.set(piece);
            followers.forEach(follower -> follower.tellHave(this, piece));
        }
    }

    /** Adds a follower, and introduces all followers to each other. */
    void follow(UploadSession session) {
        if (!followers.add(session)) {
            return;
        }
        Contact contact = session.contact();
        var others = new ArrayList<Contact>();
        for (UploadSession other : followers) {
            if (other.key().equals(session.key())) {
                continue;
            }
            Contact its = other.contact();
            if (its != null && others.size() < Frame.MAX_CONTACTS) {
                others.add(its);
            }
            if (contact != null) {
                other.hint(new PieceFrame.Followers(metainfo.piecesRoot(), List.of(contact)));
            }
        }
        if (!others.isEmpty()) {
            session.hint(new PieceFrame.Followers(metainfo.piecesRoot(), others));
        }
        if (firstCopies != null) {
            firstCopies.placedWithOthers(session.key()).stream()
                    .limit(MAX_PLACED_TOLD)
                    .forEach(range -> tellPlaced(session, range.firstPiece(), range.pieceCount()));
        }
    }

    /**
     * Returns whether the requester may have these pieces now. If so, they count as placed with it, provided that
     * others can reach it.
     */
    boolean give(UploadSession to, int firstPiece, int count, long nowNanos) {
        if (firstCopies == null) {
            return true;
        }
        if (!firstCopies.mayGive(to.key(), firstPiece, count, nowNanos)) {
            return false;
        }
        if (to.contact() != null) {
            firstCopies.give(to.key(), firstPiece, count);
            for (UploadSession other : followers) {
                if (!other.key().equals(to.key())) {
                    tellPlaced(other, firstPiece, count);
                }
            }
        }
        return true;
    }

    /** Records a requester's pieces, which matters only if others can reach it. */
    void told(UploadSession by, int firstPiece, int count) {
        boolean inFile = count > 0 && firstPiece <= metainfo.pieces().count() - count;
        if (firstCopies != null && by.contact() != null && inFile) {
            firstCopies.has(by.key(), firstPiece, count, StateMachineDriver.nowNanos());
        }
    }

    private void tellPlaced(UploadSession session, int firstPiece, int count) {
        session.hint(new PieceFrame.Placed(metainfo.piecesRoot(), firstPiece, count));
    }

    int pieceOf(long block) {
        return metainfo.pieces().pieceOfBlock(block);
    }

    /** Whether these blocks are in the file, and here. */
    boolean has(long firstBlock, int blockCount) {
        Pieces pieces = metainfo.pieces();
        if (firstBlock > pieces.blockCount() - blockCount) {
            return false;
        }
        int last = pieces.pieceOfBlock(firstBlock + blockCount - 1);
        return verified.nextClearBit(pieces.pieceOfBlock(firstBlock)) > last;
    }

    long bytesOf(long firstBlock, int blockCount) {
        return metainfo.pieces().sizeOfBlocks(firstBlock, blockCount);
    }

    /** @param asked an info-hash, whose name is returned, or the pieces root, which has none */
    PieceFrame.Metadata metadata(Hash256 asked) {
        Metainfo named = names.stream()
                .filter(name -> name.infoHash().hash().equals(asked))
                .findFirst()
                .or(() -> names.stream().findFirst())
                .orElse(metainfo);
        // A hybrid's dictionary is large, and goes only to a peer that asks for it.
        return frameOf(named.infoHash().hash().equals(asked) ? named : named.plain());
    }

    static PieceFrame.Metadata frameOf(Metainfo named) {
        return new PieceFrame.Metadata(ByteBuffer.wrap(named.infoBytes()), ByteBuffer.wrap(named.pieceLayer()));
    }

    PieceFrame.Holding holding() {
        byte[] bits = Bitfield.of(verified, metainfo.pieces().count()).toBytes();
        return new PieceFrame.Holding(metainfo.piecesRoot(), ByteBuffer.wrap(bits));
    }
}
