package shoal.core.scheduling;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;
import shoal.codec.wire.BatchHead;

/**
 * What the stages of a pipeline need and offer beyond pages of keys and values.
 *
 * @param rooms of each stage; the list is emptied if none of them takes snapshots
 * @param mostTokens that fit one frame at the widest cut
 * @param draftBlock whether the last stage can guess tokens ahead
 * @param hasStrangers whether one of them must not see token ids
 * @param rowBytes what a token takes at the widest cut
 * @param contextLength the longest sequence that each of them takes
 */
public record StageTraits(
        List<Room> rooms, int mostTokens, boolean draftBlock, boolean hasStrangers, int rowBytes, int contextLength) {
    public static final StageTraits PLAIN = new StageTraits(List.of(), BatchHead.MAX_TOKENS, false);

    public StageTraits {
        rooms = rooms.stream().anyMatch(room -> room.snapshotPages() > 0) ? List.copyOf(rooms) : List.of();
        requireRange("tokens of a frame", mostTokens, Sequence.MOST_CATCH_UP, BatchHead.MAX_TOKENS);
    }

    public StageTraits(List<Room> rooms, int mostTokens, boolean draftBlock) {
        this(rooms, mostTokens, draftBlock, false, 0, Integer.MAX_VALUE);
    }

    /** One stage's memory. @param snapshotPages how many of the pages a live state or a snapshot takes; 0 if it has none */
    public record Room(int pages, int snapshotPages) {}
}
