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
            case LIST_FILES -> new Frame.ListFiles();
            case FILE_LIST -> new Frame.FileList(readList(c, "files", Frame.FileList.MAX_FILES, 66, () -> readFile(c)));
            case REQUEST_METADATA -> new Frame.RequestMetadata(c.readHash("hash"));
            case METADATA -> {
                int size = (int) c.readVarint("info size", 1, Frame.Metadata.MAX_INFO_BYTES);
                yield new Frame.Metadata(c.readSlice("info", size), c.readSlice("piece layer", c.remaining()));
            }
            case FOLLOW -> new Frame.Follow(c.readHash("pieces root"));
            case HOLDING -> {
                var root = c.readHash("pieces root");
                int size = (int) c.readVarint("bitfield size", 0, Frame.Holding.MAX_BITFIELD_BYTES);
                yield new Frame.Holding(root, c.readSlice("bitfield", size));
            }
            case HAVE ->
                new Frame.Have(c.readHash("pieces root"), (int) c.readVarint("first piece", 0, Integer.MAX_VALUE), (int)
                        c.readVarint("piece count", 1, Integer.MAX_VALUE));
            case REQUEST_PIECE ->
                new Frame.RequestPiece(c.readHash("pieces root"), c.readVarint("first block", 0, Varint.MAX), (int)
                        c.readVarint("block count", 1, Frame.RequestPiece.MAX_BLOCKS));
            case PIECE_DATA ->
                new Frame.PieceData(
                        c.readHash("pieces root"),
                        c.readVarint("first block", 0, Varint.MAX),
                        c.readSlice("data", c.remaining()));
            case PIECE_REFUSED ->
                new Frame.PieceRefused(
                        c.readHash("pieces root"),
                        c.readVarint("first block", 0, Varint.MAX),
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)));
            case CANCEL_REQUEST ->
                new Frame.CancelRequest(c.readHash("pieces root"), c.readVarint("first block", 0, Varint.MAX), (int)
                        c.readVarint("block count", 1, Frame.RequestPiece.MAX_BLOCKS));
            case PLACED ->
                new Frame.Placed(
                        c.readHash("pieces root"), (int) c.readVarint("first piece", 0, Integer.MAX_VALUE), (int)
                                c.readVarint("piece count", 1, Integer.MAX_VALUE));
            case FOLLOWERS -> new Frame.Followers(c.readHash("pieces root"), readContacts(c));
            case WORK -> Frame.Work.ofBits(c.readUnsignedByte("work"));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case Frame.ListFiles() -> {}
            case Frame.FileList f -> {
                w.putVarint(f.files().size());
                for (Frame.FileEntry file : f.files()) {
                    w.putHash(file.infoHash())
                            .putHash(file.piecesRoot())
                            .putText(file.name())
                            .putVarint(file.size());
                }
            }
            case Frame.RequestMetadata f -> w.putHash(f.hash());
            case Frame.Metadata f -> w.putVarint(f.info().remaining()).putBytes(f.info());
            case Frame.Follow f -> w.putHash(f.piecesRoot());
            case Frame.Holding f ->
                w.putHash(f.piecesRoot()).putVarint(f.bitfield().remaining()).putBytes(f.bitfield());
            case Frame.Have f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstPiece()).putVarint(f.pieceCount());
            case Frame.Placed f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstPiece()).putVarint(f.pieceCount());
            case Frame.Followers f -> {
                w.putHash(f.piecesRoot());
                putContacts(w, f.contacts());
            }
            case Frame.RequestPiece f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstBlock()).putVarint(f.blockCount());
            case Frame.PieceData f -> w.putHash(f.piecesRoot()).putVarint(f.firstBlock());
            case Frame.PieceRefused f ->
                w.putHash(f.piecesRoot())
                        .putVarint(f.firstBlock())
                        .putVarint(f.code().number());
            case Frame.CancelRequest f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstBlock()).putVarint(f.blockCount());
            case Frame.Work f -> w.putByte(f.bits());
            default -> throw misplaced(frame.type());
        }
    }
}
