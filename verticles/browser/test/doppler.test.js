// Unmodified Doppler computes on Chromium's software GPU, with shards and a prefill from peers. BrowserIT runs this.
// The arguments are a Llama's GGUF file, and its checkpoint's folder if there is one.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { convert, loadDoppler, writeCheckpoint } from "./doppler-model.js";
import * as lab from "./lab.js";
import { Tab, until } from "./lab.js";

const [model, checkpoint] = process.argv.slice(2);
const gguf = "model.gguf";
const maxTokens = 3;
/** More than one page of 16 tokens, and an answer that only its beginning tells. */
const [PROMPT, LAST_WORD] = [
  "Once upon a time there was a little fox named Leo. He lived in the forest. One day,",
  " Leo",
];

await lab.shoal("quantize", model, gguf, "F32", "--allow-requantize").succeeds();
const keys = ["webrtc.generate=true", "prefill.serve=true", "coordinator.warmUpSeconds=0", "compute.device=cpu"];
const node = lab.shoal(
  "up",
  gguf,
  "--tracker",
  "--port=8080",
  "--listen-addr=127.0.0.1",
  ...keys.map((key) => `--set=${key}`),
);
const manifest = convert(checkpoint ?? writeCheckpoint(gguf, "checkpoint"), "rdrr");
const site = await lab.startSite();
const browser = await lab.startBrowser("profile", "--enable-unsafe-webgpu", "--use-webgpu-adapter=swiftshader");
const [giver, taker] = [await Tab.open(browser, site), await Tab.open(browser, site)];

after(async () => {
  await browser.close();
  assert.deepEqual(Tab.errors, []);
});

/** Runs in a tab: has a peer of a swarm read the tokens, and goes on from its state. */
async function decodeAfter([name, from, request, rest, maxTokens]) {
  const { dopplerPrefix } = await import("/peer/index.js");
  const parts = window[name].prefill(request, { from, timeoutMs: 600_000 });
  const prefix = await dopplerPrefix(pipeline, request, parts, { interleavedKeys: true });
  const text = (await Array.fromAsync(pipeline.generateWithPrefixKV(prefix, rest, { ...greedy, maxTokens }))).join("");
  return { text, tokensRead: pipeline.getStats().prefillTokens };
}

let tokens;
let own;

test("Doppler generates what Shoal does, from shards that another tab gave", async (t) => {
  const options = { quotaBytes: 0, memoryBytes: 2 ** 30, ...lab.PATIENT };
  await giver.run(
    async ([manifest, options]) => {
      const { dopplerPrefill } = await import("/peer/index.js");
      const prefill = (request) => dopplerPrefill(pipeline, { interleavedKeys: true })(request);
      await start(manifest, {
        ...options,
        webSeeds: ["/files/rdrr"],
        offerPrefill: { prefill, msPerToken: 100, maxTokens: 64 },
      });
      await swarm.downloadAll();
    },
    [manifest, options],
  );
  await taker.join(manifest, { ...options, remotePrefill: true });
  await lab.introduce(taker, giver);
  await taker.run(() => swarm.downloadAll());
  await taker.run(loadDoppler, [manifest]);
  const { bySource, size } = await taker.stats();
  assert.equal(bySource.tab, size);

  const encode = (text) => taker.run((each) => Array.from(pipeline.tokenizer.encode(each)), text);
  tokens = [1, ...(await encode(PROMPT))];
  assert(tokens.length > 16, "the prompt must pass a page");
  const inputIds = [...tokens, ...(await encode(LAST_WORD))];
  own = await taker.run(
    async (options) => (await Array.fromAsync(pipeline.generate("", { ...greedy, ...options }))).join(""),
    { inputIds, maxTokens },
  );
  t.diagnostic(PROMPT + LAST_WORD + own);
  await node.says(/page and API/);
  const body = JSON.stringify({ prompt: inputIds, max_tokens: maxTokens, temperature: 0 });
  const headers = { "Content-Type": "application/json" };
  const answer = await fetch("http://localhost:8080/v1/completions", { method: "POST", headers, body });
  assert.equal(own, (await answer.json()).choices[0].text);
});

test("after another tab's prefill, the text is that of its own", async () => {
  await giver.run(loadDoppler, [manifest]);
  const request = { tokens, cacheType: "f32" };
  const { text, tokensRead } = await taker.run(decodeAfter, ["swarm", "tab", request, LAST_WORD, maxTokens]);
  assert.equal(text, own);
  assert(tokensRead < 3);
});

test("a tab gets a prompt only if that is asked for, and refuses what it cannot read", async () => {
  const read = (from, request) => taker.run(decodeAfter, ["swarm", from, request, LAST_WORD, 1]);
  await assert.rejects(read(undefined, { tokens }), /No node computes for tabs/);
  await assert.rejects(read("tab", { tokens: Array(65).fill(5) }), /it reads 1 to 64 token ids/);
  await assert.rejects(read("tab", { tokens: [10 ** 7] }), /does not read the prompt/);
  const slow = (ids) =>
    Array.fromAsync(swarm.prefill({ tokens: ids }, { from: "tab", local: { msPerToken: 1, bytesPerToken: 1 } }));
  await assert.rejects(taker.run(slow, tokens), /it would take/);
});

test("after a node's prefill too, if the keys are put in Doppler's order", async () => {
  const address = `http://localhost:8080/v1/shoal/peer?model=${gguf}`;
  const { magnet, trackers } = await (await fetch(address)).json();
  await taker.run(
    async ([magnet, options]) => {
      window.nodes = new (await import("/peer/index.js")).P2PSwarm(magnet, options);
      await nodes.join();
    },
    [magnet, { trackers, quotaBytes: 0, remotePrefill: true, ...lab.PATIENT }],
  );
  await until(() => taker.run(() => nodes.getFastestPeer()?.kind === "node"));
  for (const cacheType of [undefined, ["f32", "q8_0"]]) {
    const { text } = await taker.run(decodeAfter, ["nodes", "node", { tokens, cacheType }, LAST_WORD, maxTokens]);
    assert.equal(text, own);
  }
  const types = (name, from) =>
    taker.run(
      ([name, from, request]) =>
        Array.fromAsync(window[name].prefill(request, { from, timeoutMs: 600_000 }), (part) => part.cacheType),
      [name, from, { tokens, cacheType: ["f32", "q8_0"] }],
    );
  assert.deepEqual(new Set(await types("nodes", "node")), new Set(["q8_0"]), "the smallest type travels");
  assert.deepEqual(new Set(await types("swarm", "tab")), new Set(["f32"]), "Doppler has no q8_0 to give");
});

test("a tab reads a prompt for one that takes it in base64", async () => {
  await lab.tamper(taker, lab.inBase64);
  const request = { tokens, cacheType: "f32" };
  assert.equal((await taker.run(decodeAfter, ["swarm", "tab", request, LAST_WORD, maxTokens])).text, own);
});
