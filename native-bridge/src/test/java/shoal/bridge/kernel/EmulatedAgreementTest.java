package shoal.bridge.kernel;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.File;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Random;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.ffm.InstructionSet;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.HostWeights;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.gguf.GgmlType;

/**
 * The machine code for ARM and for AVX-512 against the plain loops, to the bit, run by emulators. Where it runs by itself
 * {@link NativeAgreementTest} holds it to more.
 */
@Tag("deep")
@Tag("emulators")
class EmulatedAgreementTest {
    private static final String COMPILER = "aarch64-linux-gnu-gcc";
    private static final String EMULATOR = "qemu-aarch64";
    private static final Path MODULE = Path.of(System.getProperty("shoal.repository"), "native-bridge");
    private static final long SEED = Long.getLong("shoal.seed", 20_263);

    // As in hash.h.
    private static final int SHA_INSTRUCTIONS = 4;
    private static final int NEON_LANES = 16;

    @TempDir
    Path folder;

    @Test
    void armComputesAndHashesAsTheOracle() throws Exception {
        assumeInstalled(COMPILER, "gcc-aarch64-linux-gnu");
        assumeInstalled(EMULATOR, "qemu-user");
        Path objects = MODULE.resolve("target/c/" + COMPILER);
        if (!Files.exists(objects)
                || !Files.exists(MODULE.resolve("target/classes/native/linux-aarch64/libshoal.so"))) {
            objects = folder;
            String build = MODULE.resolve("src/main/c/build.sh").toString();
            // -O1 compiles in a third of the time.
            run(0, "env", "CC=" + COMPILER, "OPTIMISE=-O1", "SHOAL_CROSS=yes", "sh", build, "native", ".");
        }
        run(
                0,
                "sh",
                "-c",
                COMPILER + " -O1 -static -o agree \"$0\"/src/test/c/agree.c \"$1\"/*.o",
                "" + MODULE,
                "" + objects);

        // A Raspberry Pi 5's core has no i8mm.
        NativeCases cases = cases(InstructionSet.NEON);
        addHashes(cases);
        cases.check(onArm("cortex-a76", InstructionSet.NEON, cases, 0), SEED);
        cases = cases(InstructionSet.I8MM);
        onArm("cortex-a76", InstructionSet.I8MM, cases, 1);
        cases.check(onArm("max,sve=off", InstructionSet.I8MM, cases, 0), SEED);
    }

    @Test
    void avx512ComputesAsTheOracle() throws Exception {
        assumeInstalled("bochs", "bochs, bochs-term");
        Path objects = MODULE.resolve("target/c");
        Assumptions.assumeTrue(Files.exists(objects.resolve("level-avx512vnni.o")), "this build has no AVX-512");
        NativeCases cases = cases(InstructionSet.AVX512VNNI);
        Files.write(folder.resolve("cases"), cases.bytes());
        // Bochs counts a shutdown as a failure.
        String said =
                new String(run(1, "sh", MODULE + "/src/test/c/bochs.sh", "" + objects), StandardCharsets.ISO_8859_1);
        assertTrue(said.contains("}"), () -> said.replaceAll("[0-9a-f]{64,}", "…") + text(folder.resolve("errors")));
        cases.check(HexFormat.of().parseHex(said, said.indexOf('{') + 1, said.indexOf('}')), SEED);
    }

    private static void assumeInstalled(String program, String packages) {
        boolean there = Stream.of(System.getenv("PATH").split(File.pathSeparator))
                .anyMatch(each -> Files.isExecutable(Path.of(each, program)));
        Assumptions.assumeTrue(there, program + " is not in the PATH (Debian: " + packages + ")");
    }

    private byte[] onArm(String cpu, InstructionSet level, NativeCases cases, int exitCode) throws Exception {
        Files.write(folder.resolve("cases"), cases.bytes());
        return run(
                exitCode, "sh", "-c", "exec " + EMULATOR + " -cpu " + cpu + " ./agree " + level.ordinal() + " <cases");
    }

