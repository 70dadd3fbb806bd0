package shoal.verticles.hub;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.ProfileException;
import shoal.verticles.progress.Progress;

/**
 * Uses other programs' files where they lie. Links to them stay out of the hub's cache, because {@code hf cache rm} deletes what a
 * link there leads to.
 */
record ExternalFileReuse(HubSettings settings, ResolveListener listener) {
    private static final int BUFFER_BYTES = 1 << 20;

    /** The first of these files, if other programs have all of them; else null. */
    @Nullable Path find(List<HubFile> parts) throws IOException {
        List<Path> candidates = settings.libraries().files();
        var found = new LinkedHashMap<String, Path>();
        for (HubFile part : parts) {
            Path same = withContentOf(part, candidates);
            if (same == null) {
                return null;
            }
            found.put(GgufFileSelector.fileName(part.path()), same);
        }
        return named(found);
    }

    /** The newest file of the same name, in an earlier snapshot or another program's folder; null if there is none. */
    @Nullable Path earlierVersion(HubAddress address, HubFile file) {
        return settings.libraries().files().stream()
                .filter(path -> path.toString().endsWith(GgufFileSelector.fileName(file.path()))
                        && path.toString().contains(address.modelName()))
                .max(Comparator.comparingLong(path -> path.toFile().lastModified()))
                .orElse(null);
    }

    /** Gives files other names by links in one folder, and returns the first. Where links cannot be made it keeps its own name. */
    Path named(SequencedMap<String, Path> files) {
        try {
            Path folder = Files.createDirectories(
                    settings.conversionCache().resolve("links", ConversionCache.shortHash(files.toString())));
            for (Map.Entry<String, Path> file : files.entrySet()) {
                try {
                    Files.createSymbolicLink(
                            folder.resolve(file.getKey()), file.getValue().toAbsolutePath());
                } catch (FileAlreadyExistsException madeBefore) {
                    // The folder's name fixes where its links lead.
                }
            }
            return folder.resolve(files.firstEntry().getKey());
        } catch (IOException | UnsupportedOperationException | ProfileException noLinks) {
            return files.firstEntry().getValue();
        }
    }

    private @Nullable Path withContentOf(HubFile wanted, List<Path> candidates) throws IOException {
        for (Path candidate : candidates) {
            if (candidate.toFile().length() == wanted.size()
                    && Files.isReadable(candidate)
                    && !wanted.sha256().isEmpty()
                    && sha256(candidate.toRealPath(), wanted).equals(wanted.sha256())) {
                return candidate;
            }
        }
        return null;
    }

    /** A blob is named by its hash. Any other file is hashed once for each size and time. */
    private String sha256(Path file, HubFile wanted) throws IOException {
        String name = String.valueOf(file.getFileName()).replaceFirst("^sha256-", "");
        if (name.matches("[0-9a-f]{64}")) {
            return name;
        }
        Path notes = Files.createDirectories(settings.conversionCache().resolve("hashes"));
        Path note = notes.resolve(
                ConversionCache.shortHash(file + " " + Files.size(file) + " " + Files.getLastModifiedTime(file)));
        String hash = ExternalModelFolders.text(note);
        if (hash.length() != wanted.sha256().length()) {
            listener.note("checking whether " + file + " is " + wanted.path());
            MessageDigest digest = wanted.newDigest();
            try (InputStream in = Files.newInputStream(file)) {
                var buffer = new byte[BUFFER_BYTES];
                long done = 0;
                for (int count = in.read(buffer); count >= 0; count = in.read(buffer)) {
                    digest.update(buffer, 0, count);
                    done += count;
                    listener.hashing(new Progress(GgufFileSelector.fileName(wanted.path()), done, wanted.size()));
                }
            }
            hash = HexFormat.of().formatHex(digest.digest());
            Files.writeString(note, hash);
        }
        return hash;
    }
}
