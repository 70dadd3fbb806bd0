package shoal.bridge.library;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;

/** Reads Linux's lists of processors and memory nodes, such as {@code 0-3,8}. All methods throw a NumberFormatException for other text. */
public final class SysfsList {
    private SysfsList() {}

    public static BitSet read(Path file) throws IOException {
        return parse(Files.readString(file, StandardCharsets.ISO_8859_1));
    }

    /** Keeps those that this process may use. @param key of a line in its status, such as {@code Cpus_allowed_list} */
    public static BitSet allowed(BitSet all, Path root, String key) throws IOException {
        for (String line : Files.readAllLines(root.resolve("proc/self/status"), StandardCharsets.ISO_8859_1)) {
            if (line.startsWith(key + ":")) {
                all.and(parse(line.substring(key.length() + 1)));
            }
        }
        return all;
    }

    public static BitSet parse(String list) {
        var numbers = new BitSet();
        for (String range : list.strip().split(",", -1)) {
            String[] ends = range.split("-", -1);
            for (int number = Short.parseShort(ends[0]); number <= Short.parseShort(ends[ends.length - 1]); number++) {
                numbers.set(number);
            }
        }
        return numbers;
    }
}
