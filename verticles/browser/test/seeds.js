// The tabs' part of ./shoal bench seeds: seeds.js TRACE MODEL TOKENS ROUNDS prints one JSON object for each figure.
// TRACE has the guesses and choices of a trained mixture's router, and MODEL reads the prompt.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import * as lab from "./lab.js";
import { makeFile, Tab, until } from "./lab.js";

const [tracePath, model, ...numbers] = process.argv.slice(2);
const [tokenCount, rounds] = numbers.map(Number);
const TABS = 10;
/** A layer's computing, in which its guesses can arrive. A phone needs about this long for a layer of a small model. */
const LAYER_MS = 10;

const [site, browser] = [await lab.startSite(), await lab.startBrowser()];
const tell = (figure, values) => console.log(JSON.stringify({ figure, values }));

function manifestOf(folder, count, size) {
  mkdirSync(folder);
  const shards = Array.from({ length: count }, (_, index) => {
    const { hash } = makeFile(`${folder}/${index}.bin`, size);
    return { filename: `${index}.bin`, size, hash };
  });
  return { hashAlgorithm: "sha256", shards };
}

/** Opens a tab that has these shards, and no way to get others but from its peers. */
async function holder(manifest, folder, indices, options = {}) {
  const tab = await (await Tab.open(browser, site)).join(manifest, options);
  await tab.run(
    async ([folder, indices]) => {
      for (const index of indices)
        await swarm.addShard(index, await (await fetch(`/files/${folder}/${index}.bin`)).bytes());
    },
    [folder, indices],
  );
  return tab;
}

async function pair(manifest, folder, options) {
  const [giver, taker] = [
    await holder(manifest, folder, [...manifest.shards.keys()]),
    await holder(manifest, folder, [], options),
  ];
  await lab.introduce(taker, giver);
  await until(() => taker.run(() => swarm.getPeersWithShard(0).length));
  return taker;
}

async function closeTabs() {
  for (const page of browser.pages().slice(1)) await page.close();
}

async function fetchExperts() {
  const manifest = manifestOf("large", 3 * rounds + 1, 4e6);
  const taker = await pair(manifest, "large");
  const millis = await taker.run(async (count) => {
    const all = [];
    for (let index = 0; index < count; index++) {
      const begun = performance.now();
      await swarm.requestShard(index);
      all.push(performance.now() - begun);
    }
    return all;
  }, manifest.shards.length);
  tell("expert", millis.slice(1)); // The first one opens the connection's window.
}

async function replayRouter() {
  const { layers, experts, bytes, steps } = JSON.parse(readFileSync(tracePath, "utf8"));
  const manifest = manifestOf("mixture", layers.length * experts, bytes);
  manifest.groups = Object.fromEntries(
    manifest.shards.map((_, i) => [`layer.${layers[Math.floor(i / experts)]}.expert.${i % experts}`, { shards: [i] }]),
  );
  const taker = await pair(manifest, "mixture", { quotaBytes: 0, memoryBytes: (bytes * manifest.shards.length) / 2 });
  const { hits, late, misses } = await taker.run(
    async ([steps, layerMs]) => {
      const guesses = new Map();
      for (const { layer, guessed, chosen } of steps) {
        const named = (guessed ?? chosen).map((expert) => ({ layer, expert }));
        if (guessed) await swarm.prefetchExperts([...guesses.set(layer, named).values()].flat());
        else {
          await new Promise((resolve) => setTimeout(resolve, layerMs));
          await swarm.ensureExpert(named);
          guesses.delete(layer);
        }
      }
      return swarm.getStats().experts;
    },
    [steps, LAYER_MS],
  );
  tell("hits", [(100 * (hits + late)) / (hits + late + misses)]);
  tell("arrived", [(100 * hits) / (hits + late + misses)]);
}

/** Each share of the shards has two holders. One falls silent, as in a power cut, just as the others ask for its share. */
async function heal() {
  const perShare = 4;
  const manifest = manifestOf("shares", (perShare * TABS) / 2, 2 ** 18);
  const shareOf = (tab) => Array.from({ length: perShare }, (_, i) => perShare * (tab >> 1) + i);
  const tracker = await lab.startTracker();
  const tabs = [];
  for (let i = 0; i < TABS; i++)
    tabs.push(await holder(manifest, "shares", shareOf(i), { trackers: [tracker.url], quotaBytes: 0 }));
  for (const tab of tabs) await tab.until(({ peers }) => peers.length === TABS - 1);
  tracker.stop();
  const millis = [];
  for (let victim = 0; victim < 2 * Math.min(rounds, TABS / 2); victim += 2) {
    await lab.tamper(tabs[victim], () => undefined);
    const living = tabs.filter((_, i) => i % 2 || i > victim);
    const begun = performance.now();
    const fetchShare = (share) =>
      Promise.all(share.map((index) => swarm.requestShard(index, { wait: true }))).then(() => {});
    await Promise.all(living.map((tab) => tab.run(fetchShare, shareOf(victim))));
    millis.push(performance.now() - begun);
  }
  tell("heal", millis);
}

async function offload() {
  const keys = ["webrtc.generate=true", "prefill.serve=true"].map((key) => `--set=${key}`);
  // Under nice, the node does not give way to the browser, which would be on another device.
  const node = new lab.Child([
    "nice",
    "-n1",
    ...JSON.parse(process.env.SHOAL_COMMAND),
    "up",
    model,
    "--tracker",
    "--port=8080",
    "--listen-addr=127.0.0.1",
    ...keys,
  ]);
  await node.says(/page and API/);
  const ask = async (path) => (await fetch(`http://localhost:8080/${path}`)).json();
  await until(async () => (await ask("v1/models")).data[0]?.ready);
  const { magnet, trackers } = await until(async () => {
    const invitation = await ask(`v1/shoal/peer?model=${basename(model)}`);
    return !invitation.problem && invitation;
  });
  const tab = await (await Tab.open(browser, site)).join(magnet, { trackers, quotaBytes: 0, remotePrefill: true });
  await until(() => tab.run(() => swarm.getFastestPeer()));
  const millis = [];
  // Round 0 warms the node up. Each round has other tokens, so no cache helps.
  for (let round = 0; round <= rounds; round++) {
    const tokens = Array.from({ length: tokenCount }, (_, i) => 3 + ((round + i * i) % 280));
    const begun = performance.now();
    const read = (ids) => Array.fromAsync(swarm.prefill({ tokens: ids }, { timeoutMs: 120_000 }), ({ end }) => end);
    assert.equal((await tab.run(read, tokens)).at(-1), tokenCount);
    millis.push(performance.now() - begun);
  }
  tell("prefill", millis.slice(1));
  await node.stop();
}

for (const measure of [fetchExperts, existsSync(tracePath) && replayRouter, heal, offload].filter(Boolean)) {
  await measure();
  await closeTabs();
}
await browser.close();
assert.deepEqual(Tab.errors, []);
process.exit();
