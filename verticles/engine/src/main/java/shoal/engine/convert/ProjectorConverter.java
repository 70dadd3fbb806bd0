package shoal.engine.convert;

import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.arch.CheckpointFamily;
import shoal.engine.convert.HfTensorMapper.Transform;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelWriter;

/** Converts the vision encoder in a checkpoint of SmolVLM or Idefics 3 to a projector file in llama.cpp's layout. */
public final class ProjectorConverter {
    /** The prefixes of its tensors. */
    static final List<String> PARTS = List.of("vision_model.", "connector.");

    /** All published processors stretch a picture to so many tiles along its longer side, and map its levels to -1..1. */
    private static final int TILES = 4;

    private static final int COLOURS = 3;

    private final JsonValue vision;
    private final int hidden;
    private final int inner;
    private final int layers;
    private final int side;
    private final int patch;
    private final int merge;
    private final int projected;

    /** The defaults are those of transformers. */
    private ProjectorConverter(HfConfigConverter config) {
        vision = config.root().get("vision_config");
        HfConfigConverter.requireActivation(vision, "gelu_pytorch_tanh", "the vision encoder");
        hidden = vision.get("hidden_size").integer(1, 1 << 13, 1152);
        inner = vision.get("intermediate_size").integer(1, 1 << 16, 3072);
        layers = vision.get("num_hidden_layers").integer(1, 100, 12);
        side = vision.get("image_size").integer(1, 1024, 224);
        patch = vision.get("patch_size").integer(1, side, 32);
        merge = config.root().get("scale_factor").integer(1, 4, 2);
        projected = config.model().hidden();
    }

    /** Whether the checkpoint has such an encoder. */
    public static boolean hasEncoder(Path folder) throws IOException {
        return configOf(new HfCheckpointFolder(
                        folder, ModelConverter.descriptionFiles(HfCheckpointFolder.list(folder))))
                != null;
    }

    private static @Nullable HfConfigConverter configOf(HfCheckpointFolder files) throws IOException {
        return HfCheckpoint.read(files) instanceof DecoderHfCheckpoint(HfCheckpointFolder _, HfConfigConverter config)
                        && config.family().has(CheckpointFamily.Trait.IDEFICS_VISION)
                ? config
                : null;
    }

    /**
     * Writes the file atomically, if the checkpoint has such an encoder, and returns whether it has.
     *
     * @param type of the model. With any quantised one the projector gets Q8_0, and with null the publisher's precision
     */
    public static boolean convert(Path folder, Path out, @Nullable FileType type) throws IOException {
        List<String> names = HfCheckpointFolder.list(folder);
        var files = new HfCheckpointFolder(folder, ModelConverter.descriptionFiles(names));
        if (!(configOf(files) instanceof HfConfigConverter config)) {
            return false;
        }
        var converter = new ProjectorConverter(config);
        try (var stored = new Safetensors()) {
            for (String name : HfFileSelector.weights(files, names)) {
                stored.open(files.file(name));
            }
            HfTensorMapper tensors = converter.tensors(stored);
            FileType written =
                    type == null ? tensors.precision() : type.most().blockValues() > 1 ? FileType.Q8_0 : type;
            new ModelWriter(
                            GgufWriter.write(converter.metadata(), tensors.shapes())
                                    .gguf(),
                            written,
                            true)
                    .write(out, tensors, Runtime.getRuntime().availableProcessors(), _ -> {});
        }
        return true;
    }

    private SequencedMap<String, MetadataValue> metadata() {
        var all = new LinkedHashMap<String, MetadataValue>();
        all.put("general.architecture", new MetadataValue.Text("clip"));
        all.put("general.type", new MetadataValue.Text("mmproj"));
        all.put("clip.projector_type", new MetadataValue.Text("idefics3"));
        all.put("clip.has_vision_encoder", new MetadataValue.Bool(true));
        all.put("clip.use_gelu", new MetadataValue.Bool(true));
        var keys = new GgufArchitectureMetadata("clip.vision", all);
        keys.putInt("image_size", side);
        keys.putInt("preproc_image_size", TILES * side);
        keys.putInt("patch_size", patch);
        keys.putInt("projector.scale_factor", merge);
        keys.putInt("projection_dim", projected);
        keys.putInt("embedding_length", hidden);
        keys.putInt("feed_forward_length", inner);
        keys.putInt("block_count", layers);
        keys.putInt("attention.head_count", vision.get("num_attention_heads").integer(1, hidden, 16));
        keys.putFloat(
                "attention.layer_norm_epsilon", vision.get("layer_norm_eps").positive(1e-6));
        for (String key : List.of("clip.vision.image_mean", "clip.vision.image_std")) {
            all.put(key, MetadataValue.Array.ofFloats(new float[] {0.5f, 0.5f, 0.5f}));
        }
        return all;
    }

    private HfTensorMapper tensors(Safetensors stored) {
        var tensors = new HfTensorMapper(stored, name -> PARTS.stream().noneMatch(name::startsWith), 0, List.of());
        String embeddings = "vision_model.embeddings.";
        tensors.claimWeight("v.patch_embd", embeddings + "patch_embedding", hidden, COLOURS, patch, patch);
        tensors.claim("v.patch_embd.bias", embeddings + "patch_embedding.bias", Transform.NONE, hidden);
        tensors.claimWeight(
                "v.position_embd", embeddings + "position_embedding", (long) (side / patch) * (side / patch), hidden);
        for (int layer = 0; layer < layers; layer++) {
            String to = "v.blk." + layer + ".";
            String from = "vision_model.encoder.layers." + layer + ".";
            claimNorm(tensors, to + "ln1", from + "layer_norm1");
            claimNorm(tensors, to + "ln2", from + "layer_norm2");
            for (String part : List.of("q", "k", "v", "out")) {
                tensors.claimLinear(
                        to + "attn_" + part,
                        from + "self_attn." + part + "_proj",
                        Transform.NONE,
                        hidden,
                        hidden,
                        true);
            }
            tensors.claimLinear(to + "ffn_up", from + "mlp.fc1", Transform.NONE, inner, hidden, true);
            tensors.claimLinear(to + "ffn_down", from + "mlp.fc2", Transform.NONE, hidden, inner, true);
        }
        claimNorm(tensors, "v.post_ln", "vision_model.post_layernorm");
        tensors.claimWeight(
                "mm.model.fc", "connector.modality_projection.proj", projected, (long) hidden * merge * merge);
        tensors.requireAllClaimed("SmolVLM");
        return tensors;
    }

    private void claimNorm(HfTensorMapper tensors, String to, String from) {
        tensors.claimWeight(to, from, hidden);
        tensors.claim(to + ".bias", from + ".bias", Transform.NONE, hidden);
    }
}
