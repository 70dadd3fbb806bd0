package shoal.codec.text.reply;

import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The markers with which a family of models divides a reply.
 *
 * @param thinks whether the template knows thoughts; a reply that begins with them is understood either way
 * @param wrapping that the model may put around an answer that follows a thought, though its template writes none
 */
record ReplySyntax(
        boolean thinks,
        Marker thoughtOpen,
        Marker thoughtClose,
        Marker textOpen,
        Marker textClose,
        ToolCallSyntax calls,
        KnownReplySyntaxes.@Nullable Tags wrapping) {
    Stream<Marker> markers() {
        return Stream.of(
                        Stream.of(thoughtOpen, thoughtClose, textOpen, textClose),
                        calls.markers(),
                        Stream.ofNullable(wrapping).map(tags -> Marker.of(tags.open(), tags.close())))
                .flatMap(each -> each);
    }
}
