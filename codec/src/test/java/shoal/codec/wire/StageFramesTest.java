package shoal.codec.wire;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class StageFramesTest {
    @Test
    void eachBelongsToAFamilyWhoseSendersAreDecided() {
        Set<String> sorted = Stream.of(ToStage.class, FromStage.class)
                .flatMap(family -> Stream.of(family.getPermittedSubclasses()))
                .map(frame -> frame.getSimpleName().toUpperCase(Locale.ROOT))
                .collect(Collectors.toSet());
        assertEquals(
                Stream.of(FrameType.values())
                        .filter(type -> type != FrameType.REFUSED && type.isAllowedOn(StreamKind.STAGE))
                        // Slices only carry other frames, whose senders are checked when these are whole.
                        .filter(type -> type != FrameType.COPY_SLICE && type != FrameType.SLICE_TAKEN)
                        // A spare keeps the messages about each sender's backups apart, and a stage hears only its own
                        // spare.
                        .filter(type -> type != FrameType.PREFIX)
                        .map(type -> type.name().replace("_", ""))
                        .collect(Collectors.toSet()),
                sorted);
    }
}
