package shoal.verticles.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MachineLogTest {
    @TempDir
    Path store;

    private PrintStream log() {
        return new PrintStream(new MachineLog(store), true, StandardCharsets.UTF_8);
    }

    private static List<String> next(LogReader reader) throws IOException {
        return reader.next().stream().map(MachineLog::withoutTime).toList();
    }

    @Test
    void aReaderGetsEachLineOnceWhileTheLogStaysBounded() throws IOException {
        var reader = new LogReader(store);
        var written = new ArrayList<String>();
        var read = new ArrayList<String>();
        PrintStream log = log();
        for (int number = 0; number < 1000; number++) {
            written.add(number + " é".repeat(2000));
            log.println(written.getLast());
            if (number % 70 == 0) {
                read.addAll(next(reader));
            }
        }
        read.addAll(next(reader));
        assertTrue(written.equals(read), read.size() + " lines were read");
        List<String> kept = next(new LogReader(store));
        assertTrue(written.subList(1000 - kept.size(), 1000).equals(kept));
        assertTrue(
                Files.size(MachineLog.file(store)) + Files.size(MachineLog.older(store)) < 2.1 * MachineLog.MAX_BYTES);
    }

    @Test
    void aLogThatIsDeletedBeginsAnew() throws IOException {
        var reader = new LogReader(store);
        PrintStream log = log();
        log.println("10:00:00.123 WARN  one");
        log.print("half");
        assertEquals(List.of("WARN  one"), next(reader));
        Files.delete(MachineLog.file(store));
        log.println(" a line");
        assertEquals(List.of("half a line"), next(reader));
    }
}
