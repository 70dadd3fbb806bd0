// Makes a model for Doppler with Doppler's own converter, in the form that a software GPU can run.

import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { KERNEL_REF_CONTENT_DIGESTS as DIGESTS } from "./node_modules/doppler-gpu/src/config/kernels/kernel-ref-digests.js";
import { parseGGUFHeader } from "./node_modules/doppler-gpu/src/formats/gguf/types.js";

const doppler = new URL("node_modules/doppler-gpu/", import.meta.url).pathname;
const json = (path) => JSON.parse(readFileSync(path, "utf8"));

const NAMES = {
  token_embd: "model.embed_tokens",
  output_norm: "model.norm",
  output: "lm_head",
  attn_norm: "input_layernorm",
  attn_q: "self_attn.q_proj",
  attn_k: "self_attn.k_proj",
  attn_v: "self_attn.v_proj",
  attn_output: "self_attn.o_proj",
  ffn_norm: "post_attention_layernorm",
  ffn_gate: "mlp.gate_proj",
  ffn_up: "mlp.up_proj",
  ffn_down: "mlp.down_proj",
  ffn_gate_inp: "block_sparse_moe.gate",
};
const EXPERT_NAMES = { ffn_gate_exps: "w1", ffn_down_exps: "w2", ffn_up_exps: "w3" };
/** An expert of the tests' mixture then lies in several shards, and shares some with its neighbours. */
const MIXTURE_SHARD = 2 ** 18;

/** A checkpoint has each expert's matrices together, and a GGUF file each matrix's experts. */
function unstacked(tensors) {
  const named = tensors.flatMap((tensor) => {
    const [, layer, kind] = tensor.name.match(/^(?:blk\.(\d+)\.)?(\w+)\.weight$/);
    const prefix = layer ? `model.layers.${layer}.` : "";
    if (!EXPERT_NAMES[kind]) return { ...tensor, kind, name: `${prefix}${NAMES[kind]}.weight` };
    const [columns, rows, experts] = tensor.shape;
    const size = tensor.size / experts;
    return Array.from({ length: experts }, (_, expert) => ({
      name: `${prefix}block_sparse_moe.experts.${expert}.${EXPERT_NAMES[kind]}.weight`,
      shape: [columns, rows],
      offset: tensor.offset + expert * size,
      size,
    }));
  });
  return named.sort((a, b) => a.name.localeCompare(b.name));
}

/** Writes a Llama's or Mixtral's GGUF file in F32 as the checkpoint that it came from. Doppler takes no tokenizer from a GGUF file. */
export function writeCheckpoint(gguf, folder) {
  const bytes = new Uint8Array(readFileSync(gguf));
  const { config, metadata, tensors } = parseGGUFHeader(bytes.buffer);
  const headSize = config.embeddingLength / config.attentionHeadCount;
  const header = {};
  let end = 0;
  const data = unstacked(tensors).map(({ name, kind, shape, offset, size }) => {
    header[name] = { dtype: "F32", shape: shape.toReversed(), data_offsets: [end, end + size] };
    end += size;
    if (!/attn_[qk]/.test(kind)) return bytes.subarray(offset, offset + size);
    // GGUF interleaves the two halves of each head's rows.
    return Array.from({ length: shape[1] }, (_, row) => {
      const column = row % headSize;
      const from = row - column + 2 * (column % (headSize / 2)) + Math.floor((2 * column) / headSize);
      return bytes.subarray(offset + 4 * shape[0] * from, offset + 4 * shape[0] * (from + 1));
    });
  });
  const text = Buffer.from(JSON.stringify(header));
  const vocab = metadata["tokenizer.ggml.tokens"].map((piece, id) => [piece, metadata["tokenizer.ggml.scores"][id]]);
  const files = {
    "model.safetensors": Buffer.concat([
      Buffer.from(BigUint64Array.of(BigInt(text.length)).buffer),
      text,
      ...data.flat(),
    ]),
    "tokenizer.json": JSON.stringify({
      model: { type: "Unigram", unk_id: 0, vocab },
      added_tokens: vocab.slice(0, 3).map(([content], id) => ({ id, content, special: true })),
      add_bos_token: false,
      add_eos_token: false,
    }),
    "config.json": JSON.stringify({
      architectures: ["LlamaForCausalLM"],
      model_type: "llama",
      hidden_size: config.embeddingLength,
      intermediate_size: config.feedForwardLength,
      num_hidden_layers: config.blockCount,
      num_attention_heads: config.attentionHeadCount,
      num_key_value_heads: config.attentionHeadCountKV,
      max_position_embeddings: config.contextLength,
      num_local_experts: metadata["llama.expert_count"],
      num_experts_per_tok: metadata["llama.expert_used_count"],
      vocab_size: vocab.length,
      rope_theta: config.ropeFreqBase,
      tie_word_embeddings: false,
      eos_token_id: metadata["tokenizer.ggml.eos_token_id"],
    }),
  };
  mkdirSync(folder, { recursive: true });
  for (const [name, content] of Object.entries(files)) writeFileSync(`${folder}/${name}`, content);
  return folder;
}

