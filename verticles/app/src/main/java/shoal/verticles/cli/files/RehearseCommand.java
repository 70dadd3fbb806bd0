package shoal.verticles.cli.files;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import shoal.codec.base.Endpoint;
import shoal.verticles.cli.common.CommandFactory;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.store.StoredFile;

/**
 * Fetches a file from itself, as the training run for the transfers' AOT cache ({@code -XX:AOTCacheOutput}). The build
 * runs it, and {@code Relaunch} gives the cache to those commands.
 */
@Command(name = "rehearse", hidden = true, description = "Fetch a file from this process itself.")
public final class RehearseCommand implements Callable<Integer> {
    /** This is large enough for the JVM to compile, and so to record, a transfer's hot code. */
    private static final long SIZE = 256L << 20;

    private final Environment environment;

    RehearseCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Path directory = Files.createTempDirectory(environment.temporaryDirectory(), "shoal-rehearse-");
        try {
            DownloadRehearsal.run(environment, directory);
            Path file = directory.resolve("model.gguf");
            try (var sparse = new RandomAccessFile(file.toFile(), "rw")) {
                sparse.setLength(SIZE);
            }
            try (CommandPeer peer = CommandPeer.open(
                    environment, directory.resolve("store"), new Endpoint("127.0.0.1", 0), null, List.of())) {
                StoredFile seeded = peer.store.adoption().adopt(file);
                BlockingWait.await(
                        peer.deploy(new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile)));
                return new CommandLine(FetchCommand.class, new CommandFactory(environment))
                        .execute(
                                seeded.metainfo().infoHash().toHex(),
                                "--from",
                                peer.endpoint.bound().toString(),
                                "--out",
                                directory.resolve("out").toString(),
                                "--json");
            }
        } finally {
            CommandPeer.delete(directory);
        }
    }
}
