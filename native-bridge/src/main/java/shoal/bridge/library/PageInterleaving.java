package shoal.bridge.library;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;

/**
 * Deals the pages of mapped files out to the NUMA nodes, 2 MiB to each in turn. A file lies on the node of the thread that has fetched or
 * checked it, and all sockets would then read through that one's memory. A policy for the mapping would not do, since Linux ignores it for
 * the page cache. Not safe for several threads.
 */
public final class PageInterleaving {
    private static final Map<String, Long> MOVE_PAGES = Map.of("amd64", 279L, "aarch64", 239L);
    private static final long MPOL_MF_MOVE = 2;
    private static final int SMALL_PAGE = 4_096;

    interface Mover {
        /** Returns false if the system refuses. */
        boolean move(MemorySegment block, int node);
    }

    private record Block(MemorySegment mapped, int number) {}

    private final List<Integer> nodes;
    private final Mover mover;
    private final Queue<Block> left = new ArrayDeque<>();

    /** It has nothing to do on a machine with one node. */
    public PageInterleaving() {
        this(isPossible() ? NumaNodes.find(Path.of("/")) : List.of(), PageInterleaving::move);
    }

    PageInterleaving(List<Integer> nodes, Mover mover) {
        this.nodes = nodes;
        this.mover = mover;
    }

    private static boolean isPossible() {
        return System.getProperty("os.name").equals("Linux")
                && MOVE_PAGES.containsKey(System.getProperty("os.arch"))
                && NativeAccess.isAllowed();
    }

    /** Whether the system lets this process move pages. Containers usually do not. */
    public static boolean isAllowed() {
        return isPossible() && move(MemorySegment.NULL, 0);
    }

    /** @param blocks which 2 MiB of a whole mapping are of use */
    public void add(MemorySegment mapped, BitSet blocks) {
        if (nodes.size() > 1) {
            blocks.stream().forEach(number -> left.add(new Block(mapped, number)));
        }
    }

    public boolean isDue() {
        return !left.isEmpty();
    }

    /** Goes on for so many nanoseconds, and at most a block's time more. */
    public void step(long budgetNanos) {
        long until = System.nanoTime() + budgetNanos;
        while (left.poll() instanceof Block(MemorySegment mapped, int number)) {
            long offset = (long) number * LargePages.BYTES;
            MemorySegment block = mapped.asSlice(offset, Math.min(LargePages.BYTES, mapped.byteSize() - offset));
            block.load(); // Only pages that this process has touched can be moved.
            if (!mover.move(block, nodes.get(number % nodes.size()))) {
                left.clear();
            }
            if (System.nanoTime() - until >= 0) {
                return;
            }
        }
    }

    /** As move_pages(2). Pages that other processes map too stay where they are. */
    static boolean move(MemorySegment block, int node) {
        long count = Math.ceilDiv(block.byteSize(), SMALL_PAGE);
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment pages = arena.allocate(ValueLayout.JAVA_LONG, count);
            MemorySegment targets = arena.allocate(ValueLayout.JAVA_INT, count);
            MemorySegment results = arena.allocate(ValueLayout.JAVA_INT, count);
            for (long i = 0; i < count; i++) {
                pages.setAtIndex(ValueLayout.JAVA_LONG, i, block.address() + i * SMALL_PAGE);
                targets.setAtIndex(ValueLayout.JAVA_INT, i, node);
            }
            long number = MOVE_PAGES.getOrDefault(System.getProperty("os.arch"), -1L);
            return (long) Call.SYSCALL.invokeExact(
                            number, 0L, count, pages.address(), targets.address(), results.address(), MPOL_MF_MOVE)
                    >= 0;
        } catch (Throwable failure) {
            throw new IllegalStateException("move_pages can't be called", failure);
        }
    }

    /** It is linked only where pages are moved. */
    private static final class Call {
        private static final ValueLayout WORD = ValueLayout.JAVA_LONG;

        static final MethodHandle SYSCALL = Linker.nativeLinker()
                .downcallHandle(
                        Linker.nativeLinker().defaultLookup().findOrThrow("syscall"),
                        FunctionDescriptor.of(WORD, WORD, WORD, WORD, WORD, WORD, WORD, WORD),
                        Linker.Option.firstVariadicArg(1));
    }
}
