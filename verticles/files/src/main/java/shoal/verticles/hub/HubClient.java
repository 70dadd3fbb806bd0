package shoal.verticles.hub;

import java.io.IOException;
import java.net.URI;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.verticles.web.FileRepair;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.HttpRangeReader;
import shoal.verticles.web.HttpStatusException;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.ResumableDownload;
import shoal.verticles.web.RetryPolicy;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The hub's HTTP API for one repository. Each failure becomes one line with cause and remedy. */
final class HubClient {
    private static final int LIST_ATTEMPTS = 3;
    private static final int MAX_JSON_BYTES = 16 << 20;
    private static final int MAX_PAGES = 2_000;
    private static final int MAX_FILES = 100_000;
    private static final Pattern NEXT_PAGE = Pattern.compile("<([^<>]*)>\\s*;\\s*rel=\"?next\\b");

    private final HubSettings settings;
    private final HubAddress address;
    private final ResolveListener listener;
    private final RetryPolicy.Sleeper sleeper;
    private final HttpDownloadClient web;
    private final Map<URI, HttpRangeReader> remotes = new HashMap<>();

    private record Page(JsonNode json, @Nullable URI next) {}

    /** @throws HubUnavailableException in offline mode */
    HubClient(HubSettings settings, HubAddress address, ResolveListener listener, RetryPolicy.Sleeper sleeper)
            throws IOException {
        String offline = settings.offlineVariable();
        if (offline != null) {
            throw new HubUnavailableException(address.repository() + " needs files that are not in "
                    + settings.hubCache() + ", and " + offline + " forbids downloads. Unset it for one start.");
        }
        this.settings = settings;
        this.address = address;
        this.listener = listener;
        this.sleeper = sleeper;
        this.web = settings.newClient();
    }

    /** The commit that the address' revision stands for now. */
    String commit() throws IOException {
        String commit = page(api("revision/" + LinkText.encode(address.revision())))
                .json
                .path("sha")
                .asString("");
        if (!HubFile.isGitId(commit)) {
            throw notAHub();
        }
        return commit;
    }

    List<HubFile> files(String commit) throws IOException {
        var files = new ArrayList<HubFile>();
        var seen = new HashSet<URI>();
        URI next = api("tree/" + commit + "?recursive=true&expand=false");
        while (next != null) {
            if (!seen.add(next) || seen.size() > MAX_PAGES || files.size() > MAX_FILES) {
                throw new IOException("the list of " + address.repository() + " does not end within " + MAX_FILES
                        + " files and " + MAX_PAGES + " pages. Download the model's file with 'shoal fetch URL'.");
            }
            Page page = page(next);
            if (!page.json.isArray()) {
                throw notAHub();
            }
            for (JsonNode entry : page.json) {
                if (entry.path("type").asString("").equals("file")) {
                    files.add(file(entry));
                }
            }
            next = page.next;
        }
        return files;
    }

    private HubFile file(JsonNode entry) throws IOException {
        String sha256 = entry.path("lfs").path("oid").asString("");
        if (sha256.startsWith("*")) { // The hub lists a gated repository to everyone, but masks its hashes.
            throw new IOException(gated());
        }
        return new HubFile(
                entry.path("path").asString(""),
                entry.path("size").asLong(-1),
                entry.path("oid").asString(""),
                sha256,
                entry.path("xetHash").asString(""));
    }

    /** Completes {@code partial} and checks it against the listed hash. A file that fails the check is deleted. */
    void download(String commit, HubFile file, Path partial) throws IOException {
        URI source = source(commit, file);
        boolean resumed = Files.exists(partial);
        var target = new PartialBlob(file, partial, listener);
        try {
            new ResumableDownload(web, source, settings.downloadTimeout(), 0, target)
                    .run(new RetryPolicy(ResumableDownload.ATTEMPTS, sleeper, listener));
        } catch (IOException failure) {
            throw explain(failure, file.path());
        }
        String found = target.hash();
        if (found.equals(file.hash())) {
            return;
        }
        Files.delete(partial);
        if (!resumed) {
            throw new IOException(
                    file.path() + " arrived with the hash " + found + ", but the hub lists " + file.hash()
                            + ". It was deleted. The server or a proxy holds a damaged copy; use another mirror (HF_ENDPOINT) or revision.");
        }
        listener.note(file.path() + " has another hash with the bytes that were here; downloading it from the start");
        download(commit, file, partial);
    }

    /** Fills {@code partial} with what an earlier version has. {@link #download} must follow, and reports what fails there too. */
    void reuse(Path earlier, String commit, HubFile file, Path partial) {
        var update = new DeltaUpdate(remote(commit, file), settings.downloadTimeout(), file, listener);
        // It does not wait for the network, since the download that follows does.
        var retries = new RetryPolicy(LIST_ATTEMPTS, sleeper, listener::note);
        try {
            while (true) {
                try {
                    update.extend(partial, earlier);
                    return;
                } catch (IOException failure) {
                    retries.awaitNext(failure);
                }
            }
        } catch (IOException failure) {
            listener.note("the earlier version is not used: " + HttpDownloadClient.reason(failure));
        } catch (MalformedException noGguf) {
            // Without both headers, the tensors cannot be located.
        }
    }

