package shoal.bridge.model.text.reply;

import java.util.stream.Stream;

/**
 * The markers with which a family of models divides a reply.
 *
 * @param thinks whether the template knows thoughts; a reply that begins with them is understood either way
 */
record ReplySyntax(
        boolean thinks,
        Marker thoughtOpen,
        Marker thoughtClose,
        Marker textOpen,
        Marker textClose,
        ToolCallSyntax calls) {
    Stream<Marker> markers() {
        return Stream.concat(Stream.of(thoughtOpen, thoughtClose, textOpen, textClose), calls.markers());
    }
}
