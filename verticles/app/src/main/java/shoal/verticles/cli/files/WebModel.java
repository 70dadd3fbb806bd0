package shoal.verticles.cli.files;

import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.LinkText;
import shoal.codec.base.WebAddress;
import shoal.verticles.cli.common.TransferProgress;
import shoal.verticles.hub.HubToken;
import shoal.verticles.web.WebClient;

/** Turns a web address into a file. Each address has a folder below the store, and is downloaded once. */
final class WebModel {
    private WebModel() {}

    static Path resolve(String text, Map<String, String> environment, TransferProgress progress) throws IOException {
        URI address = WebAddress.parse(LinkText.clean(text));
        String key = Hash256.sha256(address.toString().getBytes(StandardCharsets.UTF_8))
                .toHex()
                .substring(0, 16);
        Path folder = Files.createDirectories(
                StoredModels.of(environment).root().resolve("web").resolve(key));
        try (Stream<Path> files = Files.list(folder)) {
            Optional<Path> whole = files.filter(Files::isRegularFile).findFirst();
            if (whole.isPresent()) {
                return whole.get();
            }
        }
        return new WebDownload(address, folder, folder.resolve(".shoal"), 0, progress)
                .run(new WebClient(environment, new HubToken(environment)))
                .path();
    }
}
