// Unmodified Doppler runs a trained mixture in a tab that has room for half of its experts. BrowserIT runs this.
// The argument is a Mixtral's GGUF file.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { withExpertGroups } from "../peer/doppler.js";
import { ExpertMap } from "../peer/experts.js";
import { convert, loadDoppler, writeCheckpoint } from "./doppler-model.js";
import * as lab from "./lab.js";
import { Tab, until } from "./lab.js";

const PROMPT = "Once upon a time";
const maxTokens = 8;

await lab.shoal("quantize", process.argv[2], "model.gguf", "F32", "--allow-requantize").succeeds();
const keys = ["coordinator.warmUpSeconds=0", 'gatekeeper.rules=[{"name": "tales", "keywords": ["upon"]}]'];
const words = ["--port=8080", "--listen-addr=127.0.0.1", "--expert-bytes=30M", ...keys.map((key) => `--set=${key}`)];
const node = lab.shoal("up", "model.gguf", ...words);
const manifest = withExpertGroups(convert(writeCheckpoint("model.gguf", "checkpoint"), "rdrr"));
const site = await lab.startSite();
const browser = await lab.startBrowser("profile", "--enable-unsafe-webgpu", "--use-webgpu-adapter=swiftshader");

after(async () => {
  await browser.close();
  assert.deepEqual(Tab.errors, []);
});

async function post(path, body) {
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  return (await fetch(`http://localhost:8080${path}`, request)).json();
}

test("Doppler writes Shoal's text with experts from another tab, which the gatekeeper has named", async (t) => {
  await node.says(/page and API/);
  const { choices } = await post("/v1/completions", { prompt: PROMPT, max_tokens: maxTokens, temperature: 0 });
  const { tokens } = await post("/tokenize", { content: PROMPT, add_special: true });
  const likely = await until(async () => {
    const { likely } = await post("/v1/shoal/prefetch", { prompt: PROMPT });
    return likely.length > 0 && likely.slice(0, 16);
  });
  await node.stop();

  const sizeOf = (indices) => [...indices].reduce((sum, index) => sum + manifest.shards[index].size, 0);
  const map = new ExpertMap(manifest);
  const expertBytes = sizeOf(map.exclusive.keys());
  const memoryBytes = sizeOf(manifest.shards.keys()) - expertBytes / 2;
  const [giver, taker] = [await Tab.open(browser, site), await Tab.open(browser, site)];
  await giver.join(manifest, { quotaBytes: 0, webSeeds: ["/files/rdrr"], ...lab.PATIENT });
  await giver.run(() => swarm.downloadAll());
  await taker.join(manifest, { quotaBytes: 0, memoryBytes, ...lab.PATIENT });
  await lab.introduce(taker, giver);
  await until(() => taker.run(() => swarm.getPeersWithShard(0).length));
  const routing = { activeExpertSelection: "topk-readback", maxTokensPerExpertHeadroom: 8 };
  const loading = { expertCache: { defaultSizeBytes: expertBytes / 4 } };
  await taker.run(loadDoppler, [manifest, { inference: { moe: { routing } }, loading }]);

  await taker.run((experts) => swarm.prefetchExperts(experts), likely);
  await until(() => taker.run((all) => all.every((index) => swarm.hasShard(index)), map.shardsOf(likely)));
  const { text, millis } = await taker.run(
    async (options) => {
      (await import("/peer/index.js")).dopplerPaging(pipeline);
      const pieces = await Array.fromAsync(pipeline.generate("", { ...greedy, ...options }), (text) => [
        text,
        performance.now(),
      ]);
      return { text: pieces.map(([text]) => text).join(""), millis: pieces.at(-1)[1] - pieces[1][1] };
    },
    { inputIds: tokens, maxTokens, disableCommandBatching: true },
  );
  const { experts, bytes, bySource } = await taker.stats();
  const layerMs = Math.round(millis / (maxTokens - 2) / manifest.architecture.numLayers);
  t.diagnostic(`${PROMPT}${text}: ${layerMs} ms a layer, ${JSON.stringify(experts)}`);
  assert.equal(text, choices[0].text);
  assert(bytes <= memoryBytes && bySource.tab > memoryBytes && experts.evictions > 0, JSON.stringify(experts));
  assert(experts.hits >= likely.length, JSON.stringify(experts));
  assert(experts.hits + experts.late + experts.misses > 64, "Doppler must ask again for what it has dropped");
});
