package shoal.verticles.cli.common;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PipedInputStream;
import java.io.PipedOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import shoal.verticles.environment.Environment;
import shoal.verticles.progress.Progress;

class ProgressDisplayTest {
    private static final long GB = 1_000_000_000L;

    @Test
    void aBarTellsNameShareRateAndTimeLeft() {
        assertEquals(
                "model.gguf  42 %    123.5 MB/s 1:05 left     [######----------]",
                BarText.of("model.gguf", 42, 100, 123.45e6, 65L).strip());
        assertEquals(
                "model.gguf 100 %      0.0 MB/s               [################]",
                BarText.of("model.gguf", 0, 0, 0, null).strip());
    }

    /** A script that reads the lines is to see that nothing comes. */
    @Test
    void whatStandsStillIsToldOn() throws IOException {
        PrintStream before = System.out;
        var lines = new PipedInputStream();
        System.setOut(new PrintStream(new PipedOutputStream(lines), true, StandardCharsets.UTF_8));
        var progress = new ProgressDisplay(Environment.ofProcess(), true);
        try (var reader = new BufferedReader(new InputStreamReader(lines, StandardCharsets.UTF_8))) {
            progress.tell(new Progress("a", 1, 10));
            String first = reader.readLine();
            assertTrue(first.startsWith("{\"name\":\"a\",\"verified\":1,\"size\":10,"), first);
            assertEquals(first, assertTimeoutPreemptively(Duration.ofSeconds(20), reader::readLine));
        } finally {
            progress.endLine();
            System.setOut(before);
        }
    }

    /** A terminal of 40 columns cuts the rest. */
    @Test
    void whatCountsStandsBeforeTheBar() {
        assertEquals(
                "model-q8_0.gguf   5 %    123.5 MB/s 1:05",
                BarText.of("model-q8_0.gguf", 5, 100, 123.45e6, 65L).substring(0, 40));
    }

    @Test
    void aBarFillsALineOfEightyColumnsAndNeverBreaksIt() {
        for (String name : new String[] {"a", "qwen3-235b-a22b-instruct-q4_k_m-00003-of-00005.gguf"}) {
            for (long done : new long[] {0, 1, 400 * GB, 999 * GB, 1000 * GB}) {
                for (Long left : new Long[] {null, 0L, 59L, 3_600L, 99 * 3_600L, Long.MAX_VALUE}) {
                    for (double rate : new double[] {0, 1, 12e6, 9.9e9, 1e15}) {
                        String bar = BarText.of(name, done, 1000 * GB, rate, left);
                        assertEquals(BarText.COLUMNS, bar.length(), bar);
                        assertTrue(bar.contains("]"), bar);
                    }
                }
            }
        }
        assertTrue(BarText.of("qwen3-235b-a22b-instruct-q4_k_m-00003-of-00005.gguf", 1, 2, 1, 1L)
                .startsWith("qwen3-235b-…f-00005.gguf  50 %      0.0 MB/s 0:01 left     [########--------]"));
    }
}
