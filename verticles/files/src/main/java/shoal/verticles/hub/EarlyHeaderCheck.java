package shoal.verticles.hub;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.Set;
import java.util.function.Consumer;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.arch.Architectures;

/**
 * Reads a GGUF file's header while the file arrives, and warns once if Shoal cannot run the model. The download
 * continues, because such a file can still be inspected, shared, or run by another program.
 */
public final class EarlyHeaderCheck {
    /** Most headers have arrived by then, and a smaller file is whole before a warning could help. */
    static final long FIRST_LOOK_BYTES = 16 << 20;

    private final String name;
    private final Path partial;
    private final Consumer<String> warnings;
    private final Consumer<Gguf> check;
    private long nextLook;

    /** @param check gets the header. Any failure but a {@link MalformedException} ends the download */
    public EarlyHeaderCheck(String name, Path partial, Consumer<String> warnings, Consumer<Gguf> check) {
        this.check = check;
        this.name = name;
        this.partial = partial;
        this.warnings = warnings;
        nextLook = GgufFileSelector.isGguf(name) ? FIRST_LOOK_BYTES : Long.MAX_VALUE;
    }

    /** @param length how many bytes the partial file has now */
    public void arrived(long length) throws IOException {
        if (length < nextLook) {
            return;
        }
        nextLook = Long.MAX_VALUE;
        try (Arena arena = Arena.ofConfined();
                FileChannel channel = FileChannel.open(partial)) {
            switch (GgufReader.readStart(
                    channel.map(FileChannel.MapMode.READ_ONLY, 0, length, arena), Long.MAX_VALUE)) {
                case GgufReader.Start.Partial(long needed) -> nextLook = Math.max(needed, 2 * length);
                case GgufReader.Start.Whole(Gguf header) -> check.accept(header);
            }
        } catch (MalformedException refusal) {
            // Only the cause is kept: the reader's remedy is for files on disk, and may be to download them again.
            String cause = String.valueOf(refusal.getMessage()).replaceFirst("(\\. |; supported|\\.$).*", "");
            warnings.accept("Shoal cannot run " + name + ": " + cause + ". The download goes on; Ctrl-C ends it.");
        }
    }

    /** @throws MalformedException if Shoal lacks its architecture or one of its tensor types */
    public static void requireRunnable(Gguf header) {
        if (header.metadata().containsKey("general.architecture")) { // The later parts of a set have none.
            Architectures.of(header);
        }
        Set<GgmlType> supported = new ScalarOperations().types();
        for (TensorInfo tensor : header.tensors()) {
            if (!supported.contains(tensor.type())) {
                throw new MalformedException("tensor type " + tensor.type() + " is not supported");
            }
        }
    }
}