/** Doppler has no recipe for a plain Llama, so this changes MiniCPM's. A software GPU has no F16. */
function recipeFor(model) {
  const recipe = json(`${doppler}src/config/conversion/minicpm/minicpm4-0-5b-f16-af32.json`);
  const { inference, session, execution } = recipe;
  recipe.output.modelBaseId = "llama";
  recipe.quantization = { weights: "f32", embeddings: "f32", lmHead: "f32", computePrecision: "f32" };
  recipe.manifest = { hashAlgorithm: "sha256", eosTokenId: model.eos_token_id };
  inference.attention.queryPreAttnScalar = model.hidden_size / model.num_attention_heads;
  inference.layerPattern.residualBranchScale = 1;
  for (const key of Object.keys(inference.rope)) if (key.startsWith("longrope")) inference.rope[key] = null;
  Object.assign(inference.rope, { ropeTheta: model.rope_theta, ropeScalingType: null });
  Object.assign(inference.output, {
    embeddingScale: null,
    logitInputScale: 1,
    tieWordEmbeddings: model.tie_word_embeddings,
  });
  if (model.num_local_experts) {
    recipe.sharding = { shardSizeBytes: MIXTURE_SHARD };
    inference.ffn.branchMode = "moe";
  }
  session.kvcache.kvDtype = "f32";
  const kernel = (file) => ({ kernel: file, entry: "main", digest: `sha256:${DIGESTS[`${file}#main`]}` });
  const attention = { ...kernel("attention_streaming.wgsl"), precision: { kvDtype: "f32" } };
  const product = kernel("matmul_f32.wgsl");
  Object.assign(execution.kernels, { embed: kernel("gather.wgsl"), attn_decode: attention, attn_stream: attention });
  Object.assign(execution.kernels, { tiled: product, gemv: product, lm_head_gemv: product });
  return recipe;
}

/** Converts a Llama's checkpoint, and returns the manifest. */
export function convert(checkpoint, folder) {
  writeFileSync("recipe.json", JSON.stringify(recipeFor(json(`${checkpoint}/config.json`))));
  const words = [checkpoint, "--config", "recipe.json", "--output-dir", folder, "--workers", "1"];
  execFileSync(process.execPath, [`${doppler}tools/convert-safetensors-node.js`, ...words]);
  return json(`${folder}/manifest.json`);
}

/** Runs in a tab: loads Doppler with the swarm as its only source of shards. */
export async function loadDoppler([manifest, runtimeConfig]) {
  // Doppler's subgroup kernels give wrong sums with SwiftShader's four lanes, and its others compile only with the feature.
  const [{ has }, { requestDevice }] = [GPUSupportedFeatures.prototype, GPUAdapter.prototype];
  GPUSupportedFeatures.prototype.has = function (name) {
    return name !== "subgroups" && has.call(this, name);
  };
  GPUAdapter.prototype.requestDevice = function (wish) {
    return requestDevice.call(this, { ...wish, requiredFeatures: ["subgroups"] });
  };
  const { createPipeline } = await import("/node_modules/doppler-gpu/src/generation/index.js");
  const { shardLoader } = await import("/peer/index.js");
  const loadTokenizerJson = async () => (await fetch("/files/rdrr/tokenizer.json")).json();
  window.pipeline = await createPipeline(manifest, {
    runtimeConfig,
    storage: { loadShard: shardLoader(swarm), loadTokenizerJson },
  });
  window.greedy = { temperature: 0, repetitionPenalty: 1, useChatTemplate: false };
}
