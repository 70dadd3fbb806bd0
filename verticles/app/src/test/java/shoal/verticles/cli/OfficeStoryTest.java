package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Seven machines, of which the desk, pc1 and pc4 are the controllers. */
@Tag("deep")
@Tag("office")
final class OfficeStoryTest {
    @TempDir
    private Path directory;

    @Test
    void aMemberSeesTheWholeRoomAndOutlastsItsControllers() throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString()).awaitLine("ready on ");
            String expected = Streams.answer(desk, 20);
            var room = new ArrayList<>(List.of(desk));
            while (room.size() < 7) {
                room.add(testbed.on("pc" + room.size()).join(desk.invitation()).awaitStart());
            }
            Computer last = room.getLast();
            assertEquals(expected, Streams.answer(last, 20));
            last.awaitOutput("4 idle: ", "status");
            String status = last.command("status");
            assertTrue(
                    status.contains("2 spare: ")
                            && status.contains("pc1, pc2, pc3 and 2 more")
                            && status.lines().count() < 20,
                    status);
            assertFalse(status.contains("offline") || status.contains(", copy"), status);
            assertTrue(last.command("status", "--details").contains("desk – pc6"));

            room.get(5).crash();
            last.awaitOutput("\n\n! pc5 is offline.\n\nstories", "status");

            List.of(0, 1, 4).forEach(number -> room.get(number).crash());
            assertEquals(expected, Streams.answer(last, 20));
            assertFalse(last.command("status").matches("(?s).*, copy \\d+ % +offline.*"));
            // The last member finds the file through the new controllers' DHT.
            last.awaitLine("layers 0–7 are ready here");
        }
    }
}
