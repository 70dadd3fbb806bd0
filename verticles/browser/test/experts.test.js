// A mixture's experts in tabs: fetched on demand or ahead, and dropped from OPFS when room is short. BrowserIT runs this.

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { after, afterEach, test } from "node:test";
import { getShardsForExpert } from "../peer/experts.js";
import * as lab from "./lab.js";
import { makeFile, Tab, until } from "./lab.js";

const SHARD = 100_000;
const site = await lab.startSite();
const browser = await lab.startBrowser();

// Shard 0 has the trunk, 1 to 8 the experts of layer 0, and 9 to 16 those of layer 1, which differ in size.
mkdirSync("mixture");
const files = Array.from({ length: 17 }, (_, index) =>
  makeFile(`mixture/${index}.bin`, SHARD - 100 - (index > 8 ? 700 * ((7 * index) % 17) : 0)),
);
const groups = { embed: { shards: [0] } };
for (let index = 0; index < 16; index++) groups[`layer.${index >> 3}.expert.${index & 7}`] = { shards: [index + 1] };
const manifest = {
  hashAlgorithm: "sha256",
  shards: files.map(({ size, hash }, index) => ({ filename: `${index}.bin`, size, hash })),
  groups,
};
const webSeeds = ["/files/mixture"];

const join = async (options) => (await Tab.open(browser, site)).join(manifest, options);
const held = (tab) => tab.run((length) => [...Array(length).keys()].filter((i) => swarm.hasShard(i)), files.length);
const first = (...experts) => experts.map((expert) => ({ layer: 0, expert }));

async function ensureInTurn(tab, experts) {
  for (const expert of experts) await tab.run((each) => swarm.ensureExpert(each), expert);
}

afterEach(async () => {
  for (const page of browser.pages().slice(1)) {
    await page.evaluate(async () => {
      await swarm.leave();
      await (await import("/peer/index.js")).clearStorage();
    });
    await page.close();
  }
  assert.deepEqual(Tab.errors.splice(0), []);
});

after(() => browser.close());

test("an expert's shards are found by the manifest's groups, or by its tensors", () => {
  assert.deepEqual(getShardsForExpert(manifest, 2), [3, 11]);
  assert.deepEqual(getShardsForExpert(manifest, { layer: 1, expert: 2 }), [11]);
  assert.throws(() => getShardsForExpert(manifest, 8), /no group layer.N.expert.8/);
  const tensors = {
    up: { group: "layer.4.expert.1", spans: [{ shardIndex: 6 }, { shardIndex: 7 }] },
    down: { group: "layer.4.expert.1", shard: 5 },
    norm: { group: "layer.4.shared", shard: 4 },
  };
  assert.deepEqual(getShardsForExpert({ shards: manifest.shards, tensors }, 1), [5, 6, 7]);
});

test("experts come from the tabs that have them, and a prefetched one is a hit", async () => {
  const [low, high, tab] = [await join({ webSeeds }), await join({ webSeeds }), await join()];
  await low.run(() => swarm.ensureExpert([0, 1, 2, 3]));
  await high.run(() => swarm.ensureExpert([4, 5, 6]));
  for (const giver of [low, high]) await lab.introduce(tab, giver);
  await until(() => tab.run(() => swarm.getPeersWithShard(1).length && swarm.getPeersWithShard(5).length));
  await tab.run(() => swarm.ensureExpert([1, 5]));
  assert.deepEqual(await held(tab), [2, 6, 10, 14]);

  await tab.run(() => swarm.prefetchExperts([4, 7]));
  await until(async () => (await held(tab)).length === 6);
  await tab.run(() => swarm.ensureExpert(4));
  await assert.rejects(ensureInTurn(tab, [7]), /No peer or web seed gives shard/);
  const { experts, bySource, bytes } = await tab.stats();
  assert.deepEqual(experts, { hits: 1, late: 1, misses: 2, evictions: 0, wastedBytes: 0 });
  assert.equal(bySource.tab, bytes);
});

