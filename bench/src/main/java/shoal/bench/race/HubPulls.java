package shoal.bench.race;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import shoal.bench.report.Report;
import shoal.codec.base.Endpoint;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/** Pulls a model from a stand-in for the hub that gives each connection a tenth of the line, and then an update of its chat template. */
final class HubPulls {
    /** A fast home line. Two cores could not decrypt and hash much more beside the server. */
    private static final int MBIT = 300;

    private static final long LINE_BYTES_PER_SECOND = MBIT * 1_000_000L / Byte.SIZE;

    private final TransferLink link;
    private final HttpsSides.Hub hub;
    private final Path work;

    /** @param bytes that the server has sent */
    private record Pull(double seconds, long bytes) {}

    HubPulls(TransferLink link, Path program, Path work) {
        this.link = link;
        this.work = work;
        hub = new HttpsSides.Hub(program);
    }

    void measure(Report report, Path model) throws IOException, InterruptedException {
        link.limitServer(MBIT);
        Pull first = pull(model, "first");
        Path updated = withOtherTemplate(model, work.resolve("updated.gguf"));
        Pull update = pull(updated, "update");
        report.note(String.format(
                Locale.ROOT,
                "the pull has downloaded %.1f MB in %.1f s, and the update of its template %.1f MB in %.1f s",
                first.bytes / 1e6,
                first.seconds,
                update.bytes / 1e6,
                update.seconds));
        report.ratio(
                "a pull over a line of " + MBIT + " Mbit/s, of which each connection gets a tenth",
                Files.size(model) / first.seconds / LINE_BYTES_PER_SECOND,
                0.8);
    }

    /** All pulls have one cache. Each checks the hub's hash, and fails if that differs. */
    private Pull pull(Path file, String name) throws IOException, InterruptedException {
        Path side = Files.createDirectories(work.resolve(name));
        Endpoint address = link.freeAddress();
        Process server = new ProcessBuilder(link.onServer(
                        Rivals.nginx(HttpsSides.Hub.publish(file, side), side, address, LINE_BYTES_PER_SECOND / 10)))
                .start();
        try {
            link.await(server, address);
            var command = new ArrayList<>(List.of("env", "SHOAL_HUB_REFRESH=1"));
            command.addAll(hub.receiver(file, side, address, "", work.resolve("cache")));
            Path log = side.resolve("pull.log");
            long begun = System.nanoTime();
            Process pull = new ProcessBuilder(link.onReceiver(0, command))
                    .redirectErrorStream(true)
                    .redirectOutput(log.toFile())
                    .start();
            if (pull.waitFor() != 0) {
                throw new IOException(
                        "the pull has failed: " + Files.readString(log).strip());
            }
            return new Pull((System.nanoTime() - begun) / 1e9, Objects.requireNonNull(hub.uploadedBytes(side, "")));
        } finally {
            server.destroy();
            server.waitFor();
        }
    }

    /** A longer header shifts all tensors. */
    private static Path withOtherTemplate(Path model, Path target) throws IOException {
        try (Arena arena = Arena.ofConfined();
                FileChannel in = FileChannel.open(model);
                FileChannel out = FileChannel.open(target, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            MemorySegment bytes = in.map(FileChannel.MapMode.READ_ONLY, 0, in.size(), arena);
            Gguf old = GgufReader.read(bytes);
            var metadata = new LinkedHashMap<>(old.metadata());
            metadata.put("tokenizer.chat_template", new MetadataValue.Text("{{ messages[-1].content }}\n".repeat(99)));
            GgufWriter.Written written = GgufWriter.write(metadata, old.tensors());
            write(out, ByteBuffer.allocate(1), written.fileSize() - 1);
            write(out, ByteBuffer.wrap(written.header()), 0);
            for (TensorInfo tensor : old.tensors()) {
                write(
                        out,
                        bytes.asSlice(old.fileOffset(tensor), tensor.sizeBytes())
                                .asByteBuffer(),
                        written.gguf().fileOffset(written.gguf().requiredTensor(tensor.name())));
            }
        }
        return target;
    }

    private static void write(FileChannel out, ByteBuffer bytes, long offset) throws IOException {
        while (bytes.hasRemaining()) {
            out.write(bytes, offset + bytes.position());
        }
    }
}
