package shoal.bridge.model.arch;

import java.util.List;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.model.Architecture;

/** The table of architectures. A new family needs its own file and one line here. */
final class Families {
    static final List<Architecture> ALL = List.of(
            new LlamaArchitecture(),
            new Smollm3Architecture(),
            new Qwen2Architecture("qwen2"),
            new Qwen2MoeArchitecture(),
            new Qwen3Architecture(),
            new Qwen3MoeArchitecture(),
            new Gemma2Architecture(),
            new Gemma3Architecture(),
            new Phi3Architecture(),
            new GptOssArchitecture(),
            new OlmoeArchitecture(),
            new GraniteArchitecture("granite"),
            new Starcoder2Architecture(),
            new StablelmArchitecture(),
            new Qwen35Architecture("qwen35"),
            new Qwen35Architecture("qwen35moe"),
            new Qwen35Architecture("qwen3next"),
            new Qwen4Architecture(),
            new Qwen3VlArchitecture("qwen3vl"),
            new Qwen3VlArchitecture("qwen3vlmoe"),
            new Qwen2Architecture("qwen2vl"),
            new GemmaArchitecture(),
            new Gemma3nArchitecture(),
            new Gemma4Architecture(),
            new DeepSeek2Architecture("deepseek2"),
            new DeepSeek4Architecture(),
            new Glm4MoeArchitecture(),
            new MinimaxM2Architecture(),
            new Mistral3Architecture(),
            new Lfm2Architecture("lfm2"),
            new Lfm2Architecture("lfm2moe"),
            new NemotronHArchitecture("nemotron_h"),
            new NemotronHArchitecture("nemotron_h_moe"),
            new Olmo2Architecture(),
            new GraniteArchitecture("granitemoe"),
            new Llama4Architecture(),
            new MuseGlimmerArchitecture(),
            new GraniteArchitecture("granitehybrid"),
            new Glm5NextArchitecture(),
            new DeepSeek32Architecture("glm-dsa", RopeTable.Pairing.NEIGHBOURS),
            new DeepSeek32Architecture("deepseek32", RopeTable.Pairing.HALVES),
            new DeepSeek2Architecture("mistral4"),
            new BertArchitecture(),
            new NomicBertArchitecture(),
            new GemmaEmbeddingArchitecture());

    private Families() {}
}