for (const [place, room] of [
  ["OPFS", { quotaBytes: 5 * SHARD, memoryBytes: 0 }],
  ["memory", { quotaBytes: 0, memoryBytes: 5 * SHARD }],
]) {
  test(`in ${place}, the least used expert makes way, but no pinned one and not the trunk`, async () => {
    const tab = await join({ webSeeds, ...room });
    await tab.run(async () => void (await swarm.requestShard(0)));
    await tab.run((hot) => swarm.pinExperts(hot), first(0));
    await ensureInTurn(tab, first(0, 1, 2, 3, 1, 4));
    assert.deepEqual(await held(tab), [0, 1, 2, 4, 5]);
    await assert.rejects(ensureInTurn(tab, [first(4, 5, 6, 7)]), /no room for these experts/);
  });
}

test("an often used expert outlives a sweep, and a wrong guess counts as waste", async () => {
  const tab = await join({ webSeeds, quotaBytes: 0, memoryBytes: 3 * SHARD });
  await ensureInTurn(tab, first(0, 0, 0, 1, 2, 3, 4));
  assert.deepEqual(await held(tab), [1, 4, 5]);
  await tab.run((guess) => swarm.prefetchExperts(guess), first(7));
  await until(async () => (await held(tab)).includes(8));
  await tab.run(() => swarm.prefetchExperts([]));
  await ensureInTurn(tab, first(5));
  assert.equal((await tab.stats()).experts.wastedBytes, files[8].size);
});

test("a prediction that is larger than the room keeps its likeliest experts, and leaves room for the router", async () => {
  const [giver, tab] = [await join({ webSeeds }), await join({ quotaBytes: 0, memoryBytes: 3 * SHARD })];
  await giver.run(() => swarm.downloadAll());
  await lab.introduce(tab, giver);
  await tab.run((guess) => swarm.prefetchExperts(guess), first(0, 1, 2, 3, 4, 5, 6));
  await tab.until(({ experts }) => experts.wastedBytes > 0);
  await ensureInTurn(tab, first(7));
  assert.deepEqual(await held(tab), [1, 2, 8]);
});

test("the shard loader learns which expert follows, and fetches it ahead", async () => {
  const tab = await join({ webSeeds, quotaBytes: 0, memoryBytes: 6 * SHARD });
  const load = (...indices) =>
    tab.run(async (all) => {
      const loader = (await import("/peer/index.js")).shardLoader(swarm);
      for (const index of all) await loader(index);
    }, indices);
  await load(1, 12, 2, 3, 4, 1, 12);
  await ensureInTurn(tab, [first(2, 3, 4, 5, 6, 7)]); // These take all the room.
  assert(!(await held(tab)).includes(12));
  await load(1);
  await until(async () => (await held(tab)).includes(12));
});

test("a peer hears that an expert has gone, and what is left after much paging survives a reload", async () => {
  const room = { quotaBytes: 5 * SHARD, memoryBytes: 0 };
  const [tab, peer] = [await join({ webSeeds, ...room }), await join({ quotaBytes: 0 })];
  await lab.introduce(tab, peer);
  await tab.run(async () => {
    for (let turn = 0, drawn = 1; turn < 60; turn++) {
      drawn = (drawn * 75) % 65_537;
      await swarm.ensureExpert(drawn % 8);
    }
  });
  const kept = await held(tab);
  assert(kept.length >= 3 && (await tab.stats()).experts.evictions > 40, String(kept));
  const offered = () => peer.run(() => [...Array(17).keys()].filter((i) => swarm.getPeersWithShard(i).length));
  await until(async () => String(await offered()) === String(kept));

  await tab.page.reload();
  await tab.join(manifest, room);
  await tab.run(() => swarm.getContent());
  assert.deepEqual([await held(tab), (await tab.stats()).said], [kept, []]);
  const size = await tab.run(async () => {
    await swarm.leave();
    const folder = await (await navigator.storage.getDirectory()).getDirectoryHandle("shoal-peer");
    return (await (await folder.getFileHandle(`${swarm.infoHash}-0`)).getFile()).size;
  });
  assert(size <= room.quotaBytes, String(size));
});
