package shoal.verticles.hub;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.engine.convert.ModelConverter;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.Variable;
import shoal.verticles.disk.FileOwnership;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.MissingNode;

/**
 * Records the files that Shoal writes outside its stores: into the hub's cache, which it shares with other programs, and into its
 * folders of conversions and downloads. It tells {@link FileOwnership} what is known about them, and which of them a store still
 * claims. All paths are real ones, and all methods block.
 */
public final class DownloadOwnership {
    private final HubSettings settings;
    private final @Nullable Path downloads;

    /** @param downloads a store's folder for what it pulls from other servers than the hub */
    public DownloadOwnership(Map<String, String> variables, Path downloads) {
        this(new HubSettings(variables), downloads);
    }

    DownloadOwnership(HubSettings settings, @Nullable Path downloads) {
        this.settings = settings;
        this.downloads = downloads;
    }

    /** The variables by which another process finds these same caches, whatever its own are. */
    public Map<String, String> places() {
        try {
            return Map.of(
                    Variable.HF_HUB_CACHE.name(), settings.hubCache().toString(),
                    Variable.HF_ASSETS_CACHE.name(),
                            String.valueOf(settings.conversionCache().getParent()));
        } catch (ProfileException noHome) {
            return Map.of();
        }
    }

    /** Whether the address is a file of a repository on this user's hub. */
    public boolean isOnHub(URI address) {
        return address.toString()
                        .matches(Pattern.quote(settings.endpoint())
                                + "/[\\w.-]+/[\\w.-]+/resolve/\\p{XDigit}{40}/[^?#]+")
                && !address.getPath().contains("/..");
    }

    void mark(Path file) throws IOException {
        new FileOwnership(marks()).mark(file, version(file));
    }

    static void markLink(Path hubCache, Path link) throws IOException {
        new FileOwnership(marks(hubCache)).mark(link, placeOf(link));
    }

    private static String placeOf(Path link) throws IOException {
        return "link in " + Objects.requireNonNull(link.getParent()).toRealPath();
    }

    /** Notes a store that serves files of the cache, by its list of them, so that another store of this user leaves them alone. */
    public void addUser(Path list) {
        for (Path register : registers()) {
            try {
                Files.writeString(
                        Files.createDirectories(register).resolve(ConversionCache.shortHash(list.toString())),
                        list.toString());
            } catch (IOException readOnly) { // Then nothing is deleted from it either.
            }
        }
    }

    /** People clear the hub's cache, and a conversion may be the only one there is. So the conversions have a register of their own. */
    private List<Path> registers() {
        var registers = new ArrayList<>(List.of(marks().resolve("stores")));
        try {
            if (Files.isDirectory(settings.conversionCache())) {
                registers.add(settings.conversionCache().resolve(".stores"));
            }
        } catch (ProfileException noHome) { // There are no conversions.
        }
        return registers;
    }

    /** The files that the stores claim, with their sources. @param own the list of a store that is left out */
    private Set<Path> claimed(@Nullable Path own) throws IOException {
        var claimed = new HashSet<Path>();
        List<Path> lists = registers().stream()
                .flatMap(register ->
                        ExternalModelFolders.names(register).stream().map(register::resolve))
                .map(note -> Path.of(ExternalModelFolders.text(note)))
                .distinct()
                .toList();
        for (Path list : lists) {
            if (Files.isRegularFile(list) && !(own != null && Files.exists(own) && Files.isSameFile(list, own))) {
                for (JsonNode claim : claims(list)) {
                    for (JsonNode path : claim.path("paths")) {
                        claimed.add(Path.of(path.asString()));
                        claimed.addAll(sourcesOf(Path.of(path.asString())));
                    }
                }
            }
        }
        return claimed;
    }

    private static JsonNode claims(Path list) throws IOException {
        try {
            return JsonMapper.shared().readTree(Files.readAllBytes(list));
        } catch (JacksonException damaged) { // Its store begins it anew.
            return MissingNode.getInstance();
        }
    }

    private static Path marks(Path hubCache) {
        return hubCache.resolve(".locks").resolve("shoal-written");
    }

    private Path marks() {
        try {
            return marks(settings.hubCache());
        } catch (ProfileException noHome) { // There is no cache, and so no mark is found.
            return Objects.requireNonNullElse(downloads, Path.of("")).resolve("shoal-written");
        }
    }

    /** A file that another program has downloaded again has another time, and so no mark. */
    private static String version(Path file) throws IOException {
        return Files.size(file) + " " + Files.getLastModifiedTime(file);
    }

