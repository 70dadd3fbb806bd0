package shoal.verticles.fuzz;

import com.code_intelligence.jazzer.api.BugDetectors;
import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32C;
import shoal.codec.base.ByteWriter;
import shoal.verticles.mesh.MeshFuzz;

/** What Jazzer calls, in a JVM of its own. */
public final class Fuzzer {
    /** An input may have all threads together allocate this, and {@link #BYTES_PER_BYTE} for each of its bytes. */
    private static final long BYTES_PER_INPUT = 1 << 20;

    /** Garbage counts too, and a short message may cause an exception with its stack trace. */
    private static final long BYTES_PER_BYTE = 2_000;

    private static final int TRIES = 4;
    private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    private static final CRC32C INPUTS = new CRC32C();
    private static final List<Fuzzed> parsers = new ArrayList<>();
    private static long mostBytes;

    private Fuzzer() {}

    /** @param arguments the targets with commas between them, and the folder for their seeds */
    public static void fuzzerInitialize(String[] arguments) throws Exception {
        SeededRandom.install();
        // Jazzer takes any other connection for a finding.
        BugDetectors.allowNetworkConnections((_, port) -> port == MeshFuzz.port());
        for (String target : arguments[0].split(",")) {
            parsers.addAll(Target.valueOf(target).parsers.call());
        }
        for (int parser = 0; parser < parsers.size(); parser++) {
            List<byte[]> seeds = parsers.get(parser).seeds();
            for (int i = 0; i < seeds.size(); i++) {
                Files.write(
                        Path.of(arguments[1], "seed-" + parser + "-" + i),
                        new ByteWriter().putByte(parser).putBytes(seeds.get(i)).toBytes());
            }
        }
    }

    /** The first byte chooses the parser. */
    public static void fuzzerTestOneInput(byte[] input) throws Exception {
        if (input.length == 0) {
            return;
        }
        INPUTS.update(input);
        Fuzzed parser = parsers.get((input[0] & 0xff) % parsers.size());
        long bound = BYTES_PER_INPUT + BYTES_PER_BYTE * input.length;
        // Classes that are loaded and pools that are filled allocate too, but only once.
        for (int tries = 1; ; tries++) {
            long before = THREADS.getTotalThreadAllocatedBytes();
            parser.read(Arrays.copyOfRange(input, 1, input.length));
            long bytes = THREADS.getTotalThreadAllocatedBytes() - before;
            if (bytes <= bound) {
                mostBytes = Math.max(mostBytes, bytes);
                return;
            }
            if (tries == TRIES) {
                throw new AssertionError(parser.getClass().getSimpleName() + " allocates " + bytes
                        + " bytes for an input of " + input.length + ", allowed are " + bound);
            }
        }
    }

    public static void fuzzerTearDown() {
        System.err.printf(
                "checksum of all inputs: %08x; most bytes allocated for one: %d%n", INPUTS.getValue(), mostBytes);
    }
}
