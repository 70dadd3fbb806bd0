// shoal-peer among tabs, with webtorrent, bittorrent-tracker, Doppler and coturn, and no Shoal process. BrowserIT runs this.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, afterEach, beforeEach, test } from "node:test";
import * as lab from "./lab.js";
import { corrupt, HOST, MIB, makeFile, sha256, Tab, tamper, until } from "./lab.js";

const PIECE = 65_536;
const site = await lab.startSite();
const browser = await lab.startBrowser();
const webtorrent = await lab.startWebTorrent();
const file = makeFile("model.bin", 3 * MIB + 12_345);
const torrent = await describe(file.name, "model.torrent");
const source = { torrent: "model.torrent" };
const magnet = `magnet:?xt=urn:btih:${torrent.infoHash}`;
let tracker;
let trackers;

/** webtorrent writes the .torrent file, so that its form is not our own idea. */
async function describe(path, name) {
  const made = await new Promise((resolve) => webtorrent.seed(path, { announce: [], pieceLength: PIECE }, resolve));
  writeFileSync(name, made.torrentFile);
  await webtorrent.remove(made);
  return made;
}

const open = () => Tab.open(browser, site);
const seeder = async (options, what = source) => (await open()).seed(what, file, { trackers, ...options });
const taker = async (options, what = magnet) => (await open()).join(what, { trackers, quotaBytes: 0, ...options });

beforeEach(async () => {
  tracker = await lab.startTracker();
  trackers = [tracker.url];
});

afterEach(async () => {
  for (const page of browser.pages().slice(1)) await page.close();
  for (const each of [...webtorrent.torrents]) await webtorrent.remove(each);
  tracker.stop();
  assert.deepEqual(Tab.errors.splice(0), []);
});

after(() => browser.close());

test("a tab takes a magnet link's file from a tab, and hands it on", async () => {
  const first = await seeder();
  const second = await taker({ trackers: ["ws://127.0.0.1:1", tracker.url] });
  const events = second.run(async () => {
    const seen = { shards: new Set(), progress: [] };
    swarm.on("shard", (index, source) => seen.shards.add(`${index} ${source}`));
    await swarm.downloadAll((...both) => seen.progress.push(both));
    return { shards: [...seen.shards], last: seen.progress.at(-1), holders: swarm.getPeersWithShard(7).length };
  });
  const { bySource, verifiedBy } = await second.finish(file);
  assert.equal(bySource.tab, file.size);
  assert.deepEqual(verifiedBy, { sha1: 49 });
  const { shards, last, holders } = await events;
  assert.deepEqual([shards.length, shards.includes("48 p2p"), last, holders], [49, true, [file.size, file.size], 1]);
  await second.says(/Tracker ws:..127.0.0.1:1: it does not answer/);

  await first.run(() => swarm.leave());
  await second.says(/Tab \w+ is gone: it said goodbye/);
  await (await taker(lab.PATIENT)).finish(file);
  assert.equal((await second.stats()).uploaded, file.size);
});

