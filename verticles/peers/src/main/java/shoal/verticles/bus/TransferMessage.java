package shoal.verticles.bus;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertShare;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Urgency;
import shoal.verticles.peer.TorrentPeerSink;

/** The messages within a process about the fetching, storing and uploading of files. */
public interface TransferMessage {
    /** From where bytes of a file came. */
    enum Source {
        /** A machine whose job is to hand out files. */
        RENDEZVOUS,
        /** Another node. */
        PEERS,
        HTTP,
        /** They were here already. */
        LOCAL,
        /** A torrent client. */
        TORRENT,
        /** A peer by WebRTC, which is a tab as a rule. */
        BROWSER;

        /** By the names in JSON. Torrent clients and tabs appear only where they gave something. */
        public static Map<String, Long> named(Map<Source, Long> bySource) {
            var bytes = new LinkedHashMap<String, Long>();
            for (Source source : values()) {
                long count = bySource.getOrDefault(source, 0L);
                if (count > 0 || source.compareTo(LOCAL) <= 0) {
                    bytes.put(source.name().toLowerCase(Locale.ROOT), count);
                }
            }
            return bytes;
        }
    }

    /**
     * Get a file into the store and verify it.
     *
     * @param hash its info-hash or its pieces root
     * @param name the name to store it under
     * @param hints peers that may have it, beside those that the DHT lists
     * @param part how much of it is needed
     * @param size in bytes, which a pieces root does not prove; 0 if that is not known
     * @param folder where it will be moved to: if it lies there under its name, it need not travel; null if it stays in the store
     * @param strangers a link's peers, which need not belong to the cluster
     */
    record FetchFile(
            Hash256 hash,
            String name,
            List<Contact> hints,
            Part part,
            long size,
            @Nullable Path folder,
            List<Endpoint> strangers,
            Urgency urgency,
            boolean mayRelay) {
        /** With the urgency that such a part usually has. */
        public FetchFile(Hash256 hash, String name, List<Contact> hints, Part part, long size, @Nullable Path folder) {
            this(hash, name, hints, part, size, folder, List.of(), part.usualUrgency(), true);
        }

        public static FetchFile of(FileEntry file, Part part) {
            return new FetchFile(file.piecesRoot(), file.name(), List.of(), part, file.size(), null);
        }

        /** A file without a given name takes the one that it has at its source. */
        public static FetchFile unnamed(Hash256 hash, Part part, Path folder) {
            return new FetchFile(hash, hash.toShortHex(), List.of(), part, 0, folder);
        }

        /**
         * A whole copy that a machine keeps for the others.
         *
         * @param isAsked whether a user has asked for it. No other is worth what a relay's owner pays for it
         */
        public static FetchFile copy(FileEntry file, boolean isAsked) {
            return new FetchFile(
                    file.piecesRoot(),
                    file.name(),
                    List.of(),
                    new Part.Whole(),
                    file.size(),
                    null,
                    List.of(),
                    Urgency.COPY,
                    isAsked);
        }

        public FetchFile as(Urgency other) {
            return new FetchFile(hash, name, hints, part, size, folder, strangers, other, mayRelay);
        }

        /** Whether so many bytes are not too many or too few. */
        public boolean mayHave(long bytes) {
            return size == 0 || size == bytes;
        }

        public boolean isUnnamed() {
            return name.equals(hash.toShortHex());
        }
    }

    /** How much of a file is needed. */
    sealed interface Part {
        private Urgency usualUrgency() {
            return switch (this) {
                case Whole _, Metadata _, Header _, Layers _, Trunk _ -> Urgency.NOW;
                case Rest _, Experts _ -> Urgency.SOON;
                case Ranges _ -> Urgency.SPEEDUP;
            };
        }

        record Whole() implements Part {}

        /** All of it, after any other part of the file that is as urgent. */
        record Rest() implements Part {}

        /** No piece: the fetch ends when the file is begun in the store. */
        record Metadata() implements Part {}

        /** What comes before the tensors of a model. */
        record Header() implements Part {}

        /** The header and the tensors of some layers of a model; of a shard, all of it. */
        record Layers(LayerRange layers) implements Part {}

        /** The header and some layers of a mixture without their routed experts. */
        record Trunk(LayerRange layers) implements Part {}

        /** Just these bytes, such as a helper's rows. */
        record Ranges(List<ByteRange> ranges) implements Part {}

        /** The trunk and a share of its experts. */
        record Experts(LayerRange layers, ExpertShare share) implements Part {}
    }

    /**
     * What was asked for is verified and in the store.
     *
     * @param path of the file; of a part, the sparse file
     * @param size of the part in whole pieces
     */
    record FileFetched(Hash256 piecesRoot, Path path, long size, Map<Source, Long> bytesBySource) {}

    /**
     * How far a fetch is.
     *
     * @param size of what was asked for, and verifiedBytes of that
     * @param bytesPerSecond lately; 0 while that is not known
     */
    record FetchProgress(
            Hash256 piecesRoot,
            String name,
            long verifiedBytes,
            long size,
            double bytesPerSecond,
            Map<Source, Long> bytesBySource) {}

    /**
     * A fetch knows what it is about, and the file is begun in the store.
     *
     * @param wanted the hash that was asked for
     */
    record FetchBegun(Hash256 wanted, Hash256 piecesRoot) {}

    /**
     * Pieces of a stored file do not have their hashes, and the store has given them up.
     *
     * @param usedAs the pieces root under which it is loaded: its own, or that of its split set
     * @param wasInUse whether this process may have computed with them
     */
    record FileDamaged(Metainfo file, Path path, Hash256 usedAs, boolean wasInUse) {}

    /** A fetch is ready for pieces from torrent clients and tabs. @param file as the store has it */
    record FetchOpened(Metainfo file, TorrentPeerSink sources) {}

    /** @param confirmed what a provisional file has become; else null */
    record FetchClosed(
            Hash256 piecesRoot,
            TorrentPeerSink sources,
            @Nullable Metainfo confirmed) {}

    /** A torrent has told what a hash stands for, so a fetch that waits for the metadata can go on. */
    record FileDescribed(Hash256 hash, Metainfo file) {}

    /**
     * Find the model in a torrent, and be its peer from now on.
     *
     * @param folder where the user wants the files, which may lie there already; a projector and a safetensors checkpoint are taken too then. Null if the model stays in the store.
     */
    record OpenTorrent(TorrentLink link, @Nullable Path folder) {}

    /** A computation waits for these pieces: they are to be fetched before others, in their order. */
    record FetchFirst(Hash256 piecesRoot, int firstPiece, int pieceCount) {}

    /** These pieces of a file are now in the store. */
    record PiecesVerified(Hash256 piecesRoot, int firstPiece, int pieceCount) {}

    /** A whole file is in the store. */
    record FileStored(Hash256 piecesRoot, Hash256 infoHash, String name, long size) {}

    /**
     * May these bytes be sent, by another way than that of pieces? The answer comes when it is their turn under the limits.
     *
     * @param to for whom, by any name; each has the same share
     * @param bytes at most 1 GiB
     */
    record AskUpload(String to, long bytes) {}

    /** They may; once they are sent, or can't be, an {@link UploadSent} with this ticket must follow. */
    record UploadTurn(long ticket) {}

    record UploadSent(long ticket) {}

    /** Nothing is sent to this node any more. */
    record UploadLeft(String to) {}
}
