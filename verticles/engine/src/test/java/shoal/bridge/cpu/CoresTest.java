package shoal.bridge.cpu;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.core.courtesy.Courtesy;

/**
 * The topologies are rebuilt from figures that the machines' owners have published on GitHub; none is a raw dump. Each test says what was
 * recorded and what is inferred. Affinities and quotas are made up.
 */
class CoresTest {
    private static final String CPUS = "sys/devices/system/cpu/";

    @TempDir
    Path root;

    @Test
    void thisSystemAnswers() throws IOException {
        assertTrue(Cores.askTheSystem() > 0);
    }

    /** A Ryzen 7840U. Its siblings are recorded in aarron-lee/SimpleDeckyTDP#10. */
    @Test
    void siblingsCountOnceWithinAffinityAndQuota() throws IOException {
        siblings(16, cpu -> cpu % 8 + "," + (cpu % 8 + 8));
        assertEquals(8, onLinux(16, "0-31"));
        assertEquals(5, onLinux(10, "0-4,8-12"));
        assertEquals(6, onLinux(6, "0-15"));
        assertEquals(4, onLinux(6, "0-2,8-10"));
        assertEquals(2, onLinux(2, "0,8"));
    }

    /** A Core i7-12700H. The masks and counts of both kinds are recorded in anrieff/libcpuid#157, and the files are inferred. */
    @Test
    void intelsEfficiencyCoresCountOnlyWhereNoOthersAreAllowed() throws IOException {
        siblings(20, cpu -> cpu < 12 ? (cpu & ~1) + "-" + (cpu | 1) : "" + cpu);
        write("sys/devices/cpu_core/cpus", "0-11");
        assertEquals(6, onLinux(20, "0-19"));
        assertEquals(8, onLinux(8, "12-19"));
    }

    /** An NVIDIA GB10. The capacities of its two kinds are recorded in hwloc's tests/hwloc/linux/nvidia-dgx-gb10.output. */
    @Test
    void armsCoresCountByCapacity() throws IOException {
        siblings(20, Integer::toString);
        for (int cpu = 0; cpu < 20; cpu++) {
            write(CPUS + "cpu" + cpu + "/cpu_capacity", cpu % 10 < 5 ? "718" : "997");
        }
        assertEquals(10, onLinux(20, "0-19"));
    }

    @Test
    void allProcessorsCountWhereTheTopologyIsHiddenOrGarbled() throws IOException {
        assertEquals(12, onLinux(12, "0-11"));
        siblings(12, cpu -> "" + cpu / 2);
        for (String garbled : new String[] {"", "-1", "7-3", "0-99999999999", "all"}) {
            assertEquals(12, onLinux(12, garbled), garbled);
        }
    }

    /**
     * The M1 Pro's counts are recorded in Dr-Noob/cpufetch#139, and the M1's on macOS 11 in seanmonstar/num_cpus#104. Those with names are
     * inferred: the M5's from x-cmd/x-cmd#484, the M5 Max's from kennss/SiliconScope#30.
     */
    @Test
    void macsCountByLevel() throws IOException {
        String first = "hw.perflevel0.physicalcpu";
        String second = "hw.perflevel1.physicalcpu";
        assertEquals(8, onMac(Map.of(first, 8, second, 2)));
        assertEquals(8, onMac(Map.of("hw.physicalcpu", 8)));
        assertEquals(4, onMac(Map.of(first, 4, second, 6, "hw.perflevel1.name", "Efficiency")));
        assertEquals(18, onMac(Map.of(first, 6, second, 12, "hw.perflevel1.name", "Performance")));
    }

