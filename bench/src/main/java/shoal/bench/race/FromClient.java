package shoal.bench.race;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;

/**
 * A torrent client as the source, and Shoal or libtorrent as the receiver of the same torrent. Its pieces have 4 MiB, with which
 * libtorrent is fastest.
 *
 * @param shoal the program that receives; null for libtorrent
 */
record FromClient(Source source, @Nullable Path shoal) implements Rival {
    private static final int PIECE_BYTES = 4 << 20;

    enum Source {
        LIBTORRENT("libtorrent", "hybrid"),
        /** Debian's aria2 1.36 misreads a hybrid. */
        ARIA2("aria2", "v1");

        private final String program;
        private final String version;

        Source(String program, String version) {
            this.program = program;
            this.version = version;
        }
    }

    static List<Rival> all(Path shoal) {
        return Stream.of(Source.values())
                .<Rival>flatMap(source -> Stream.of(new FromClient(source, shoal), new FromClient(source, null)))
                .toList();
    }

    /** The same source with libtorrent as the receiver. */
    FromClient rival() {
        return new FromClient(source, null);
    }

    @Override
    public String name() {
        return (shoal == null ? "libtorrent" : "shoal") + " from " + source.program + ", " + source.version
                + " torrent";
    }

    @Override
    public @Nullable String whyMissing() {
        String maker = new Rivals.Libtorrent(false, PIECE_BYTES).whyMissing();
        return maker == null && source == Source.ARIA2 ? Rivals.missing("aria2c", "aria2") : maker;
    }

    @Override
    public List<String> server(Path file, Path work, Endpoint server) throws IOException {
        String python = Objects.requireNonNull(Rivals.Libtorrent.python());
        String script = Rivals.Libtorrent.script(work).toString();
        String torrent = work.resolve("it.torrent").toString();
        if (source == Source.LIBTORRENT) {
            return List.of(
                    python,
                    script,
                    "seed",
                    file.toString(),
                    torrent,
                    String.valueOf(PIECE_BYTES),
                    "no",
                    server.toString(),
                    source.version);
        }
        if (!Rivals.runs(
                python, script, "make", file.toString(), torrent, String.valueOf(PIECE_BYTES), source.version)) {
            throw new IOException("libtorrent makes no torrent of " + file);
        }
        return List.of(
                "aria2c",
                "-q",
                "--no-conf",
                "--interface=" + server.host(),
                "--listen-port=" + server.port(),
                "--enable-dht=false",
                "--enable-dht6=false",
                "--enable-peer-exchange=false",
                "--bt-enable-lpd=false",
                "--bt-seed-unverified=true",
                "--seed-ratio=0",
                "--dir=" + file.getParent(),
                torrent);
    }

    @Override
    public @Nullable String readySign() {
        return source == Source.LIBTORRENT ? "ready" : null;
    }

    @Override
    public List<String> receiver(Path file, Path work, Endpoint server, String ready, Path out) throws IOException {
        return shoal == null
                ? new Rivals.Libtorrent(false, PIECE_BYTES).receiver(file, work, server, ready, out)
                : List.of(
                        shoal.toString(),
                        "fetch",
                        work.resolve("it.torrent").toString(),
                        "--peer",
                        server.toString(),
                        "--out",
                        out.toString(),
                        "--json");
    }

    @Override
    public @Nullable Long uploadedBytes(Path work, String lastLine) {
        return new Rivals.Libtorrent(false, PIECE_BYTES).uploadedBytes(work, lastLine);
    }
}
