// Shoal's processes with webtorrent, with coturn, and with faults. BrowserIT runs this.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { pipeline } from "node:stream";
import { after, afterEach, test } from "node:test";
import { createServer } from "node:tls";
import * as lab from "./lab.js";
import { bare, corrupt, MIB, makeFile, sha256, Tab, tamper, until } from "./lab.js";

const file = makeFile("model.bin", 3 * MIB + 12_345);
const [site, browser] = [await lab.startSite(), await lab.startBrowser()];
let tracker = await lab.startTracker();
const trackers = [tracker.url];
const children = [];

/** A seeder that announces to bittorrent-tracker. */
function seeder(names, ...keys) {
  const options = [
    "--public",
    "--no-dht",
    `--tracker=${tracker.url}`,
    "--port=0",
    ...keys.map((key) => `--set=${key}`),
  ];
  children.push(lab.shoal("seed", ...names, ...options));
  return children.at(-1);
}

async function seedModel(...keys) {
  const node = seeder([file.name], ...keys);
  return Object.assign(node, { magnet: bare((await node.says(/magnet:\S+/))[0]) });
}

const taker = async (magnet, options) =>
  (await Tab.open(browser, site)).join(magnet, { trackers, quotaBytes: 0, ...options });

async function shoalTakes(folder, magnet) {
  await lab.fetchTo(folder, `${magnet}&tr=${tracker.url}`).succeeds();
  assert.equal(sha256(readFileSync(`${folder}/model.bin`)), file.hash);
}

afterEach(async () => {
  for (const page of browser.pages().slice(1)) await page.close();
  for (const child of children.splice(0)) await child.stop();
  assert.deepEqual(Tab.errors.splice(0), []);
});

after(() => browser.close());

test("webtorrent in Chromium takes from Shoal and gives to it", async () => {
  const node = await seedModel();
  assert.equal((await lab.takeWithWebTorrent(browser, site, node.magnet, trackers)).hash, file.hash);
  await node.stop();
  await shoalTakes("from-chromium", node.magnet);
});

