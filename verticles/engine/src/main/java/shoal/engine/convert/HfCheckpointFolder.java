package shoal.engine.convert;

import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.ForeignFile;

/** Reads the files of a checkpoint, and recognises what an unfinished download leaves in their place. */
final class HfCheckpointFolder {
    /** Gemma 3's tokenizer.json, the largest of the supported families, has 32 MiB. */
    static final int MAX_DESCRIPTION_BYTES = 64 << 20;

    private final Path folder;
    private final List<String> description;

    /** @param description the small files that exist and may be read */
    HfCheckpointFolder(Path folder, List<String> description) {
        this.folder = folder;
        this.description = description;
    }

    static List<String> list(Path folder) throws IOException {
        if (Files.exists(folder) && !Files.isDirectory(folder)) {
            throw new MalformedException("this is a file. Name the folder that holds config.json and the safetensors.");
        }
        var names = new ArrayList<>(namesIn(folder));
        if (Files.exists(folder.resolve(HfFileSelector.POOLING))) {
            names.add(HfFileSelector.POOLING);
        }
        Path templates = folder.resolve(HfFileSelector.NAMED_TEMPLATES);
        if (Files.isDirectory(templates)) {
            namesIn(templates).forEach(name -> names.add(HfFileSelector.NAMED_TEMPLATES + "/" + name));
        }
        return names;
    }

    private static List<String> namesIn(Path folder) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            return files.map(file -> String.valueOf(file.getFileName())).toList();
        }
    }

    List<String> namedTemplates() {
        return description.stream().filter(HfFileSelector::isNamedTemplate).toList();
    }

    boolean has(String name) {
        return description.contains(name);
    }

    /** The path of a regular file that is neither a download's stand-in, such as a Git LFS pointer, nor a dangling link. */
    Path file(String name) throws IOException {
        Path file = folder.resolve(name);
        if (!Files.isRegularFile(file)) {
            throw new MalformedException(name
                    + (Files.isSymbolicLink(file) ? " is a link to no file." : " is not a regular file.")
                    + " Put the file itself there.");
        }
        try (InputStream in = Files.newInputStream(file)) {
            ForeignFile other = ForeignFile.of(MemorySegment.ofArray(in.readNBytes(ForeignFile.START_BYTES)));
            if (other != null && other != ForeignFile.SAFETENSORS) {
                throw new MalformedException(name + " is " + other.explanation());
            }
        }
        return file;
    }

    void requireNotAmong(Path out, List<String> inputs) throws IOException {
        for (String name : inputs) {
            if (Files.exists(out) && Files.isSameFile(out, file(name))) {
                throw new MalformedException(
                        "the output would replace the model's " + name + ". Name another file to write.");
            }
        }
    }

    byte[] bytes(String name) throws IOException {
        Path file = file(name);
        long size = Files.size(file);
        if (size > MAX_DESCRIPTION_BYTES) {
            throw new MalformedException(name + " has " + size + " bytes, the limit is " + MAX_DESCRIPTION_BYTES + "."
                    + HfFileSelector.USE_GGUF);
        }
        return Files.readAllBytes(file);
    }

    /** The text without a byte order mark and with Unix line ends, so that a checkout on Windows converts to the same bytes. */
    String text(String name) throws IOException {
        try {
            String text = StandardCharsets.UTF_8
                    .newDecoder()
                    .decode(ByteBuffer.wrap(bytes(name)))
                    .toString();
            return text.substring(text.startsWith("\uFEFF") ? 1 : 0)
                    .replace("\r\n", "\n")
                    .replace('\r', '\n');
        } catch (CharacterCodingException malformed) {
            throw new MalformedException(name + " is not UTF-8 text. Save it as UTF-8.", malformed);
        }
    }

    /** A file that does not exist reads as an absent value. */
    JsonValue json(String name) throws IOException {
        return has(name) ? JsonValue.parse(name, bytes(name)) : JsonValue.absent(name);
    }
}
