package shoal.engine.convert;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.HeaderCheck;

/** A checkpoint of a {@link RenamedFamily}. */
record RenamedHfCheckpoint(HfCheckpointFolder folder, RenamedFamily family, RenamedSettings settings)
        implements HfCheckpoint {
    @Override
    public SequencedMap<String, MetadataValue> metadata() throws IOException {
        var metadata = new LinkedHashMap<>(keys());
        if (hasWordPieces()) {
            new WordPieceConverter(folder, settings.tokens()).writeTo(metadata);
        } else {
            metadata.putAll(TokenizerMetadata.read(
                    folder, settings.tokens(), key -> settings.root.get(key).or(settings.text.get(key))));
            if (SentenceTransformersConfig.lowerCase(folder).flag(false)) {
                throw SentenceTransformersConfig.lowerCase(folder).unsupported("only false for this tokenizer");
            }
        }
        return metadata;
    }

    private boolean hasWordPieces() throws IOException {
        return Architectures.of(GgufWriter.write(keys(), List.of()).gguf()).isEncoder()
                && !folder.json(HfFileSelector.TOKENIZER_JSON)
                        .get("model")
                        .get("merges")
                        .isPresent();
    }

    private SequencedMap<String, MetadataValue> keys() throws IOException {
        var keys = new GgufArchitectureMetadata(family.architecture(), new LinkedHashMap<>(settings.keys.metadata()));
        Gguf header = GgufWriter.write(keys.metadata(), List.of()).gguf();
        if (!keys.has("pooling_type")
                && (SentenceTransformersConfig.pools(folder)
                        || Architectures.of(header).isEncoder())) {
            SentenceTransformersConfig.writeTo(
                    keys, folder, Architectures.config(header).contextLength());
        }
        return keys.metadata();
    }

    @Override
    public HfTensorMapper tensors(Safetensors stored) throws IOException {
        var tensors = new HfTensorMapper(
                stored,
                name -> HfTensorMapper.isIgnored(name) || name.startsWith("vision_"),
                settings.headSize,
                List.of());
        boolean isTied = settings.root
                .get("tie_word_embeddings")
                .or(settings.text.get("tie_word_embeddings"))
                .flag(true);
        if (!isTied
                && !tensors.has("lm_head.weight")
                && !tensors.has("llm.unembed.weight")
                && Architectures.pooling(header(tensors)) == null) {
            throw new MalformedException("the weights lack the tensor lm_head.weight." + HfTensorMapper.SAME_MODEL);
        }
        // Of two tied tensors, a checkpoint may keep either.
        boolean keepsHead = isTied && !tensors.has("embed_tokens.weight") && !tensors.has("backbone.embeddings.weight");
        new TensorNames(family.names() + (keepsHead ? " lm_head=token_embd" : "")).rename(tensors, settings::isDraft);
        family.tensors().accept(settings, tensors);
        settings.vectors.forEach((name, values) -> {
            if (!values.isEmpty()) {
                tensors.put(name, TensorView.of(values));
            }
        });
        requireRunnable(header(tensors));
        return tensors;
    }

    private Gguf header(HfTensorMapper tensors) throws IOException {
        return GgufWriter.write(keys(), tensors.shapes()).gguf();
    }

    private static void requireRunnable(Gguf header) {
        try {
            HeaderCheck.requireLayers(header);
        } catch (MalformedException unfit) {
            throw new MalformedException(
                    "under their GGUF names the weights do not fit: "
                            + String.valueOf(unfit.getMessage()).replaceFirst("\\.$", "") + "."
                            + HfTensorMapper.SAME_MODEL,
                    unfit);
        }
    }
}
