// The measuring of ./shoal bench browser: bench.js MIB ROUNDS prints one JSON object for each transfer.

import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import * as lab from "./lab.js";
import { bare, MIB, makeFile, Tab } from "./lab.js";

/** webtorrent is faster with large pieces than with Shoal's 64 KiB, so it gets a torrent of its own. */
const RIVAL_PIECE = MIB;
const STALL_MS = 15_000;
const ROUND_TRIP_MS = 20;

/** Both run in a tab, and return times since the page began to load. Both keep the file in OPFS. */
const TAKERS = {
  "shoal-peer": async ([magnet, trackers]) => {
    let first;
    await start(magnet, { trackers });
    window.taken = () => swarm.getStats().bytes;
    await swarm.downloadAll((bytes) => {
      first ??= { firstMs: performance.now(), firstBytes: bytes };
    });
    const doneMs = performance.now();
    const hash = await hashOf(await swarm.read());
    await swarm.leave();
    await (await import("/peer/index.js")).clearStorage();
    return { ...first, doneMs, hash };
  },
  webtorrent: async ([magnet, announce]) => {
    let first;
    const torrent = (await startWebTorrent()).add(magnet, { announce });
    window.taken = () => torrent.received;
    torrent.once("verified", () => {
      first = { firstMs: performance.now(), firstBytes: torrent.pieceLength };
    });
    await new Promise((resolve) => torrent.on("done", resolve));
    const doneMs = performance.now();
    const hash = await hashOf(await torrent.files[0].arrayBuffer());
    await new Promise((resolve) => torrent.destroy({ destroyStore: true }, resolve));
    return { ...first, doneMs, hash };
  },
};

async function race(mib, rounds) {
  const file = makeFile("model.bin", mib * MIB);
  const [site, browser] = [await lab.startSite(), await lab.startBrowser()];
  const [forNode, forTabs] = [await lab.startTracker(), await lab.startTracker()];

  /** A transfer of webtorrent that stands still is begun anew, and only its count goes into the report. */
  async function transfer(taker, magnet, tracker, child, stalls = 0) {
    const before = child?.seconds;
    const tab = await Tab.open(browser, site);
    const running = tab.run(TAKERS[taker], [magnet, [tracker]]);
    let result;
    for (let seen = -1, taken = 0; !result && taken > seen; ) {
      result = await Promise.race([running, delay(STALL_MS)]);
      [seen, taken] = [taken, await tab.run(() => window.taken?.() ?? 0)];
    }
    await tab.page.close();
    if (result) return { ...result, stalls, seederSeconds: child && child.seconds - before };
    assert(taker === "webtorrent" && stalls < 3, `a transfer to ${taker} stands still`);
    return transfer(taker, magnet, tracker, child, stalls + 1);
  }

  async function run(race, sides) {
    // Round 0 warms the seeders up. The sides take turns to go first.
    for (let round = 0; round <= rounds; round++) {
      for (const { seeder, taker, magnet, tracker, child } of round % 2 ? sides.toReversed() : sides) {
        const { hash, ...times } = await transfer(taker, magnet, tracker, child);
        assert.equal(hash, file.hash, `${taker} took other bytes from ${seeder}`);
        console.log(JSON.stringify({ race, round, seeder, taker, ...times }));
      }
    }
  }

  const node = await lab.startSeeder(file.name);
  const rival = new lab.Child([process.execPath, fileURLToPath(import.meta.url), "seed", file.name, forNode.url]);
  const [rivalMagnet] = await rival.says(/magnet:\S+/);
  await lab.until(() => Object.keys(forNode.server.torrents).length > 0);
  const ours = { magnet: bare(node.magnet), taker: "shoal-peer" };
  const theirs = { magnet: bare(rivalMagnet), taker: "webtorrent", seeder: "webtorrent" };
  await run("node to tab", [
    { ...ours, seeder: "Shoal", tracker: node.tracker, child: node },
    { ...theirs, tracker: forNode.url, child: rival },
  ]);
  await rival.stop();

  // The seeding tabs have an origin of their own, or webtorrent would find the file in OPFS.
  const elsewhere = site.replace("127.0.0.1", "localhost");
  // Our seeding tab takes the file from the node, since that gives it the SHA-256 hashes too.
  const giver = await (await Tab.open(browser, elsewhere)).join(ours.magnet, { trackers: [node.tracker, forTabs.url] });
  await giver.run(() => swarm.downloadAll());
  await node.stop();
  await (await Tab.open(browser, elsewhere)).run(
    async ([name, options]) => {
      const bytes = new File([await (await fetch(`/files/${name}`)).blob()], name);
      const client = await startWebTorrent();
      await new Promise((seeds) => client.seed(bytes, options, seeds));
    },
    [file.name, { announce: [forTabs.url], pieceLength: RIVAL_PIECE }],
  );
  const tabs = [
    { ...ours, seeder: "shoal-peer", tracker: forTabs.url },
    { ...theirs, tracker: forTabs.url },
  ];
  await run("tab to tab", tabs);
  await lab.startLink(ROUND_TRIP_MS);
  await run(`tab to tab, ${ROUND_TRIP_MS} ms apart`, tabs);
  await browser.close();
  process.exit();
}

const [first, ...rest] = process.argv.slice(2);
if (first === "seed") {
  // Where its own offers cross a tab's, webtorrent drops both connections.
  const options = { announce: [rest[1]], pieceLength: RIVAL_PIECE, getAnnounceOpts: () => ({ numwant: 0 }) };
  (await lab.startWebTorrent()).seed(rest[0], options, ({ magnetURI }) => console.log(magnetURI));
} else await race(Number(first), Number(rest[0]));
