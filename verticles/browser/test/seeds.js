// The tabs' part of ./shoal bench seeds: seeds.js TRACE MODEL TOKENS ROUNDS PACE… prints one JSON object for each figure.
// TRACE has the guesses and choices of a trained mixture's router, which is replayed with each PACE, in
// milliseconds a layer. MODEL reads the prompt.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import * as lab from "./lab.js";
import { makeFile, Tab, until } from "./lab.js";

const [tracePath, model, ...numbers] = process.argv.slice(2);
const [tokenCount, rounds, ...paces] = numbers.map(Number);
const TABS = 10;
/** A less likely expert would take the link and the room of a likelier one. */
const WORTH_FETCHING = 0.15;
const [LINK_MBIT, LINK_MS] = [100, 20];

const [site, browser] = [await lab.startSite(), await lab.startBrowser()];
const tell = (figure, values, more) => console.log(JSON.stringify({ figure, values, ...more }));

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
  const room = { quotaBytes: 0, memoryBytes: (bytes * manifest.shards.length) / 2 };
  for (const layerMs of paces) {
    const taker = await pair(manifest, "mixture", room);
    const { experts, bySource } = await taker.run(pageBy, [steps, layerMs, WORTH_FETCHING]);
    const { hits, late, misses, wastedBytes } = experts;
    tell("hits", [(100 * hits) / (hits + late + misses)], { layerMs, wasted: (100 * wastedBytes) / bySource.tab });
    await closeTabs();
  }
}

/** Runs in a tab. Half of a layer's time is its attention, before which the last guess comes, and half its experts. */
async function pageBy([steps, layerMs, leastChance]) {
  const compute = (millis) => new Promise((resolve) => setTimeout(resolve, millis));
  const perToken = Math.min(...steps.map(({ chosen }) => chosen?.length ?? Infinity));
  const guesses = new Map();
  let expertsMs = 0;
  for (const [i, { layer, guessed, chances, chosen }] of steps.entries()) {
    const named = (guessed ?? chosen).map((expert) => ({ layer, expert }));
    if (chosen) {
      await compute(layerMs / 2);
      guesses.delete(layer);
      await swarm.ensureExpert(named);
      expertsMs = (layerMs / 2) * (chosen.length / perToken); // A prompt has more experts to compute.
      continue;
    }
    if (steps[i + 1]?.chosen) await compute(expertsMs);
    guesses.set(
      layer,
      named.filter((_, rank) => chances[rank] >= leastChance),
    );
    await swarm.prefetchExperts([...guesses].sort(([a], [b]) => a - b).flatMap(([, experts]) => experts));
  }
  return swarm.getStats();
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
  let asked = 0;
  /** Each prompt has other tokens, so no cache helps. The first ones warm the node and the connection up. */
  async function timed(read, warming) {
    const millis = [];
    for (let round = -warming; round < rounds; round++, asked++) {
      const begun = performance.now();
      await read(Array.from({ length: tokenCount }, (_, i) => 3 + ((asked + i * i) % 280)));
      millis.push(performance.now() - begun);
    }
    return millis.slice(warming);
  }
  async function connect() {
    await closeTabs();
    const tab = await (await Tab.open(browser, site)).join(magnet, { trackers, quotaBytes: 0, remotePrefill: true });
    await until(() => tab.run(() => swarm.getFastestPeer()));
    return tab;
  }
  let bytes;
  const by = (tab, cacheType) => async (tokens) => {
    const parts = await tab.run(
      (request) =>
        Array.fromAsync(swarm.prefill(request, { timeoutMs: 120_000 }), ({ end, bytes }) => [end, bytes.length]),
      { tokens, cacheType },
    );
    assert.equal(parts.at(-1)[0], tokenCount);
    bytes = parts.reduce((sum, [, size]) => sum + size, 0);
  };
  const alone = async (prompt) => {
    const request = { method: "POST", headers: { "Content-Type": "application/json" } };
    const body = JSON.stringify({ prompt, max_tokens: 1 });
    assert((await fetch("http://localhost:8080/v1/completions", { ...request, body })).ok);
  };
  const computing = await timed(alone, 1);
  tell("computing", computing);
  const near = await connect();
  tell("prefill", await timed(by(near, ["q8_0", "f16"]), 1), { bytes });
  tell("prefill in f16", await timed(by(near, "f16"), 0), { bytes });
  await lab.startLink(LINK_MS);
  const far = await connect();
  lab.limitNodes(LINK_MBIT);
  const millis = await timed(by(far, ["q8_0", "f16"]), 1);
  const leastMs = Math.max((8 * bytes) / 1000 / LINK_MBIT, computing.toSorted((a, b) => a - b)[rounds >> 1]);
  tell("distant prefill", millis, { link: `${LINK_MBIT} Mbit/s and ${LINK_MS} ms`, leastMs });
  await node.stop();
}

for (const measure of [fetchExperts, existsSync(tracePath) && replayRouter, heal, offload].filter(Boolean)) {
  await measure();
  await closeTabs();
}
await browser.close();
assert.deepEqual(Tab.errors, []);
process.exit();
