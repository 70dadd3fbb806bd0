// The SDKs against all-MiniLM-L6-v2. PublishedSwarmIT serves it and sets SHOAL_URL.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Ollama } from "ollama";
import OpenAI from "openai";

const host = process.env.SHOAL_URL;
assert.ok(host, "SHOAL_URL must name a coordinator");
const openai = new OpenAI({ baseURL: `${host}/v1`, apiKey: "unused", maxRetries: 0 });
const ollama = new Ollama({ host });

const model = "sentence-transformers/all-MiniLM-L6-v2";
const input = ["Berlin had about 3.7 million inhabitants in 2022.", "Berlin is known for its museums."];
/** The cosine of these two texts in sentence-transformers. */
const SIMILARITY = 0.504;

/** @param {number[][]} vectors */
function assertSimilarity([first = [], second = []]) {
  const product = first.reduce((sum, value, i) => sum + value * (second[i] ?? Number.NaN), 0);
  const cosine = product / Math.hypot(...first) / Math.hypot(...second);
  assert.ok(Math.abs(cosine - SIMILARITY) < 2e-4, `the cosine is ${cosine}`);
}

test("openai decodes base64 vectors", async () => {
  const { data } = await openai.embeddings.create({ model, input });
  assertSimilarity(data.map((entry) => entry.embedding));
});

test("ollama embeds by both routes", async () => {
  assertSimilarity((await ollama.embed({ model, input })).embeddings);
  const singles = await Promise.all(input.map((prompt) => ollama.embeddings({ model, prompt })));
  assertSimilarity(singles.map((single) => single.embedding));
});

test("a text past the limit is refused or cut, as each vendor does", async () => {
  const request = { model, input: "word ".repeat(300) };
  await assert.rejects(openai.embeddings.create(request), /maximum context length is 256/);
  assert.equal((await ollama.embed(request)).prompt_eval_count, 256);
  await assert.rejects(ollama.embed({ ...request, truncate: false }), /maximum context length is 256/);
});
