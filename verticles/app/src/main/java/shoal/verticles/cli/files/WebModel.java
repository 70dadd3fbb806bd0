package shoal.verticles.cli.files;

import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.LinkText;
import shoal.codec.base.WebAddress;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubToken;
import shoal.verticles.web.FileRepair;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpRangeReader;
import shoal.verticles.web.RetryPolicy;

/** Turns a web address into a file. Each address has a folder below the store, and is downloaded once. */
final class WebModel {
    /** The folder that has each download's address, under the name of the download's folder. */
    private static final String NOTES = ".addresses";

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private WebModel() {}

    static Path resolve(String text, Environment environment, ProgressDisplay progress, RetryPolicy.Listener waiting)
            throws IOException {
        URI address = WebAddress.parse(LinkText.clean(text));
        String key = Hash256.sha256(address.toString().getBytes(StandardCharsets.UTF_8))
                .toHex()
                .substring(0, 16);
        Path folder = Files.createDirectories(root(environment).resolve(key));
        if (address.getRawUserInfo() == null && address.getRawQuery() == null) { // Those may hold a secret.
            Path note = noteOf(folder);
            Files.createDirectories(folder.resolveSibling(NOTES));
            if (!Files.exists(note)) {
                Files.writeString(note, address.toString());
            }
        }
        try (Stream<Path> files = Files.list(folder)) {
            Optional<Path> whole = files.filter(Files::isRegularFile)
                    .filter(file -> !String.valueOf(file.getFileName()).endsWith(FileRepair.UNFINISHED))
                    .findFirst();
            if (whole.isPresent()) {
                return whole.get();
            }
        }
        return new WebDownload(environment, address, folder, folder.resolve(".shoal"), 0, progress)
                .run(
                        new HttpDownloadClient(environment.variables(), new HubToken(environment.variables())),
                        Thread::sleep,
                        waiting)
                .path();
    }

    /** Returns false if the file is none of these downloads, or its address was not kept. */
    static boolean restore(FileRepair repair, Environment environment) throws IOException {
        Path folder = Objects.requireNonNull(repair.file().getParent());
        Path root = root(environment);
        if (!Files.isDirectory(root)
                || !root.toRealPath().equals(folder.getParent())
                || !Files.exists(noteOf(folder))) {
            return false;
        }
        var client = new HttpDownloadClient(environment.variables(), new HubToken(environment.variables()));
        repair.from(new HttpRangeReader(client, WebAddress.parse(Files.readString(noteOf(folder)))), TIMEOUT);
        return true;
    }

    private static Path root(Environment environment) {
        return StoredModels.of(environment.variables()).root().resolve("web");
    }

    private static Path noteOf(Path folder) {
        return folder.resolveSibling(NOTES).resolve(String.valueOf(folder.getFileName()));
    }
}
