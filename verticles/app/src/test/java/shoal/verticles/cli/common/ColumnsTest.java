package shoal.verticles.cli.common;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Random;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class ColumnsTest {
    @Test
    void aLongNameTakesTheRoomOfItsNeighbours() {
        assertEquals(
                """
                NAME              SIZE    ON DISK
                hf.co/owner/a-long-name-GGUF:Q4_K_M
                                  1.2 GB  attic, desk,
                                          laptop
                small             6 MB    desk""",
                Columns.of(
                        new TerminalSize(24, 42),
                        List.of(
                                List.of("NAME", "SIZE", "ON DISK"),
                                List.of("hf.co/owner/a-long-name-GGUF:Q4_K_M", "1.2 GB", "attic, desk, laptop"),
                                List.of("small", "6 MB", "desk"))));
    }

    @Test
    void anyTableFitsAndKeepsItsWordsWhole() {
        var random = new Random(5);
        Supplier<String> cell = () -> Stream.generate(() ->
                        "x".repeat(random.nextInt(random.nextInt(9) == 0 ? 70 : 9)) + random.nextInt(999))
                .limit(random.nextInt(6))
                .collect(Collectors.joining(" "));
        for (int round = 0; round < 500; round++) {
            int columns = 1 + random.nextInt(7);
            List<List<String>> rows = Stream.generate(
                            () -> Stream.generate(cell).limit(columns).toList())
                    .limit(4)
                    .toList();
            String table = Columns.of(new TerminalSize(24, 80), rows);
            assertTrue(table.lines().allMatch(line -> line.length() <= 80), table);
            String piped = Columns.of(new TerminalSize(24, Integer.MAX_VALUE), rows);
            assertEquals(4, piped.split("\n", -1).length);
            assertEquals(
                    Stream.of(piped.strip().split("\\s+")).sorted().toList(),
                    Stream.of(table.strip().split("\\s+")).sorted().toList());
        }
    }
}
