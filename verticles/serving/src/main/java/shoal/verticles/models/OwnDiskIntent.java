package shoal.verticles.models;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.codec.base.Hash256;
import shoal.core.models.DiskIntent;
import shoal.verticles.membership.ModelListRecord;

/** This machine's {@link DiskIntent}. What it mirrors outlasts the process, since a surplus copy must go after a restart too. It is thread-safe. */
final class OwnDiskIntent {
    static final String FILE = "mirrored.json";

    private final PersistentJsonList<String> mirrored;

    /** A file is in it once for each thread that is about to delete it. */
    private final List<Hash256> deleting = new ArrayList<>();

    /** It blocks. */
    OwnDiskIntent(ModelListRecord book) throws IOException {
        mirrored = new PersistentJsonList<>(book.folder().resolve(FILE), String[].class);
    }

    synchronized DiskIntent now() {
        return new DiskIntent(
                mirrored.all().stream().map(Hash256::parse).collect(Collectors.toSet()), Set.copyOf(deleting));
    }

    /** It blocks. */
    void mirror(Set<Hash256> weights) {
        mirrored.set(weights.stream().map(Hash256::toHex).sorted().toList());
    }

    synchronized void beginDeleting(List<Hash256> files) {
        deleting.addAll(files);
    }

    synchronized void endDeleting(List<Hash256> files) {
        files.forEach(deleting::remove);
    }
}