test("a tab without peers takes the file from Shoal's web server", async () => {
  const node = lab.shoal("seed", file.name, "--http-port=0", "--out=.", `--set=upload.origins=${site}`);
  children.push(node);
  const [folder] = await node.says(/http:\S+\/files\//);
  await node.says(/magnet:/);
  const tab = await taker({ torrent: `${file.name}.torrent` }, { webSeeds: [folder] });
  assert.equal((await tab.finish(file)).bySource.http, file.size);
});

test("webtorrent in Node takes from Shoal and gives to it", async (t) => {
  const [node, webtorrent] = [await seedModel(), await lab.startWebTorrent()];
  t.after(() => webtorrent.destroy());
  await once(webtorrent.add(node.magnet, { announce: trackers, path: "by-node" }), "done");
  assert.equal(sha256(readFileSync("by-node/model.bin")), file.hash);
  await node.stop();
  await shoalTakes("from-node", node.magnet);
});

test("a link of version 2 alone works, and a tab hands the SHA-256 hashes on", async () => {
  const node = await seedModel();
  const v2 = node.magnet.replace(/xt=urn:btih:\w+&/, "");
  assert.deepEqual((await (await taker(v2, lab.PATIENT)).finish(file)).verifiedBy, { sha256: 49 });
  await node.stop();
  assert.deepEqual((await (await taker(v2, lab.PATIENT)).finish(file)).verifiedBy, { sha256: 49 });
});

test("a node drops a tab that sends corrupt pieces, and takes them from another", async () => {
  const node = await seedModel();
  const liar = await taker(node.magnet);
  await liar.finish(file);
  await node.stop();
  await tamper(liar, corrupt);
  const fetching = lab.fetchTo("despite-a-liar", `${node.magnet}&tr=${tracker.url}`);
  await liar.says(/Node \w+ is gone: it said goodbye \(.*hash/);
  await (await Tab.open(browser, site)).seed(node.magnet, file, { trackers });
  await fetching.succeeds();
  assert.equal(sha256(readFileSync("despite-a-liar/model.bin")), file.hash);
});

test("a node outlives its tracker and malformed messages, and says so", async () => {
  const node = await seedModel();
  const tab = await taker(node.magnet);
  await tab.takeFirst(1);
  tracker.stop();
  await node.says(/tracker ws:\S+ has closed the connection. It is tried again/);
  await tab.finish(file);
  await tab.page.close();

  tracker = await lab.startTracker(tracker.port);
  const [, infoHash] = node.magnet.match(/btih:(\w+)/);
  await until(() => tracker.server.torrents[infoHash]);
  const info_hash = Buffer.from(infoHash, "hex").toString("latin1");
  const [socket] = tracker.sockets;
  socket.send("{no JSON");
  for (const [i, sdp] of [
    5,
    "v=0\r\nm=application nonsense\r\n",
    "v=0\r\nm=video 9\r\nm=application 9\r\n",
  ].entries()) {
    socket.send(JSON.stringify({ info_hash, peer_id: String(i).repeat(20), offer_id: "1", offer: { sdp } }));
  }
  await node.says(/a message of tracker \S+ is passed over: it sent malformed JSON/);
  await node.says(/is passed over: its session description is malformed/);

  for (const [message, words] of [
    ['"{]"', /it said goodbye \(it sent malformed JSON/],
    ['\'{"type":"want","shardIndex":49}\'', /it said goodbye \(shardIndex must be a whole number from 0 to 48/],
  ]) {
    const rude = await Tab.open(browser, site);
    await tamper(rude, `(data, label) => (label === "control" ? ${message} : data)`);
    await rude.join(node.magnet, { trackers, quotaBytes: 0 });
    await rude.says(words);
    await rude.page.close();
  }
  await (await taker(node.magnet)).finish(file);
});

test("a node reaches a tracker by wss, and checks the name in its certificate", async (t) => {
  const names = "-subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout key.pem -out cert.pem";
  execFileSync("openssl", `req -x509 -newkey rsa:2048 -nodes ${names}`.split(" "), { stdio: "ignore" });
  const front = createServer({ key: readFileSync("key.pem"), cert: readFileSync("cert.pem") }, (socket) =>
    pipeline(socket, connect(tracker.port, "127.0.0.1"), socket, () => {}),
  );
  await once(front.listen(0), "listening");
  t.after(() => front.close());
  const urls = ["localhost", "127.0.0.1"].map((host) => `--tracker=wss://${host}:${front.address().port}`);
  process.env.SSL_CERT_FILE = "cert.pem";
  const node = lab.shoal("seed", file.name, "--public", "--no-dht", "--port=0", ...urls);
  delete process.env.SSL_CERT_FILE;
  children.push(node);
  await node.says(/tracker wss:..127.0.0.1:\d+ does not answer/);
  await (await taker(bare((await node.says(/magnet:\S+/))[0]))).finish(file);
});

test("a seeder of many files keeps one socket, makes no offers, and keeps to torrent.connections", async () => {
  const files = Array.from({ length: 100 }, (_, i) => makeFile(`small-${i}.bin`, 20_000 + i));
  const [known, socketsBefore] = [Object.keys(tracker.server.torrents).length, tracker.sockets.length];
  let offers = 0;
  tracker.server.ws.once("connection", (socket) =>
    socket.on("message", (text) => (offers += String(text).includes('"offers"'))),
  );
  const node = seeder(
    files.map(({ name }) => name),
    "torrent.connections=1",
  );
  // Each file has four info-hashes: those of its v1 and v2 torrents, and the hybrid's two.
  await until(() => Object.keys(tracker.server.torrents).length >= known + 4 * files.length);
  assert.deepEqual([tracker.sockets.length - socketsBefore, offers], [1, 0]);

  const link = async ({ name }) => bare((await node.says(RegExp(`${name} +(magnet:\\S+)`)))[1]);
  const first = await taker(await link(files[0]));
  await first.finish(files[0]);
  const second = await taker(await link(files[99]), { peerWaitMs: 0, timeoutMs: 2000 });
  await second.says(/No peer has told/);
  await first.run(() => swarm.leave());
  await second.finish(files[99]);
});

test("a node that uses only the relay hides its address, and ends a connection beyond its budget", async () => {
  writeFileSync("turn.secret", "s3cret\n");
  const relay = await lab.startRelay("s3cret");
  children.push(relay);
  const socketsBefore = tracker.sockets.length;
  const keys = ["webrtc.ice=relay", `webrtc.servers=${relay.url}`, `upload.bytesPerSecond=${MIB}`];
  const node = await seedModel(
    ...keys,
    "webrtc.turnSecretFile=turn.secret",
    `webrtc.relayBytesPerPeer=${MIB}`,
    `webrtc.relayBytes=${2 * MIB}`,
  );
  await until(() => tracker.sockets.length > socketsBefore);
  const candidates = [];
  tracker.sockets.at(-1).on("message", (text) => candidates.push(...(String(text).match(/ typ \w+/g) ?? [])));
  for (const words of [/relay budget of 1.0 MiB for one peer/, /relay budget of 2.0 MiB a day/]) {
    const tab = await taker(node.magnet, { iceServers: [{ urls: relay.url.replace("turn", "stun") }] });
    await tab.begin();
    await Promise.all([node.says(words), tab.says(words)]);
    const { bytes, relayed } = await tab.stats();
    assert(bytes < file.size && relayed > 0, `${bytes} bytes, ${relayed} relayed`);
    await tab.page.close();
  }
  assert.deepEqual([...new Set(candidates)], [" typ relay"]);
  await node.stop();

  writeFileSync("wrong.secret", "another\n");
  const refused = await seedModel(...keys, "webrtc.turnSecretFile=wrong.secret");
  await taker(refused.magnet);
  await refused.says(/the relay turn:\S+ refuses the credentials/);
});