test("a tab sends no more than its credit, and all to a peer that grants none", async () => {
  const giver = await seeder(lab.PATIENT);
  const stingy = await taker({ trackers: [], ...lab.PATIENT }, source);
  await tamper(stingy, (data) => (String(data).includes('"credit"') ? '{"type":"credit","bytes":100000}' : data));
  await lab.introduce(stingy, giver);
  await stingy.begin();
  await stingy.until(({ bytes }) => bytes >= 2 * PIECE);

  const boundless = await taker({ trackers: [], peerExchange: false, ...lab.PATIENT }, source);
  await tamper(boundless, (data) => (String(data).includes('"credit"') ? undefined : data));
  await lab.introduce(boundless, giver);
  await boundless.finish(file);
  assert.equal((await stingy.stats()).bytes, 2 * PIECE);
  const sockets = () => execFileSync("ss", ["--udp", "--all", "--memory", "--processes"], { encoding: "utf8" });
  await until(() =>
    Array.from(sockets().matchAll(/chrom.*\s+skmem:\(r\d+,rb(\d+)/g)).some(([, size]) => size > 400_000),
  );
});

test("webtorrent in Chromium takes from a tab and gives to one", async () => {
  const first = await seeder();
  const { hash } = await lab.takeWithWebTorrent(browser, site, magnet, trackers);
  assert.equal(hash, file.hash);
  await first.page.close();
  assert.equal((await (await taker()).finish(file)).bySource.webtorrent, file.size);
});

test("webtorrent in Node takes from a tab and gives to one", async () => {
  const first = await seeder();
  await once(webtorrent.add(magnet, { announce: trackers, path: "taken" }), "done");
  assert.equal(sha256(readFileSync("taken/model.bin")), file.hash);
  await first.page.close();
  assert.equal((await (await taker()).finish(file)).bySource.webtorrent, file.size);
});

test("corrupt pieces of a tab, of webtorrent and of a web seed are fetched elsewhere", async () => {
  writeFileSync(
    "rotten.bin",
    file.bytes.map((byte) => byte ^ 1),
  );
  await tamper(await seeder(), corrupt);
  const foreign = await open();
  await tamper(foreign, corrupt);
  await foreign.run(
    async ([announce, pieceLength]) => {
      const bytes = await (await fetch("/files/model.bin")).blob();
      const client = await startWebTorrent();
      await new Promise((seeds) => client.seed(new File([bytes], "model.bin"), { announce, pieceLength }, seeds));
    },
    [trackers, PIECE],
  );
  const tab = await taker({ webSeeds: ["/files/rotten.bin"] }, source);
  await tab.begin();
  for (const culprit of ["Tab", "WebTorrent peer", "Web seed"]) await tab.says(RegExp(`^${culprit} .*corrupt shard`));
  assert.equal((await tab.stats()).bytes, 0);
  await tab.says(/No peer or web seed gives the missing shards/);
  await seeder();
  await tab.finish(file);
});

test("peers come first, and HTTP brings what a peer that leaves in a piece had not sent", async () => {
  const first = await seeder();
  const tab = await taker({ webSeeds: ["/files/"], peerWaitMs: 60_000, ...lab.PATIENT });
  await tab.takeFirst(4);
  assert.equal((await tab.stats()).bySource.http, 0);
  // From now on it sends half of each piece, and then it closes its channel.
  await first.run(() => {
    const { send } = RTCDataChannel.prototype;
    RTCDataChannel.prototype.send = function (data) {
      send.call(this, this.label === "bulk" ? data.subarray(0, data.length >> 1) : data);
      if (this.label === "bulk") this.close();
    };
  });
  await tab.begin();
  await tab.says(/Tab \w+ is gone: it left/);
  await first.page.close();
  const { bySource } = await tab.finish(file);
  assert(bySource.http > 0 && bySource.tab + bySource.http === file.size, JSON.stringify(bySource));
});

test("a channel that closes in silence loses its pieces to another peer", async () => {
  const first = await seeder();
  const tab = await taker({ timeoutMs: 1000, silenceMs: 4000 });
  await tab.takeFirst(1);
  await tamper(first, (data, label) => (label === "bulk" ? undefined : data));
  // The download rests after one stall, since three would end the connection before the silence does.
  await tab.run(() => {
    const download = new AbortController();
    swarm.on("warning", (line) => line.includes("sent nothing") && download.abort());
    swarm.downloadAll(undefined, download).catch(() => {});
  });
  await tab.says(/sent nothing for 1 s. Others are asked/);
  await tamper(first, () => undefined);
  await tab.says(/is gone: it was silent for 4 s/);
  await seeder();
  await tab.finish(file);
});

test("a transfer outlives its tracker, and newcomers are found when that is back", async () => {
  const first = await seeder();
  const tab = await taker();
  await tab.takeFirst(1);
  tracker.stop();
  await tab.says(/Tracker .* does not answer, and is tried again/);
  await tab.finish(file);
  await first.page.close();
  tracker = await lab.startTracker(tracker.port);
  await (await taker()).finish(file);
});

test("tabs meet through a common peer after the tracker has died, unless one declines", async () => {
  const [giver, middle] = [await seeder(), await taker({ uploadBytesPerSecond: 0 })];
  await middle.until(({ peers }) => peers.length === 1);
  tracker.stop();
  const [shy, late] = [await taker({ peerExchange: false }), await taker()];
  for (const tab of [shy, late]) await lab.introduce(tab, middle);
  await late.finish(file);
  assert.equal((await giver.stats()).uploaded, file.size);
  assert.deepEqual((await shy.stats()).peers, ["tab"]);
});

test("a peer that only takes is named, and holds nothing up", async () => {
  const leech = await open();
  await leech.join(source, { trackers, quotaBytes: 0 });
  await tamper(leech, (data, label) => (label === "bulk" ? undefined : data));
  const tab = await taker({ timeoutMs: 1000 }, source);
  const add = (each, index) =>
    each.run(
      ([i, bytes]) => swarm.addShard(i, Uint8Array.from(bytes)),
      [index, [...file.bytes.subarray(index * PIECE, (index + 1) * PIECE)]],
    );
  await add(leech, 0);
  await add(tab, 1);
  await leech.begin();
  await leech.until(({ bytes }) => bytes === 2 * PIECE);
  await tab.begin();
  await tab.says(/Tab \w+ only takes, and gave nothing for 1 s/);
  await seeder();
  await Promise.all([tab.finish(file), leech.finish(file)]);
});

test("a reload goes on where it stood, and stored bytes are verified again", async () => {
  const first = await seeder();
  const tab = await taker({ quotaBytes: 8 * MIB });
  await tab.takeFirst(8);
  await tab.page.reload();
  await tab.join(magnet, { trackers });
  const { bySource } = await tab.finish(file);
  assert.deepEqual([bySource.local, bySource.tab], [8 * PIECE, file.size - 8 * PIECE]);

  await first.page.close();
  await tab.run(async () => {
    await swarm.leave();
    const folder = await (await navigator.storage.getDirectory()).getDirectoryHandle("shoal-peer");
    const handle = await folder.getFileHandle(`${swarm.infoHash}-0`);
    const writer = await handle.createWritable({ keepExistingData: true });
    await writer.write({ type: "write", position: 10_000, data: "rot" });
    await writer.close();
  });
  await tab.join(magnet, { webSeeds: ["/files/model.bin"] });
  const again = await tab.finish(file);
  assert(again.bySource.http > 0 && again.bySource.http <= PIECE);
  assert.match(again.said.join(), /A stored shard no longer matches its hash/);
  await tab.run(async () => {
    await swarm.leave();
    await (await import("/peer/index.js")).clearStorage();
  });
});

test("a full OPFS is said, and the file still arrives", async () => {
  const webSeeds = ["/files/model.bin"];
  const tab = await open();
  const devtools = await browser.newCDPSession(tab.page);
  const { usage } = await devtools.send("Storage.getUsageAndQuota", { origin: site });
  await devtools.send("Storage.overrideQuotaForOrigin", { origin: site, quotaSize: usage + MIB });
  await tab.join(source, { webSeeds });
  assert.match((await tab.finish(file)).said.join(), /storage is full: the browser grants no more room/);
  await tab.run(() => swarm.leave());
  await devtools.send("Storage.overrideQuotaForOrigin", { origin: site });

  await tab.join(source, { webSeeds, quotaBytes: 2 * MIB, memoryBytes: 0 });
  assert.match(
    await tab.run(() => swarm.downloadAll().catch(({ code, message }) => `${code} ${message}`)),
    /^full There is no room/,
  );
  await tab.says(/the quota of 2 MiB is reached/);
  assert.equal(await tab.run(async () => hashOf(await swarm.read())), file.hash);
  assert((await tab.stats()).bytes <= 2 * MIB);
  await tab.run(() => swarm.leave());

  // Another swarm takes the room of the one that no tab is in.
  const other = makeFile("other.bin", MIB);
  const manifest = { hashAlgorithm: "sha256", shards: [{ filename: other.name, size: MIB, hash: other.hash }] };
  await tab.join(manifest, { webSeeds: ["/files"], quotaBytes: 2 * MIB, memoryBytes: 0 });
  await tab.finish(other);
  const kept = await tab.run(async () =>
    Array.fromAsync((await (await navigator.storage.getDirectory()).getDirectoryHandle("shoal-peer")).keys()),
  );
  assert.deepEqual(kept, [`${await tab.run(() => swarm.infoHash)}-0`]);
});

test("malformed JSON, SDP and bencode are said, and end only the connection that carried them", async () => {
  const tab = await taker();
  await tab.begin();
  await until(() => tracker.server.torrents[torrent.infoHash]);
  const info_hash = Buffer.from(torrent.infoHash, "hex").toString("latin1");
  for (const socket of tracker.sockets) {
    socket.send("{no JSON");
    socket.send(JSON.stringify({ action: "announce", info_hash, peer_id: "short", offer_id: "1", offer: {} }));
    const offer = { type: "offer", sdp: "v=0\r\nnonsense" };
    socket.send(JSON.stringify({ action: "announce", info_hash, peer_id: "x".repeat(20), offer_id: "1", offer }));
  }
  await tab.says(/Tracker .*: it sent malformed JSON/);
  await tab.says(/Tracker .*: it passed on a malformed offer/);
  await tab.says(/was not reached: its offer is malformed/);

  const badJson = await open();
  await tamper(badJson, (data, label) => (label === "control" ? "{]" : data));
  await badJson.join(magnet, { trackers, quotaBytes: 0 });
  await tab.says(/is gone: it sent malformed JSON/);
  await badJson.page.close();

  const badBencode = await open();
  await tamper(badBencode, (data, label) =>
    label === "wire" && data[0] !== 19 ? Uint8Array.of(0, 0, 0, 5, 20, 0, 100, 57, 58) : data,
  );
  await badBencode.join(magnet, { trackers, quotaBytes: 0 });
  await tab.says(/is gone: malformed bencode/);
  await badBencode.page.close();

  await seeder();
  await tab.finish(file);
});

test("what a page passes in is checked, and the error tells the remedy", async () => {
  const tab = await open();
  const errors = await tab.run(async (magnet) => {
    const { P2PSwarm } = await import("/peer/index.js");
    const shards = [{ size: 1, hash: "0".repeat(64) }];
    const attempts = [
      () => new P2PSwarm("https://example.test/model"),
      () => new P2PSwarm(magnet.slice(0, -1)),
      () => new P2PSwarm(new TextEncoder().encode("d4:infod")),
      () => new P2PSwarm(new TextEncoder().encode("d4:infod6:lengthi5e12:piece lengthi0e6:pieces0:ee")).join(),
      () => new P2PSwarm({ hashAlgorithm: "blake3", shards }),
      () => new P2PSwarm({ hashAlgorithm: "md5", shards }),
      () => new P2PSwarm(magnet, { maxPeers: "many" }),
      () => new P2PSwarm(magnet).generate({ prompt: "Hello" }),
      () => new P2PSwarm({ hashAlgorithm: "sha256", shards }, { quotaBytes: 0 }).requestShard(0),
      () => new P2PSwarm({ hashAlgorithm: "sha256", shards }, { quotaBytes: 0 }).addShard(0, Uint8Array.of(1)),
    ];
    return Promise.all(
      attempts.map((attempt) =>
        Promise.try(attempt).then(
          () => "taken",
          ({ code }) => code,
        ),
      ),
    );
  }, magnet);
  assert.equal(
    errors.join(" "),
    "malformed malformed malformed malformed unsupported malformed malformed unsupported unavailable corrupt",
  );

  const pasted = [` <${magnet.toUpperCase()}&amp;dn=100%>\r\n`, `"${magnet.slice(0, 30)}\n${magnet.slice(30)}"`];
  for (const link of [...pasted, "magnet:?xt=urn:btih:AAAQEAYEAUDAOCAJBIFQYDIOB4IBCEQT"]) {
    await tab.join(link, { quotaBytes: 0 });
    const expected = pasted.includes(link) ? torrent.infoHash : "000102030405060708090a0b0c0d0e0f10111213";
    assert.equal(await tab.run(() => swarm.infoHash), expected);
  }

  const insecure = await Tab.open(browser, site.replace("127.0.0.1", HOST));
  await assert.rejects(insecure.join(magnet), /no secure context.*https or on localhost/);
});

test("two tabs connect by a copied offer and answer", async () => {
  const [first, second] = [await seeder({ trackers: [] }), await taker({ trackers: [] })];
  const offer = await first.run(async () => {
    window.invitation = await swarm.createOffer();
    return invitation.offer;
  });
  await assert.rejects(
    second.run((text) => swarm.answerOffer(text), offer.slice(0, 200)),
    /offer is cut off/,
  );
  const answer = await second.run((text) => swarm.answerOffer(text), offer.replace(/.{72}/g, "$&\r\n"));
  await first.run((text) => invitation.accept(text), answer);
  await second.finish(file);
});

test("the tab that answers sends nothing on the wire before it has heard the other, since Chromium may lose that", async () => {
  const [first, second] = [await seeder({ trackers: [] }), await taker({ trackers: [] })];
  await second.run(() => {
    const { set } = Object.getOwnPropertyDescriptor(RTCPeerConnection.prototype, "ondatachannel");
    Object.defineProperty(RTCPeerConnection.prototype, "ondatachannel", {
      set(handler) {
        set.call(this, (event) => {
          event.channel.send = () => said.push("too early");
          event.channel.addEventListener("message", () => delete event.channel.send);
          handler(event);
        });
      },
    });
  });
  await lab.introduce(first, second);
  await second.until(({ size, said }) => size > 0 || said.includes("too early"));
  assert.equal((await second.stats()).size, file.size);
});

test("a peer that answers pings but sends no handshake loses its place", async () => {
  const mute = await open();
  await tamper(mute, (data, label) => (label === "wire" ? undefined : data));
  await mute.join(magnet, { trackers, quotaBytes: 0, ...lab.PATIENT });
  await (await taker({ silenceMs: 2000 })).says(/is gone: it sent no handshake for 2 s/);
});

test("TrackerClient carries a page's own offers and answers", async () => {
  const outcome = await (await open()).run(
    async ([url, infoHash]) => {
      const { TrackerClient } = await import("/peer/index.js");
      const [one, other] = [new TrackerClient(url, infoHash), new TrackerClient(url, infoHash)];
      one.on("peer", (peer, offer) => peer.respond({ type: "answer", sdp: `to ${offer.sdp}` }));
      await new Promise((known) => one.on("update", known).announce());
      const [{ answer }] = await other.announce([{ type: "offer", sdp: "this offer" }]);
      await Promise.all([one.close(), other.close()]);
      return answer.sdp;
    },
    [tracker.url, torrent.infoHash],
  );
  assert.equal(outcome, "to this offer");
});

/** Runs in a tab: unmodified Doppler loads shard 0 by its loader and shard 1 by its transport, and checks both itself. */
async function loadWithDoppler(manifest) {
  const { p2pTransport, shardLoader } = await import("/peer/index.js");
  const doppler = "/node_modules/doppler-gpu/src";
  const { DopplerLoader } = await import(`${doppler}/loader/doppler-loader.js`);
  const { downloadShard } = await import(`${doppler}/experimental/distribution/shard-delivery.js`);
  const loader = new DopplerLoader();
  loader.setCustomShardLoader(shardLoader(swarm, manifest), { verify: true });
  loader.shardCache.setManifest(manifest);
  const first = await loader.shardCache.load(0);
  const deliver = (index) =>
    downloadShard(`${location.origin}/files/rdrr`, index, manifest.shards[index], {
      algorithm: manifest.hashAlgorithm,
      expectedManifestVersionSet: "v1",
      sourceOrder: ["p2p", "http"],
      distributionConfig: { p2p: { enabled: true, timeoutMs: 60_000, transport: p2pTransport(swarm) } },
    });
  const [second, third] = [await deliver(1), await deliver(2)];
  return { hashes: [await hashOf(first), await hashOf(second.buffer)], sources: [second.source, third.source] };
}

mkdirSync("rdrr", { recursive: true });
const shards = [0, 1, 2].map((index) => makeFile(`rdrr/shard_${index}.bin`, MIB / 2 + index));
const manifestOf = (hashAlgorithm, hashes) => ({
  modelId: "tiny",
  hashAlgorithm,
  shards: shards.map(({ size }, index) => ({ index, filename: `shard_${index}.bin`, size, hash: hashes[index] })),
});

test("Doppler loads a BLAKE3 manifest's shards from a tab, and by HTTP the one that no peer has", async () => {
  const [giver, tab] = [await open(), await open()];
  const hashing = "/node_modules/doppler-gpu/src/storage/shard-manager.js";
  const hashes = await giver.run(
    async ([hashing, names]) => {
      const { computeHash } = await import(hashing);
      return Promise.all(
        names.map(async (name) => computeHash(await (await fetch(`/files/${name}`)).bytes(), "blake3")),
      );
    },
    [hashing, shards.map(({ name }) => name)],
  );
  const manifest = manifestOf("blake3", hashes);
  const join = async ([hashing, manifest, options]) =>
    start(manifest, { ...options, computeHash: (await import(hashing)).computeHash });
  await giver.run(join, [hashing, manifest, { trackers, webSeeds: ["/files/rdrr"], quotaBytes: 0 }]);
  await giver.run(async () => void (await Promise.all([swarm.requestShard(0), swarm.requestShard(1)])));
  await tab.run(join, [hashing, manifest, { trackers, quotaBytes: 0 }]);
  await until(() => tab.run(() => swarm.getPeersWithShard(1).length));
  assert.deepEqual(await tab.run(loadWithDoppler, manifest), {
    hashes: [shards[0].hash, shards[1].hash],
    sources: ["p2p", "http"],
  });
  assert.deepEqual((await tab.stats()).verifiedBy, { blake3: 2 });
});

test("Doppler loads its shards from a torrent of their folder", async () => {
  await describe("rdrr", "rdrr.torrent");
  const tab = await taker({ webSeeds: ["/files/"] }, { torrent: "rdrr.torrent" });
  const manifest = manifestOf(
    "sha256",
    shards.map(({ hash }) => hash),
  );
  assert.deepEqual(await tab.run(loadWithDoppler, manifest), {
    hashes: [shards[0].hash, shards[1].hash],
    sources: ["p2p", "p2p"],
  });
});

test("generation goes to the fastest peer, on to the next, and then to the fallback", async () => {
  /** It writes one word and then does what its name says. Its pongs come so much later. */
  const offer = async (name, delay) => {
    const tab = await open();
    await tab.run(
      ([magnet, trackers, name, delay]) => {
        const { send } = RTCDataChannel.prototype;
        RTCDataChannel.prototype.send = function (data) {
          if (String(data).includes('"pong"'))
            setTimeout(() => this.readyState === "open" && send.call(this, data), delay);
          else send.call(this, data);
        };
        async function* generate({ prompt }, signal) {
          yield ` ${name}(${prompt.split(" ").length})`;
          if (name === "fails") throw new Error("its GPU is lost");
          await new Promise((resolve) => signal.addEventListener("abort", resolve));
          window.wasCancelled = true;
        }
        return start(magnet, { trackers, quotaBytes: 0, offerGeneration: { models: ["tiny"], generate } });
      },
      [magnet, trackers, name, delay],
    );
    return tab;
  };
  await offer("fails", 1000);
  const hanging = await offer("hangs", 0);
  await seeder();
  const tab = await taker({ remoteGeneration: true });
  await until(() => tab.run(() => swarm.getPeers().filter(({ latencyMs }) => latencyMs >= 0).length === 3));
  const fastest = await hanging.run(() => swarm.peerId);
  await until(() => tab.run((id) => swarm.getFastestPeer("tiny").id === id, fastest));
  const text = await tab.run(async () => {
    async function* fallback({ prompt, maxTokens }) {
      yield ` http(${prompt.split(" ").length}, ${maxTokens})`;
    }
    const tokens = await Array.fromAsync(
      swarm.generate({ modelId: "tiny", prompt: "Once", maxTokens: 9 }, { fallback }),
    );
    return tokens.map(({ text }) => text).join("");
  });
  assert.equal(text, " hangs(1) fails(2) http(3, 7)");
  await tab.says(/did not finish the answer: no token came for 10 s/);
  await tab.says(/did not finish the answer: its GPU is lost/);
  await until(() => hanging.run(() => window.wasCancelled));
});

test("relayed bytes are counted, and a connection ends beyond its budget", async (t) => {
  const relay = await lab.startRelay("secret");
  t.after(() => relay.stop());
  const through = (seconds) => {
    const username = `${Math.floor(Date.now() / 1000) + seconds}:tab`;
    const credential = createHmac("sha1", "secret").update(username).digest("base64");
    return { iceTransportPolicy: "relay", iceServers: [{ urls: relay.url, username, credential }] };
  };
  const directFirst = { ...through(600), iceTransportPolicy: "all" };
  const giver = await seeder({ ...directFirst, uploadBytesPerSecond: MIB });
  const within = await taker(through(600));
  await within.finish(file);
  for (const tab of [within, giver]) await tab.until(({ relayed }) => relayed > file.size && relayed < 2 * file.size);
  await within.page.close();

  for (const [limit, words] of [
    ["relayBytesPerPeer", /is gone: the relay budget of 0.5 MiB for one peer is spent/],
    ["relayBytes", /is gone: the relay budget of 0.5 MiB is spent/],
  ]) {
    const beyond = await taker({ ...through(600), [limit]: MIB / 2 });
    await beyond.begin();
    await beyond.says(words);
    assert.deepEqual((await beyond.stats()).peers, []);
    await beyond.page.close();
  }
  await (await taker(through(-60))).says(/The relay turn:.* refused the credentials/);
  assert((await (await taker(directFirst)).finish(file)).relayed < file.size / 10);
});

test("npm pack gives a package of the module alone, without dependencies", () => {
  const folder = `${lab.REPOSITORY}/verticles/browser`;
  const [{ name, files }] = JSON.parse(execFileSync("npm", ["pack", "--json", "--offline", folder]));
  const module = readdirSync(`${folder}/peer`).map((each) => `peer/${each}`);
  assert.equal(name, "shoal-peer");
  assert.deepEqual(files.map(({ path }) => path).sort(), ["README.md", "package.json", ...module].sort());
  assert.equal(JSON.parse(readFileSync(`${folder}/package.json`)).dependencies, undefined);
});
