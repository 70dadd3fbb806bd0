package shoal.engine.convert;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.Overlay;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelWriter;

/** Converts a LoRA adapter that PEFT or MLX has saved to a GGUF {@link Overlay} for one model. */
public final class AdapterConverter {
    private static final String CONFIG = "adapter_config.json";

    /** PEFT's, and MLX's. */
    private static final List<String> WEIGHTS = List.of("adapter_model.safetensors", "adapters.safetensors");

    /** The least that PEFT's folder has. */
    public static final List<String> FILES = List.of(CONFIG, WEIGHTS.getFirst());

    private AdapterConverter() {}

    /** Whether a path means a trainer's folder: itself, or one of its files. */
    public static boolean isMeant(Path path) {
        return Files.isDirectory(path) || String.valueOf(path.getFileName()).matches(".*\\.(safetensors|json|bin|npz)");
    }

    /**
     * Selects what is read, from the names of a repository's files; nothing if they are no adapter's.
     *
     * @throws MalformedException if one holds further trained weights
     */
    public static List<String> filesAmong(Collection<String> names) {
        if (!names.contains(CONFIG) || Collections.disjoint(names, WEIGHTS)) {
            return List.of();
        }
        LoraFileClassifier.requireNoOtherWeights(names);
        return names.stream()
                .filter(name -> isDescription(name) || WEIGHTS.contains(name))
                .toList();
    }

    private static boolean isDescription(String name) {
        return name.equals(CONFIG) || LoraFileClassifier.READ.contains(name) || HfFileSelector.isNamedTemplate(name);
    }

    /**
     * Writes the file atomically, in F32.
     *
     * @param path as {@link #isMeant}
     * @param notes gets what the user should know of the tensors and files
     * @throws MalformedException with cause and remedy, also if the adapter is for another model
     */
    public static void convert(Path path, Gguf model, Path out, Consumer<String> notes) throws IOException {
        Path folder = Files.isDirectory(path)
                ? path
                : Objects.requireNonNull(path.toAbsolutePath().getParent());
        List<String> names = HfCheckpointFolder.list(folder);
        String weights = path.toString().endsWith(".safetensors")
                ? String.valueOf(path.getFileName())
                : WEIGHTS.stream().filter(names::contains).findFirst().orElse(WEIGHTS.getFirst());
        if (!names.contains(CONFIG) || !names.contains(weights)) {
            throw new MalformedException("an adapter of PEFT or MLX is a folder with " + CONFIG
                    + " and safetensors, and " + (names.contains(CONFIG) ? weights : CONFIG) + " is missing. "
                    + (names.stream().anyMatch(name -> name.startsWith("checkpoint-"))
                            ? "Name one of its checkpoint folders."
                            : "Save it with a recent version of its trainer, or name a GGUF file."));
        }
        LoraFileClassifier.requireNoOtherWeights(names);
        var files = new HfCheckpointFolder(
                folder, names.stream().filter(AdapterConverter::isDescription).toList());
        var settings = new LoraConfig(files.json(CONFIG));
        settings.requirePlain(notes);
        try (var stored = new Safetensors()) {
            stored.open(files.file(weights));
            var tensors = new LoraTensorMapper(stored.tensors(), settings, model, notes);
            var keys = new LinkedHashMap<String, MetadataValue>();
            keys.put("general.architecture", new MetadataValue.Text(model.architecture()));
            keys.put("general.type", new MetadataValue.Text("adapter"));
            keys.put("adapter.type", new MetadataValue.Text("lora"));
            keys.put(Overlay.LORA_ALPHA, new MetadataValue.Float32(0));
            Gguf _ =
                    Overlay.merge(model, GgufWriter.write(keys, tensors.infos()).gguf());
            var beside = new LoraFileClassifier(files, model, notes);
            beside.keys().forEach((key, value) -> keys.put(Overlay.OF_MODEL + key, value));
            beside.tellOfOthers(names.stream()
                    .filter(name -> !name.equals(weights) && !name.equals(HfFileSelector.NAMED_TEMPLATES))
                    .toList());
            new ModelWriter(GgufWriter.write(keys, tensors.infos()).gguf(), FileType.F32, true)
                    .write(out, tensors::read, 1, _ -> {});
        }
    }
}
