package shoal.core.serving;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.platform.commons.support.ReflectionSupport;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.PipelineRoute;

/** Writes what a state machine has ordered so briefly that a test can spell it out. The nodes 0, 1, 2 … are a, b, c …. */
public final class Brief {
    private static final List<NodeId> NODES =
            IntStream.range(0, 6).mapToObj(PlainSurroundings::id).toList();

    private Brief() {}

    public static String lines(Collection<?> effects) {
        return effects.stream().map(Brief::of).collect(Collectors.joining("\n"));
    }

    public static String of(Object value) {
        String text = spell(value);
        for (int node = 0; node < NODES.size(); node++) {
            text = text.replace(NODES.get(node).toShortHex(), Character.toString('a' + node));
        }
        return text;
    }

    private static String spell(Object value) {
        return switch (value) {
            case null -> "null";
            case NodeId node -> node.toShortHex();
            case Epoch epoch -> "epoch " + epoch.number();
            case LayerRange _, PipelineRoute _, Pipeline _ -> value.toString();
            case Set<?> set -> set.stream().map(Brief::of).sorted().toList().toString();
            case List<?> list -> list.stream().map(Brief::of).toList().toString();
            case Map<?, ?> map -> spell(map.entrySet());
            case Map.Entry<?, ?> entry -> of(entry.getKey()) + "=" + of(entry.getValue());
            case Record whole ->
                Stream.of(whole.getClass().getRecordComponents())
                        .map(part -> of(ReflectionSupport.invokeMethod(part.getAccessor(), whole)))
                        .collect(Collectors.joining(", ", whole.getClass().getSimpleName() + "(", ")"));
            default -> value.toString();
        };
    }
}