    private static void addHashes(NativeCases cases) throws NoSuchAlgorithmException {
        var random = new Random(SEED);
        for (int count : new int[] {1, 2, 4, 7}) {
            for (int length : new int[] {0, 55, 56, 64, 16_384}) {
                cases.hashes(false, SHA_INSTRUCTIONS, count, length, random);
                cases.hashes(false, NEON_LANES, count, length, random);
            }
            cases.hashes(true, NEON_LANES, count, 64, random);
            cases.hashes(true, NEON_LANES, count, 1024, random);
        }
    }

    private static NativeCases cases(InstructionSet level) {
        var cases = new NativeCases(level);
        var random = new Random(SEED);
        int[] heights = {1, 4, 7, 17, 22, 36, 3};
        int turn = 0;
        for (GgmlType type : new TreeSet<>(new ScalarOperations().types())) {

            // The longest rows take bands in every type.
            int[] widths = type.blockValues() == 256
                    ? new int[] {256, 768, 2304}
                    : type.blockValues() > 1 ? new int[] {32, 128, 256, 544, 2144} : new int[] {1, 17, 259};
            for (int width : widths) {
                int columns = Math.ceilDiv(width, type.blockValues()) * type.blockValues();
                // Rows, bands and each size of a tile, with and without a last token.
                for (int tokens : new int[] {1, 2, 3, 4, 5, 6, 8, 9, 12, 13}) {
                    int rows = heights[turn++ % heights.length];
                    try (Arena arena = Arena.ofConfined()) {
                        var weights = new HostWeights(
                                type,
                                rows,
                                columns,
                                KernelAgreementTest.randomBlocks(type, rows * columns, random, arena));
                        cases.product(weights, activations(columns, tokens, random), tokens);
                    }
                }
            }
        }
        cases.hybrid(16, 3, 4, random);
        cases.hybrid(48, 35, 0.25f, random);
        cases.hybrid(144, 18, 0.25f, random);
        for (int size = 1; size < 50; size++) {
            cases.elements(activations(size, 1, random), activations(size, 1, random));
        }
        try (var kernels = new HostKernels("scalar", cases, 1)) {
            for (CacheType type : CacheType.values()) {
                for (int headSize : new int[] {32, 96}) {
                    for (Op.Scores scores : KernelAgreementTest.SCORES) {
                        KernelAgreementTest.attention(kernels, headSize, type, scores, 37);
                    }
                }
            }
            // Whole runs, two segments, and a window that begins in the middle of both.
            KernelAgreementTest.attention(kernels, 1, 1, 64, CacheType.INT8, new Op.Scores(0.05f, 150, 0, null), 530);
        }
        return cases;
    }

    /** Some blocks all zeros, some tiny, some larger. A huge one would hide the others. */
    private static float[] activations(int columns, int tokens, Random random) {
        float[] values = new float[columns * tokens];
        for (int i = 0; i < values.length; i++) {
            int kind = Math.floorMod(i / 32 * 2_654_435, 11);
            values[i] = (float) random.nextGaussian() * (kind == 0 ? 0 : kind == 1 ? 1e-31f : kind == 2 ? 30 : 1);
        }
        return values;
    }

    private byte[] run(int exitCode, String... words) throws IOException, InterruptedException {
        var command = new ProcessBuilder(words).directory(folder.toFile());
        Path out = folder.resolve("out");
        Path errors = folder.resolve("errors");
        Process process = command.redirectInput(new File("/dev/null"))
                .redirectOutput(out.toFile())
                .redirectError(errors.toFile())
                .start();
        try {
            assertTrue(process.waitFor(30, TimeUnit.MINUTES), () -> command.command() + " does not end");
        } finally {
            process.destroyForcibly();
        }
        assertEquals(exitCode, process.exitValue(), () -> command.command() + ": " + text(errors));
        return Files.readAllBytes(out);
    }

    private static String text(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException gone) {
            return "";
        }
    }
}
