package shoal.verticles.quic;

import io.vertx.core.Context;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;

/** The verticles that take streams, by the streams' kinds. Any thread may ask. */
final class StreamAcceptors {
    private final Map<StreamKind, List<Acceptor>> byKind = new ConcurrentHashMap<>();

    /** @param first the frame that its streams begin with; null if it takes all that no other wants */
    record Acceptor(Context owner, @Nullable Predicate<Frame> first, Consumer<FrameStream> handler) {}

    synchronized void add(StreamKind kind, Acceptor acceptor) {
        var all = new ArrayList<>(of(kind));
        if (acceptor.first() != null) {
            all.addFirst(acceptor);
        } else if (all.isEmpty() || all.getLast().first() != null) {
            all.addLast(acceptor);
        } else {
            throw new IllegalStateException("streams of kind " + kind + " are taken already");
        }
        byKind.put(kind, List.copyOf(all));
    }

    synchronized void remove(StreamKind kind, Acceptor acceptor) {
        List<Acceptor> rest = of(kind).stream().filter(each -> each != acceptor).toList();
        byKind.compute(kind, (_, _) -> rest.isEmpty() ? null : rest);
    }

    Set<StreamKind> kinds() {
        return byKind.keySet();
    }

    /** The one that takes every stream of the kind; null if the first frame decides. */
    @Nullable Acceptor sole(StreamKind kind) {
        List<Acceptor> all = of(kind);
        return all.size() == 1 && all.getFirst().first() == null ? all.getFirst() : null;
    }

    /** Null if none wants a stream that begins so. */
    @Nullable Acceptor choose(StreamKind kind, Frame first) {
        return of(kind).stream()
                .filter(each -> each.first() == null || each.first().test(first))
                .findFirst()
                .orElse(null);
    }

    private List<Acceptor> of(StreamKind kind) {
        return byKind.getOrDefault(kind, List.of());
    }
}
