package shoal.verticles.shardloader;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.command.Command;
import shoal.verticles.bus.TransferMessage;

/** Makes the SHARD_PROGRESS envelopes of one fetch, about one a second. For one thread. */
final class ShardProgressReporter {
    private static final long LEAST_INTERVAL_NANOS = 500_000_000;

    /** The rate is that of about so long. On a slow link many seconds pass between two pieces. */
    private static final long WINDOW_NANOS = 20_000_000_000L;

    private record Mark(long nanos, long verifiedBytes) {}

    /** When the bytes grew, oldest first. The first is the last one before the window. */
    private final List<Mark> marks = new ArrayList<>();

    private final LongSupplier clock;
    private TransferMessage.@Nullable FetchProgress latest;
    private Command.@Nullable ShardProgress last;
    private long markedSize;
    private boolean whole;
    private boolean moved;

    ShardProgressReporter(LongSupplier clock) {
        this.clock = clock;
    }

    /** Takes news; says whether they are to be told at once: the first of all, and the first of what the header says is wanted. */
    boolean heard(TransferMessage.FetchProgress news) {
        TransferMessage.FetchProgress before = latest;
        latest = news;
        return before == null
                || isOfHeader(before.verifiedBytes(), before.size()) && !isOfHeader(news.verifiedBytes(), news.size());
    }

    /** All that is wanted has come. */
    void whole() {
        whole = true;
    }

    /** What is to be told now, a second after it was told before; null while nothing is known. */
    Command.@Nullable ShardProgress tell(int shardId, @Nullable Integer layersReady) {
        TransferMessage.FetchProgress now = latest;
        if (now == null || layersReady != null && isOfHeader(now.verifiedBytes(), now.size())) {
            return null;
        }
        long verified = now.verifiedBytes();
        double bytesPerSecond = measure(now);
        double seconds = verified == now.size() ? 0 : (now.size() - verified) / bytesPerSecond;
        boolean known = seconds <= Command.ShardProgress.MAX_SECONDS_LEFT;
        var sources = new HashMap<String, Long>();
        now.bytesBySource().forEach((source, bytes) -> sources.put(source.name().toLowerCase(Locale.ROOT), bytes));
        moved = last == null || last.verifiedBytes() != verified;
        last = new Command.ShardProgress(
                shardId, verified, now.size(), known ? (Integer) (int) Math.ceil(seconds) : null, layersReady, sources);
        return last;
    }

    /** Whether what was told last has other bytes than what was told before it. */
    boolean hasMoved() {
        return moved;
    }

    /** Returns the bytes a second, or 0 in the first interval: a fetch's first report covers its handshakes too. */
    private double measure(TransferMessage.FetchProgress now) {
        long nanos = clock.getAsLong();
        if (markedSize != now.size()) {
            markedSize = now.size();
            marks.clear();
        }
        if (marks.isEmpty() || marks.getLast().verifiedBytes() != now.verifiedBytes()) {
            marks.add(new Mark(nanos, now.verifiedBytes()));
        }
        while (marks.size() > 2 && nanos - marks.get(1).nanos() > WINDOW_NANOS) {
            marks.removeFirst();
        }
        Mark first = marks.getFirst();
        return nanos - first.nanos() < LEAST_INTERVAL_NANOS
                ? 0
                : Math.max(0, now.verifiedBytes() - first.verifiedBytes()) * 1e9 / (nanos - first.nanos());
    }

    /** What was told last, with the layers that are ready now; null if nothing was told yet of what they are a part of. */
    Command.@Nullable ShardProgress again(int layersReady) {
        Command.ShardProgress told = last;
        return told == null || isOfHeader(told.verifiedBytes(), told.size())
                ? null
                : new Command.ShardProgress(
                        told.shardId(),
                        told.verifiedBytes(),
                        told.size(),
                        told.secondsLeft(),
                        layersReady,
                        told.sources());
    }

    /** The file's beginning is fetched by itself, since it tells what else is wanted: its end is not the end. */
    private boolean isOfHeader(long verified, long size) {
        return !whole && verified == size;
    }
}