    /** A Core i5-14600K. The classes and masks of ten cores are recorded in SimonvBez/CPUSetSetter#3, and the last four inferred. */
    @Test
    void windowsCountsTheHighestClassWithinTheAffinity() {
        ByteBuffer cores = ByteBuffer.allocate(14 * 48).order(ByteOrder.LITTLE_ENDIAN);
        for (int core = 0; core < 14; core++) {
            byte fast = (byte) (core < 6 ? 1 : 0);
            cores.putInt(0).putInt(48).put(fast).put(fast).put(new byte[20]).putShort((short) 1);
            cores.putLong(core < 6 ? 3L << (2 * core) : 1L << (core + 6)).putLong(0);
        }
        assertEquals(6, WindowsCores.count(cores, 0xfffff));
        assertEquals(6, WindowsCores.count(cores, 0));
        assertEquals(2, WindowsCores.count(cores, 0xff00f));
        assertEquals(8, WindowsCores.count(cores, 0xff000));
    }

    private static int onMac(Map<String, Object> values) throws IOException {
        return MacCores.count(name -> {
            MemorySegment value = MemorySegment.ofArray(new byte[MacCores.VALUE_BYTES]);
            if (values.get(name) instanceof Integer number) {
                value.set(ValueLayout.JAVA_INT_UNALIGNED, 0, number);
            } else if (values.get(name) instanceof String text) {
                value.setString(0, text);
            }
            return value;
        });
    }

    private int onLinux(int processors, String affinity) throws IOException {
        write("proc/self/status", "Name:\tjava\nCpus_allowed_list:\t" + affinity + "\nMems_allowed_list:\t0");
        return Cores.count(processors, () -> LinuxCores.count(root));
    }

    private void siblings(int processors, IntFunction<String> ofCpu) throws IOException {
        write(CPUS + "online", "0-" + (processors - 1));
        for (int cpu = 0; cpu < processors; cpu++) {
            write(CPUS + "cpu" + cpu + "/topology/thread_siblings_list", ofCpu.apply(cpu));
        }
    }

    private void write(String file, String line) throws IOException {
        Files.createDirectories(root.resolve(file).getParent());
        Files.writeString(root.resolve(file), line + "\n");
    }

    /** Each has so many logical processors and computing threads. Its other programs are what a desktop does in the background, and then a build. */
    @ParameterizedTest
    @CsvSource({
        "M4, 10, 4, 3.3, 4",
        "Core i7-12700H, 20, 6, 8, 6",
        "Ryzen 9 7950X, 32, 16, 7, 16",
        "Raspberry Pi 5, 4, 4, 1, 2"
    })
    void otherProgramsFillTheIdleProcessorsFirst(String name, int processors, int threads, double background, int left)
            throws IOException {
        write("proc/self/status", "Cpus_allowed_list:\t0-" + (processors - 1));
        write("proc/self/stat", "1 (java) S" + " 0".repeat(20));
        write("proc/meminfo", "MemTotal: 1000 kB");
        write(
                "proc/stat",
                IntStream.range(0, processors)
                        .mapToObj(cpu -> "cpu" + cpu + " 0 0 0 0")
                        .collect(Collectors.joining("\n")));
        int seen = new LinuxUse(root).read().cores();
        assertEquals(left, threadsBeside(background, seen, threads), name);
        assertEquals(1, threadsBeside(processors - 1, seen, threads), name);
    }

    private static int threadsBeside(double others, int processors, int threads) {
        return new Courtesy(threads)
                        .handle(
                                new Courtesy.Input.Measured(
                                        new Courtesy.Sample(processors, others, 1000, 900, 0), true),
                                3_000_000_000L)
                        .stream()
                        .mapToInt(effect -> Math.clamp((long) ((Courtesy.Effect.Limit) effect).cores(), 1, threads))
                        .findFirst()
                        .orElse(threads);
    }

    @Test
    void aMacsProgramsCountBeforeTheyAreCompressed() throws IOException {
        Map<String, Long> values = Map.of(
                "hw.pagesize",
                16_384L,
                "vm.page_pageable_internal_count",
                5L << 16,
                "vm.compressor_bytes_used",
                1L << 30,
                "kern.memorystatus_level",
                80L);
        assertEquals(
                new SystemUse.Reading(10, 0, 16L << 30, 1L << 30, 15L << 30),
                MacUse.reading(
                        name -> MemorySegment.ofArray(new long[] {values.getOrDefault(name, 0L)}),
                        10,
                        0,
                        16L << 30,
                        9L << 30));
    }
}