    /** Bytes near a file's start. No hash vouches for them. */
    byte[] read(String commit, HubFile file, long first, int count) throws IOException {
        try {
            return remote(commit, file)
                    .read(first, count, settings.downloadTimeout(), new RetryPolicy(LIST_ATTEMPTS, sleeper, listener));
        } catch (IOException failure) {
            throw explain(failure, file.path());
        }
    }

    void repair(String commit, HubFile file, FileRepair repair) throws IOException {
        repair.from(remote(commit, file), settings.downloadTimeout());
    }

    private HttpRangeReader remote(String commit, HubFile file) {
        return remotes.computeIfAbsent(source(commit, file), source -> new HttpRangeReader(web, source));
    }

    private URI source(String commit, HubFile file) {
        return address.url(settings.endpoint(), commit, file.path());
    }

    private Page page(URI source) throws IOException {
        var retries = new RetryPolicy(LIST_ATTEMPTS, sleeper, listener);
        try {
            while (true) {
                try (HttpDownloadResponse response = web.get(source, Map.of(), settings.listTimeout())) {
                    JsonNode json = JsonMapper.shared().readTree(response.body().readNBytes(MAX_JSON_BYTES));
                    Matcher next = NEXT_PAGE.matcher(response.header("Link"));
                    return new Page(
                            json, next.find() ? HttpDownloadClient.follow(response.address(), next.group(1)) : null);
                } catch (IOException failure) {
                    retries.awaitNext(failure);
                }
            }
        } catch (JacksonException noJson) {
            throw notAHub();
        } catch (IOException failure) {
            throw explain(failure, "");
        }
    }

    /** @param file that was asked for; empty for the repository's list */
    private IOException explain(IOException failure, String file) throws IOException {
        if (failure instanceof PermanentFailureException || failure instanceof FileSystemException) {
            return failure;
        }
        if (failure instanceof HttpStatusException refusal && !refusal.isTransient()) {
            return new IOException(explainRefusal(refusal, file), failure);
        }
        boolean answered = failure instanceof HttpStatusException || failure.getCause() instanceof HttpStatusException;
        return new HubUnavailableException(
                address.repository() + " cannot be downloaded from " + hub() + ": " + HttpDownloadClient.reason(failure)
                        + (answered
                                ? ". Try again later"
                                : HttpDownloadClient.isUntrusted(failure) ? "" : ". Check the connection and try again")
                        + (file.isEmpty() ? "." : "; the download will resume."));
    }

    private String explainRefusal(HttpStatusException refusal, String file) throws IOException {
        String code = refusal.header("X-Error-Code");
        if (code.equals("GatedRepo")) {
            return gated();
        }
        if (code.equals("RevisionNotFound")) {
            return address.repository() + " has no branch, tag or commit '" + address.revision()
                    + "'. Check it, or leave it out for main.";
        }
        boolean hasToken = !settings.token().isEmpty();
        if (refusal.status() == 401 && hasToken && !code.equals("RepoNotFound")) {
            return hub() + " does not accept the access token. Renew it in HF_TOKEN or with 'hf auth login'.";
        }
        // Without a token the hub answers 401 for missing and private repositories alike.
        if (file.isEmpty() && (refusal.status() == 401 || refusal.status() == 404)) {
            return address.repository() + " is no path here and no repository on " + hub()
                    + ". Check the name; if it is private, "
                    + (hasToken ? "use a token that may read it." : "run 'hf auth login' or set HF_TOKEN.");
        }
        String said = refusal.header("X-Error-Message");
        if (refusal.status() == 400 && !file.isEmpty()) { // The hub's storage refuses some very large files so.
            return hub() + " answers 400 for " + file + (said.isEmpty() ? "" : " (" + said + ")")
                    + ". Download it with 'hf download " + address.repository() + " " + file
                    + "', whose cache Shoal reads.";
        }
        return hub() + " answers " + refusal.status() + " for " + (file.isEmpty() ? "" : file + " of ")
                + address.repository() + (said.isEmpty() ? "" : " (" + said + ")")
                + ". Check the name, and that you may read it there.";
    }

    private String gated() throws IOException {
        return address.repository() + " is gated. Ask for access at " + hub() + "/" + address.repository()
                + (settings.token().isEmpty()
                        ? ", then set HF_TOKEN to a token of that account, or run 'hf auth login'."
                        : " with your token's account, and let the token read gated repositories.");
    }

    private HubUnavailableException notAHub() {
        return new HubUnavailableException(
                hub()
                        + " does not answer as the hub's API does. Check HF_ENDPOINT, and whether the network asks for a login.");
    }

    private String hub() {
        return WebAddress.shown(URI.create(settings.endpoint()));
    }

    private URI api(String request) {
        return URI.create(settings.endpoint() + "/api/models/" + address.repository() + "/" + request);
    }
}
