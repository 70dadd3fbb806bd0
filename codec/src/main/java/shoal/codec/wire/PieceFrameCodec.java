package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readList;
import static shoal.codec.wire.FrameFields.putContacts;
import static shoal.codec.wire.FrameFields.readContacts;
import static shoal.codec.wire.FrameFields.readFile;

import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Varint;

/** Reads and writes the frames of file transfers. */
final class PieceFrameCodec implements PayloadCodec {
    static final PieceFrameCodec INSTANCE = new PieceFrameCodec();

    private PieceFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case LIST_FILES -> new PieceFrame.ListFiles();
            case FILE_LIST ->
                new PieceFrame.FileList(readList(c, "files", PieceFrame.FileList.MAX_FILES, 66, () -> readFile(c)));
            case REQUEST_METADATA -> new PieceFrame.RequestMetadata(c.readHash("hash"));
            case METADATA -> {
                int size = (int) c.readVarint("info size", 1, PieceFrame.Metadata.MAX_INFO_BYTES);
                yield new PieceFrame.Metadata(c.readSlice("info", size), c.readSlice("piece layer", c.remaining()));
            }
            case FOLLOW -> new PieceFrame.Follow(c.readHash("pieces root"));
            case HOLDING -> {
                var root = c.readHash("pieces root");
                int size = (int) c.readVarint("bitfield size", 0, PieceFrame.Holding.MAX_BITFIELD_BYTES);
                yield new PieceFrame.Holding(root, c.readSlice("bitfield", size));
            }
            case HAVE ->
                new PieceFrame.Have(
                        c.readHash("pieces root"), (int) c.readVarint("first piece", 0, Integer.MAX_VALUE), (int)
                                c.readVarint("piece count", 1, Integer.MAX_VALUE));
            case REQUEST_PIECE ->
                new PieceFrame.RequestPiece(c.readHash("pieces root"), c.readVarint("first block", 0, Varint.MAX), (int)
                        c.readVarint("block count", 1, PieceFrame.RequestPiece.MAX_BLOCKS));
            case PIECE_DATA ->
                new PieceFrame.PieceData(
                        c.readHash("pieces root"),
                        c.readVarint("first block", 0, Varint.MAX),
                        c.readSlice("data", c.remaining()));
            case PIECE_REFUSED ->
                new PieceFrame.PieceRefused(
                        c.readHash("pieces root"),
                        c.readVarint("first block", 0, Varint.MAX),
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)));
            case CANCEL_REQUEST ->
                new PieceFrame.CancelRequest(
                        c.readHash("pieces root"), c.readVarint("first block", 0, Varint.MAX), (int)
                                c.readVarint("block count", 1, PieceFrame.RequestPiece.MAX_BLOCKS));
            case PLACED ->
                new PieceFrame.Placed(
                        c.readHash("pieces root"), (int) c.readVarint("first piece", 0, Integer.MAX_VALUE), (int)
                                c.readVarint("piece count", 1, Integer.MAX_VALUE));
            case FOLLOWERS -> new PieceFrame.Followers(c.readHash("pieces root"), readContacts(c));
            case WORK -> PieceFrame.Work.ofBits(c.readUnsignedByte("work"));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case PieceFrame.ListFiles() -> {}
            case PieceFrame.FileList f -> {
                w.putVarint(f.files().size());
                for (FileEntry file : f.files()) {
                    w.putHash(file.infoHash())
                            .putHash(file.piecesRoot())
                            .putText(file.name())
                            .putVarint(file.size());
                }
            }
            case PieceFrame.RequestMetadata f -> w.putHash(f.hash());
            case PieceFrame.Metadata f -> w.putVarint(f.info().remaining()).putBytes(f.info());
            case PieceFrame.Follow f -> w.putHash(f.piecesRoot());
            case PieceFrame.Holding f ->
                w.putHash(f.piecesRoot()).putVarint(f.bitfield().remaining()).putBytes(f.bitfield());
            case PieceFrame.Have f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstPiece()).putVarint(f.pieceCount());
            case PieceFrame.Placed f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstPiece()).putVarint(f.pieceCount());
            case PieceFrame.Followers f -> {
                w.putHash(f.piecesRoot());
                putContacts(w, f.contacts());
            }
            case PieceFrame.RequestPiece f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstBlock()).putVarint(f.blockCount());
            case PieceFrame.PieceData f -> w.putHash(f.piecesRoot()).putVarint(f.firstBlock());
            case PieceFrame.PieceRefused f ->
                w.putHash(f.piecesRoot())
                        .putVarint(f.firstBlock())
                        .putVarint(f.code().number());
            case PieceFrame.CancelRequest f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstBlock()).putVarint(f.blockCount());
            case PieceFrame.Work f -> w.putByte(f.bits());
            default -> throw misplaced(frame.type());
        }
    }
}
