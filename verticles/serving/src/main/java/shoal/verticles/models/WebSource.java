package shoal.verticles.models;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.codec.gguf.SplitSet;
import shoal.verticles.hub.HubToken;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.HttpRangeReader;
import shoal.verticles.web.PermanentFailureException;

/** A model on another server than the hub: one file, or the parts of a split set beside each other. It blocks. */
record WebSource(HttpDownloadClient web, List<URI> parts) {
    static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** The number stands in the path, or in a query that names the file. */
    private static final Pattern PART = Pattern.compile("(?i)-\\d{5}-of-\\d{5}\\.gguf(?=$|[?&#])");

    /** @param origins bound the address and its redirects, unless the machine's user asks. Only that user's requests carry logins */
    static WebSource of(PullTarget name, Map<String, String> variables, Set<String> origins) {
        HttpDownloadClient web = name.isLocal()
                ? new HttpDownloadClient(variables, new HubToken(variables))
                : HttpDownloadClient.anonymous(variables, address -> {
                    if (!HttpDownloadClient.isAmong(origins, address)) {
                        throw new MalformedException(
                                "this machine pulls nothing from " + WebAddress.shown(address.resolve("/"))
                                        + " for a client. Run shoal pull on it, or add that origin to api.pullOrigins.");
                    }
                });
        String address = LinkText.clean(name.typed());
        Matcher part = PART.matcher(address);
        Stream<String> all = part.find()
                ? SplitSet.fileNames(part.group()).stream().map(ending -> address.replace(part.group(), ending))
                : Stream.of(address);
        return new WebSource(web, all.map(WebAddress::parse).toList());
    }

    /** Asks for the first byte of each part, since some servers, and signed addresses, refuse HEAD. */
    List<PulledSource.Version> versions() throws IOException {
        var versions = new ArrayList<PulledSource.Version>();
        for (URI part : parts) {
            try (HttpDownloadResponse response =
                    new HttpRangeReader(web, part).get(Map.of("Range", "bytes=0-0"), TIMEOUT)) {
                requireFile(response);
                versions.add(PulledSource.Version.of(response));
            } catch (IOException failure) {
                throw new IOException(
                        (parts.size() == 1 ? "" : "part " + (versions.size() + 1) + " of " + parts.size() + ": ")
                                + HttpDownloadClient.reason(failure),
                        failure);
            }
        }
        return versions;
    }

    static void requireFile(HttpDownloadResponse response) throws IOException {
        if (response.status() == 200 && response.isPage()) {
            throw new PermanentFailureException("it is a web page. Give the file's download link.");
        }
    }
}
