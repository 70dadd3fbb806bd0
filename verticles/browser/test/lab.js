// What the tests and the bench share: a web server, Chromium, trackers, and Shoal's processes.
// Run them through offline.sh. SHOAL_CHROMIUM is the browser, and SHOAL_COMMAND the program as a JSON list of words.

import assert from "node:assert/strict";
import { execSync, spawn } from "node:child_process";
import { createCipheriv, createHash } from "node:crypto";
import { once } from "node:events";
import { createReadStream, existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { networkInterfaces } from "node:os";
import { extname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";

export const MIB = 2 ** 20;
export const HOST = "10.88.0.1";
export const REPOSITORY = fileURLToPath(new URL("../../..", import.meta.url));

const PATIENCE_MS = 120_000;
/** Options under which a busy machine does not pass for a stalled peer. */
export const PATIENT = { timeoutMs: PATIENCE_MS / 2, silenceMs: PATIENCE_MS };
const TYPES = { ".js": "text/javascript", ".html": "text/html", ".json": "application/json" };
const ownAddresses = Object.values(networkInterfaces()).flatMap((all) => all.filter(({ family }) => family === "IPv4"));
assert(
  ownAddresses.every(({ address }) => ["127.0.0.1", HOST].includes(address)),
  "Run this through offline.sh, so that no client can reach a public server.",
);

export const sha256 = (bytes) => createHash("sha256").update(bytes).digest("hex");

/** Writes a file of the same random bytes in each run. */
export function makeFile(name, size) {
  const key = createHash("sha256").update(name).digest();
  const bytes = createCipheriv("aes-256-ctr", key, Buffer.alloc(16)).update(Buffer.alloc(size));
  writeFileSync(name, bytes);
  return { name, size, bytes, hash: sha256(bytes) };
}

/** Polls until the check returns something true, and returns that. */
export async function until(check, what = check) {
  for (const end = Date.now() + PATIENCE_MS; Date.now() < end; ) {
    const result = await check();
    if (result) return result;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  assert.fail(`waited in vain for ${typeof what === "function" && what !== check ? await what() : what}`);
}

/** Serves the module at /peer, the packages at /node_modules, and the working folder at /files, with ranges. */
export async function startSite() {
  const roots = { peer: "verticles/browser/peer", node_modules: "verticles/browser/test/node_modules" };
  const server = createServer((request, response) => {
    const [, first, ...rest] = new URL(request.url, "http://site").pathname.split("/").map(decodeURIComponent);
    const path = roots[first] ? join(REPOSITORY, roots[first], ...rest) : join(".", ...rest);
    response.setHeader("Access-Control-Allow-Origin", "*");
    if (!first) return response.setHeader("Content-Type", "text/html").end("<!doctype html><title>lab</title>");
    if (!existsSync(path) || !statSync(path).isFile()) return response.writeHead(404).end();
    const [, start, end] = request.headers.range?.match(/(\d+)-(\d+)/)?.map(Number) ?? [];
    response.writeHead(end ? 206 : 200, { "Content-Type": TYPES[extname(path)] ?? "application/octet-stream" });
    createReadStream(path, { start, end }).pipe(response);
  });
  await once(server.listen(0).unref(), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

/** It keeps its storage on disk, as a user's browser does. */
export async function startBrowser(profile = "profile", ...flags) {
  const browser = await chromium.launchPersistentContext(profile, {
    executablePath: process.env.SHOAL_CHROMIUM ?? "/usr/bin/chromium",
    args: ["--disable-gpu", "--disable-quic", ...flags],
  });
  browser.setDefaultTimeout(PATIENCE_MS);
  return browser;
}

/** Runs in each tab. A swarm that `start` has made notes its warnings in `said`. */
function equipTab() {
  window.said = [];
  window.hashOf = async (bytes) =>
    Array.from(new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)), (byte) =>
      byte.toString(16).padStart(2, "0"),
    ).join("");
  window.start = async (source, options) => {
    const { P2PSwarm } = await import("/peer/index.js");
    const bytes = source.torrent && (await (await fetch(`/files/${source.torrent}`)).arrayBuffer());
    window.swarm = new P2PSwarm(bytes ?? source, options).on("warning", (message) => said.push(message));
    await swarm.join();
  };
  window.startWebTorrent = async () => {
    const { default: WebTorrent } = await import("/node_modules/webtorrent/dist/webtorrent.min.js");
    return new WebTorrent({ dht: false, lsd: false, tracker: { rtcConfig: { iceServers: [] } } });
  };
}

export class Tab {
  /** Uncaught errors of all tabs. */
  static errors = [];

  static async open(browser, site) {
    const page = await browser.newPage();
    page.on("pageerror", (error) => Tab.errors.push(error.stack));
    await page.addInitScript(equipTab);
    await page.goto(site);
    return new Tab(page);
  }

  constructor(page) {
    this.page = page;
    this.run = page.evaluate.bind(page);
  }

  /** @param source a magnet link, a manifest, or {torrent: FILE} */
  async join(source, options = {}) {
    await this.run(([source, options]) => start(source, options), [source, options]);
    return this;
  }

  async seed(source, file, options) {
    await this.join(source, { quotaBytes: 0, ...options });
    await this.run(async (name) => swarm.seed(await (await fetch(`/files/${name}`)).blob()), file.name);
    return this;
  }

  /** Fetches only the first shards, so that what the test does next falls within the transfer. */
  takeFirst(count) {
    return this.run(async (length) => {
      await Promise.all(Array.from({ length }, (_, index) => swarm.requestShard(index, { wait: true })));
    }, count);
  }

  begin() {
    return this.run(() => void swarm.downloadAll().catch(() => {}));
  }

  /** Checks the bytes, and returns the swarm's figures. */
  async finish(file) {
    await this.begin();
    await this.until(({ bytes }) => bytes === file.size);
    assert.equal(await this.run(async (size) => hashOf(await swarm.read({ offset: 0, size })), file.size), file.hash);
    return this.stats();
  }

  stats() {
    return this.run(() => ({ ...swarm.getStats(), peers: swarm.getPeers().map(({ kind }) => kind), said }));
  }

  until(holds) {
    return until(
      async () => holds(await this.stats()),
      async () => `${holds}, with ${JSON.stringify(await this.stats())}`,
    );
  }

  says(words) {
    return this.until(({ said }) => said.some((line) => words.test(line)));
  }
}

/** Connects two tabs without a server. */
export async function introduce(first, second) {
  const offer = await first.run(async () => {
    window.invitation = await swarm.createOffer();
    return invitation.offer;
  });
  await first.run((text) => invitation.accept(text), await second.run((text) => swarm.answerOffer(text), offer));
}

/** bittorrent-tracker's server. */
export async function startTracker(port = 0) {
  const { Server } = await import("bittorrent-tracker");
  // webtorrent in Node now and then spoils a connection, and tries again only after a fifth of this interval.
  const server = new Server({ udp: false, http: false, ws: true, stats: false, interval: 50_000 });
  await new Promise((resolve) => server.listen(port, "127.0.0.1", resolve));
  const bound = server.http.address().port;
  const sockets = [];
  server.ws.on("connection", (socket) => sockets.push(socket.setMaxListeners(0)));
  const stop = () => {
    for (const socket of sockets) socket.terminate();
    server.close();
  };
  return { server, sockets, port: bound, url: `ws://127.0.0.1:${bound}`, stop };
}

/** webtorrent in this process, reachable by WebRTC alone. */
export async function startWebTorrent() {
  const { default: WebTorrent } = await import("webtorrent");
  const off = { dht: false, lsd: false, natUpnp: false, natPmp: false, utp: false, utPex: false, webSeeds: false };
  return new WebTorrent({ ...off, tracker: { rtcConfig: { iceServers: [] } } });
}

/** A program whose lines, of both outputs, can be waited for. */
export class Child {
  lines = [];

  constructor([program, ...words], env = process.env) {
    this.process = spawn(program, words, { env, stdio: ["ignore", "pipe", "pipe"] });
    this.exit = once(this.process, "close").then(([code]) => code);
    for (const output of [this.process.stdout, this.process.stderr]) {
      createInterface(output).on("line", (line) => this.lines.push(line));
    }
  }

  says(pattern) {
    return until(
      () => {
        const found = this.lines.map((line) => line.match(pattern)).find(Boolean);
        assert(found || this.process.exitCode === null, `it ended without ${pattern}:\n${this.lines.join("\n")}`);
        return found;
      },
      () => `${pattern} in:\n${this.lines.join("\n")}`,
    );
  }

  async succeeds() {
    await until(
      () => this.process.exitCode !== null,
      () => `the end of:\n${this.lines.join("\n")}`,
    );
    assert.equal(await this.exit, 0, this.lines.join("\n"));
  }

  async stop(signal = "SIGKILL") {
    this.process.kill(signal);
    await this.exit;
  }

  /** The processor time of all its threads so far. */
  get seconds() {
    const fields = readFileSync(`/proc/${this.process.pid}/stat`, "utf8").split(") ")[1].split(" ");
    return (Number(fields[11]) + Number(fields[12])) / 100;
  }
}

export const shoal = (...words) => new Child([...JSON.parse(process.env.SHOAL_COMMAND), ...words]);

/** Puts a distance between all peers of WebRTC. The bench names the cable's program in SHOAL_CABLE. */
export async function startLink(roundTripMs) {
  const cable = new Child([...JSON.parse(process.env.SHOAL_CABLE), "near", "far", `${roundTripMs / 2}`]);
  await cable.says(/^plugged in$/);
  shell(`echo 1 >/proc/sys/net/ipv4/conf/far/accept_local
    ip link set far address 02:00:00:00:00:01 up
    ip link set near up
    ip neighbour add ${HOST} lladdr 02:00:00:00:00:01 dev near
    ip route add ${HOST} dev near table 100
    ip rule add pref 1 iif lo ipproto udp lookup 100
    ip rule add pref 2 lookup local
    ip rule del pref 0`);
}

/** Limits what the connected nodes send on that link. Their sockets are bound to the address, and Chromium's are not. */
export function limitNodes(mbit) {
  shell(`tc qdisc add dev near root handle 1: htb
    tc class add dev near parent 1: classid 1:1 htb rate ${mbit}mbit burst 16k cburst 16k quantum 1514
    for port in $(ss -Hlun src ${HOST} | awk '{ sub(/.*:/, "", $4); print $4 }'); do
      tc filter add dev near parent 1: protocol ip u32 match ip sport $port 0xffff flowid 1:1
    done`);
}

const shell = (script) => execSync(`set -e; PATH=$PATH:/usr/sbin:/sbin; ${script}`);

/** coturn, with credentials from a shared secret. */
export async function startRelay(secret) {
  const flags = `-n --listening-ip=${HOST} --relay-ip=${HOST} --use-auth-secret --static-auth-secret=${secret} --realm=lab
    --no-tls --no-dtls --no-cli --no-multicast-peers --log-file=stdout --pidfile=turn.pid --userdb=turn.db`;
  const relay = new Child(["turnserver", ...flags.split(/\s+/)]);
  await until(() => readFileSync("/proc/net/udp", "utf8").includes(":0D96 "), "coturn on port 3478");
  return Object.assign(relay, { url: `turn:${HOST}:3478` });
}

/** Shoal as the tracker of a file, and its first seeder. */
export async function startSeeder(name, ...options) {
  const node = shoal("tracker", name, "--port=0", ...options);
  const [[tracker], [magnet]] = [await node.says(/ws:\/\/\S+/), await node.says(/magnet:\S+/)];
  return Object.assign(node, { magnet, tracker });
}

/** The link without its trackers, web seeds and peers. */
export const bare = (magnet) => magnet.replace(/&(tr|ws|x\.pe)=[^&]*/g, "");

export const fetchTo = (folder, link, ...options) =>
  shoal("fetch", link, `--out=${folder}`, "--public", "--no-dht", ...options);

/** Lets a function change or drop (by returning nothing) each message that a tab sends on a channel. */
export const tamper = (tab, change) =>
  tab.run(`{
    const send = RTCDataChannel.prototype.send;
    RTCDataChannel.prototype.send = function (data) {
      const changed = (${change})(data, this.label);
      if (changed) send.call(this, changed);
    };
  }`);

/**
 * A script by which a tab sees only some shards of each kind of peer. Otherwise the quicker peer may give them all.
 * @param {(kind: string, index: number) => boolean} offers runs in the tab
 */
export const rationed = (offers, folder = "/peer") => `import("${folder}/peer.js").then(({ Peer }) => {
  const { has } = Peer.prototype;
  Peer.prototype.has = function (index) {
    return has.call(this, index) && (${offers})(this.kind, index);
  };
})`;

/** For tamper: asks for a prefill in base64, as a client without the bulk channel does. */
export const inBase64 = (data) => (typeof data === "string" ? data.replace(',"bulk":true', "") : data);

/** For tamper: flips the last bit of every long message. */
export function corrupt(data) {
  if (!(data.byteLength > 10_000)) return data;
  const copy = new Uint8Array(data);
  copy[copy.length - 1] ^= 1;
  return copy;
}

/** Opens a tab in which webtorrent takes a link's file and goes on seeding it; returns the tab and the file's hash. */
export async function takeWithWebTorrent(browser, site, magnet, announce) {
  const tab = await Tab.open(browser, site);
  await tab.run(
    async ([magnet, announce]) => {
      window.torrent = (await startWebTorrent()).add(magnet, { announce });
    },
    [magnet, announce],
  );
  await until(() => tab.run(() => torrent.done));
  return { tab, hash: await tab.run(async () => hashOf(await torrent.files[0].arrayBuffer())) };
}