    private FileOwnership.Candidate candidate(Path file, boolean isNeeded) throws IOException {
        boolean isInOwnPlace = isConversion(file)
                || isDownload(file)
                || liesIn(settings::hubCache, file) && file.toString().endsWith(HubRepositoryCache.PARTIAL);
        return new FileOwnership.Candidate(
                file, liesIn(settings::hubCache, file) ? version(file) : "", isInOwnPlace, isNeeded);
    }

    public boolean isOwn(Path file) throws IOException {
        return Files.exists(file) && new FileOwnership(marks()).isWritten(candidate(file, false));
    }

    /** Those of {@code up} lie below the default store, in a folder for each address. */
    private boolean isDownload(Path file) throws IOException {
        Path folder = Objects.requireNonNull(file.getParent());
        return downloads != null && file.startsWith(downloads)
                || String.valueOf(folder.getFileName()).matches("\\p{XDigit}{16}")
                        && Files.isDirectory(settings.downloadsOfUp())
                        && settings.downloadsOfUp().toRealPath().equals(folder.getParent());
    }

    private boolean isConversion(Path file) throws IOException {
        return liesIn(settings::conversionCache, file);
    }

    private static boolean liesIn(Supplier<Path> cache, Path file) throws IOException {
        try {
            return Files.isDirectory(cache.get()) && file.startsWith(cache.get().toRealPath());
        } catch (ProfileException noHome) {
            return false;
        }
    }

    /** What Shoal has downloaded to make this file; nothing if it is no conversion. */
    public Set<Path> sourcesOf(Path file) throws IOException {
        var sources = new HashSet<Path>();
        String noted =
                isConversion(file) ? ExternalModelFolders.text(file.resolveSibling(ConversionCache.SOURCE_NOTE)) : "";
        for (String name : noted.isEmpty() ? List.<String>of() : ExternalModelFolders.filesBelow(Path.of(noted))) {
            Path source = Path.of(noted, name).toRealPath();
            if (!GgufFileSelector.isGguf(name) && ModelConverter.mayRead(name) && isOwn(source)) {
                sources.add(source);
            }
        }
        return sources;
    }

    /** Deletes them, and forgets where they were. Every store can do without them. */
    public void deleteSources(Path file) throws IOException {
        Set<Path> sources = sourcesOf(file);
        for (Path source : sources) {
            delete(source, false);
        }
        if (!sources.isEmpty()) {
            Files.delete(file.resolveSibling(ConversionCache.SOURCE_NOTE));
        }
    }

    /**
     * Deletes those of the files that Shoal wrote and no store claims.
     *
     * @param own the list of the store that asks, which counts only with {@code staying}
     */
    public void delete(Collection<Path> files, @Nullable Path own, Set<Path> staying) throws IOException {
        Set<Path> needed = claimed(own);
        needed.addAll(staying);
        for (Path file : files) {
            if (Files.exists(file)) {
                delete(file.toRealPath(), needed.contains(file.toRealPath()));
            }
        }
    }

    private void delete(Path file, boolean isNeeded) throws IOException {
        var written = new FileOwnership(marks());
        FileOwnership.Candidate candidate = candidate(file, isNeeded);
        if (!written.mayDelete(candidate)) {
            return;
        }
        if (isConversion(file)) {
            Files.deleteIfExists(file.resolveSibling(ConversionCache.SOURCE_NOTE));
        } else if (!isDownload(file)) {
            Path snapshots = Objects.requireNonNull(file.getParent()).resolveSibling("snapshots");
            var links = new ArrayList<Path>();
            var others = new ArrayList<Path>();
            for (String name : ExternalModelFolders.filesBelow(snapshots)) {
                Path each = snapshots.resolve(name);
                (Files.isSymbolicLink(each) && each.toRealPath().equals(file) ? links : others).add(each);
            }
            if (isUsedByOthers(links, others)) {
                return;
            }
            for (Path link : links) {
                Files.delete(link); // The hub's client takes a link without its blob for a damaged cache.
            }
        }
        written.delete(candidate);
    }

    /**
     * Another program leaves traces: a further link to the blob, or the configuration that it has fetched beside it.
     *
     * @param others the other files of the repository's snapshots
     */
    private boolean isUsedByOthers(List<Path> links, List<Path> others) throws IOException {
        var written = new FileOwnership(marks());
        for (Path link : links) {
            // A single link is that of the download itself, which earlier versions did not mark.
            if (links.size() > 1 && !written.isMarked(link, placeOf(link))) {
                return true;
            }
            for (Path other : others) {
                if (other.toString().endsWith(".json")
                        && Objects.equals(other.getParent(), link.getParent())
                        && !isOwn(other.toRealPath())) {
                    return true;
                }
            }
        }
        return false;
    }
}
