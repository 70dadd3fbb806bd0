// The unmodified bittorrent-tracker for FindingPeersIT.
//   client WS_URL HTTP_URL   two clients meet at a tracker by each protocol, and scrape it
//   server ADDRESS PORT      a tracker for HTTP and UDP, which prints each event
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Client, Server } from "bittorrent-tracker";

/** Unlike events.once, this takes no notice of "error" events. */
const next = (emitter, event) => new Promise((resolve) => emitter.once(event, resolve));

/**
 * The tracker's part of a WebRTC connection: the offer and the answer arrive unchanged. The descriptions are not applied,
 * because node-datachannel begins its handshake five seconds before it sends the answer, and now and then fails at that.
 * BrowserIT makes real connections through this tracker.
 */
async function exchangeDescriptions(seeder, taker) {
  const signalled = (client) =>
    new Promise((resolve) =>
      client.once("peer", (peer) => {
        peer.signal = (description) => resolve({ peer, description });
      }),
    );
  const answered = signalled(taker);
  const giving = await signalled(seeder);
  const answer = { type: "answer", sdp: giving.description.sdp.replace("setup:actpass", "setup:active") };
  giving.peer.emit("signal", answer);
  const taking = await answered;
  const fingerprint = ({ sdp }) => sdp.match(/a=fingerprint:.+/)[0];
  assert.equal(giving.description.type, "offer");
  assert.equal(fingerprint(giving.description), fingerprint(taking.peer._pc.localDescription));
  assert.deepEqual(taking.description, answer);
  assert.deepEqual([giving.peer.id, taking.peer.id], [taker.peerId, seeder.peerId]);
  giving.peer.destroy();
  taking.peer.destroy();
}

async function meet(url) {
  const infoHash = randomBytes(20);
  const join = (port, left) => {
    const client = new Client({
      infoHash,
      peerId: randomBytes(20),
      announce: [url],
      port,
      rtcConfig: { iceServers: [] },
    });
    client.on("warning", assert.ifError);
    client.start({ left, numwant: left === 0 ? 0 : 1 });
    return client;
  };
  const seeder = join(7001, 0);
  await next(seeder, "update");
  const taker = join(7002, null);
  if (url.startsWith("ws:")) {
    await exchangeDescriptions(seeder, taker);
  } else {
    assert.match(await next(taker, "peer"), /:7001$/);
  }
  const scrape = async () => {
    seeder.scrape();
    const { complete, incomplete, downloaded } = await next(seeder, "scrape");
    return [complete, incomplete, downloaded];
  };
  assert.deepEqual(await scrape(), [1, 1, 0]);
  taker.complete();
  await next(taker, "update");
  assert.deepEqual(await scrape(), [2, 0, 1]);
}

const [mode, first, second] = process.argv.slice(2);
if (mode === "client") {
  await meet(first);
  await meet(second);
  console.log("met by both");
  process.exit(0);
}
const server = new Server({ udp: true, http: true, ws: false, stats: false });
for (const event of ["start", "complete", "stop"]) {
  server.on(event, (_, { type, left }) => console.log(`${type} ${event} left=${left}`));
}
server.on("warning", (warning) => console.log(`warning ${warning.message}`));
server.listen(Number(second), { http: first, udp4: first, udp6: "::1" }, () => console.log("listening"));
