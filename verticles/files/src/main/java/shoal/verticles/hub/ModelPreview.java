package shoal.verticles.hub;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.SplitSet;
import shoal.engine.convert.ModelConverter;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelWriter;
import shoal.engine.model.ModelFile;

/**
 * The facts about a model that are known without its weights. A header that came from the hub has not been checked against a hash.
 *
 * @param path where its GGUF file, or the first of a set, lies or will lie
 * @param size the bytes of that file, or of the whole set
 * @param header of a set, that of the joined file
 * @param downloads the weights' files on the hub, in order: safetensors if it is converted; none for a local model
 */
public record ModelPreview(Path path, long size, Gguf header, boolean isConverted, List<Download> downloads) {
    private static final int FIRST_READ_BYTES = 256 << 10;

    /**
     * @param url names a commit, so its content never changes
     * @param sha256 empty for a file so small that Git holds it itself
     * @param path its place in the cache's snapshot, as a rule a link to a blob
     */
    public record Download(URI url, long size, String sha256, Path path, boolean isCached) {}

    public String fileName() {
        return String.valueOf(path.getFileName());
    }

    /** Whether the model can be opened without a download or a conversion. */
    public boolean isHere() {
        return SplitSet.fileNames(fileName()).stream().allMatch(part -> Files.exists(path.resolveSibling(part)));
    }

    /** Of a GGUF file on this machine. */
    public static ModelPreview of(Path file) throws IOException {
        return ofFile(file, false, List.of());
    }

    private static ModelPreview ofFile(Path file, boolean isConverted, List<Download> downloads) throws IOException {
        try (ModelFile model = ModelFile.open(file)) {
            return new ModelPreview(
                    file,
                    model.paths().stream()
                            .mapToLong(part -> part.toFile().length())
                            .sum(),
                    model.header(),
                    isConverted,
                    downloads);
        }
    }

    static ModelPreview ofGguf(ModelSubfolder folder, String path) throws IOException {
        ModelFileSource source = folder.source();
        List<String> parts = folder.inSource(SplitSet.fileNames(path));
        if (source.elsewhere(parts) instanceof Path copy) {
            return ofFile(copy, false, source.downloads(parts));
        }
        var headers = new ArrayList<Gguf>();
        long size = 0;
        for (String part : parts) {
            headers.add(readHeader(part, source.size(part), (first, count) -> source.read(part, first, count)));
            size += source.size(part);
        }
        return new ModelPreview(
                source.root().resolve(parts.getFirst()),
                size,
                SplitSet.of(headers).whole(),
                false,
                source.downloads(parts));
    }

    /** @param place of the converted file */
    static ModelPreview ofCheckpoint(ModelSubfolder folder, @Nullable FileType type, Path place) throws IOException {
        ModelFileSource source = folder.source();
        if (Files.isRegularFile(place)) {
            // The small files may have been deleted since, and are not worth a request.
            List<String> all = folder.names().stream()
                    .filter(name -> name.endsWith(".safetensors"))
                    .toList();
            return ofFile(place, true, source.downloads(folder.inSource(all)));
        }
        List<Download> downloads = source.downloads(folder.inSource(folder.weightFiles()));
        var weights = new ModelConverter.Weights() {
            @Override
            public long size(String name) throws IOException {
                return source.size(folder.prefix() + name);
            }

            @Override
            public byte[] read(String name, long first, int count) throws IOException {
                return source.read(folder.prefix() + name, first, count);
            }
        };
        try {
            ModelWriter layout = ModelConverter.layout(folder.location(), folder.names(), weights, type);
            return new ModelPreview(place, layout.sizeBytes(), layout.header(), true, downloads);
        } catch (MalformedException refusal) {
            throw folder.labelled(refusal);
        }
    }

    /** Some bytes of one file. */
    interface Ranges {
        byte[] read(long first, int count) throws IOException;
    }

    /** A header does not state its length, so the part that is read doubles until it is enough. */
    static Gguf readHeader(String path, long size, Ranges source) throws IOException {
        var start = new ByteArrayOutputStream();
        for (long wanted = FIRST_READ_BYTES; ; ) {
            start.writeBytes(source.read(start.size(), Math.toIntExact(Math.min(wanted, size) - start.size())));
            try {
                switch (GgufReader.readStart(MemorySegment.ofArray(start.toByteArray()), size)) {
                    case GgufReader.Start.Whole(Gguf header) -> {
                        return header;
                    }
                    case GgufReader.Start.Partial(long needed) ->
                        wanted = Math.clamp(2 * wanted, needed, GgufReader.MAX_HEADER_BYTES);
                }
            } catch (MalformedException malformed) {
                throw new MalformedException(path + ": " + malformed.getMessage(), malformed);
            }
        }
    }
}
