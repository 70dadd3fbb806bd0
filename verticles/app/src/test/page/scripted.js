// A machine whose answers a test writes by hand, for faults that a real one cannot be made to have on cue.

import { hash } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname } from "node:path";
import { json } from "node:stream/consumers";

/** @import { IncomingMessage, ServerResponse } from "node:http" */

export const KEY = `shoal-${"k".repeat(32)}`;
/** @type {Record<string, string>} */
const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml" };
const FEED = {
  coordinator: "desk",
  ready: true,
  model: "m",
  layers: 0,
  generations: 0,
  nodes: [],
  stages: [],
  links: [],
  transfers: [],
};

/**
 * @param {URLSearchParams} query with a challenge
 * @param {string} secret whose hash the machine knows
 */
export const proofs = (query, secret) => [
  hash("sha256", query.get("challenge")?.slice(8) + hash("sha256", secret).slice(0, 32)),
];

/** A question that waits for its answer. */
class Question {
  /**
   * @param {{model: string, seed: number, messages: {content: string}[], continue_final_message: boolean, metadata: object, thinking_token_budget?: number, reasoning_effort?: string}} body
   * @param {ServerResponse} response
   */
  constructor(body, response) {
    this.body = body;
    this.path = response.req.url;
    this.method = response.req.method;
    this.response = response;
    this.closed = new Promise((resolve) => response.on("close", resolve));
  }

  /** @param {string[]} pieces */
  say(...pieces) {
    for (const content of pieces) this.#send({ choices: [{ delta: { content } }] });
  }

  /** @param {string} reasoning_content */
  think(reasoning_content) {
    this.#send({ choices: [{ delta: { reasoning_content } }] });
  }

  /** @param {{text: string} & Record<string, unknown>} state */
  awaits(state) {
    this.response.write(`:${JSON.stringify(state)}\n: ${state.text}\n\n`);
  }

  end(finish_reason = "stop") {
    const shoal = { stages: [{ node: "n" }], recoveries: 0, first_token_ms: 0, total_ms: 1000 };
    this.#send({ choices: [{ finish_reason }], shoal, usage: { completion_tokens: 2, total_tokens: 9 } });
    this.response.end();
  }

  /**
   * @param {number} status
   * @param {string} code
   */
  refuse(status, code, message = code) {
    this.response.writeHead(status).end(JSON.stringify({ error: { code, message } }));
  }

  /** @param {object} event */
  #send(event) {
    this.response.write(`data: ${JSON.stringify(event)}\n\n`);
  }
}

export class Machine {
  origin = "";
  /** Without power it neither answers nor closes a connection. */
  hasPower = true;
  /** A stranger has got the machine's address, and allows no other origin. */
  isStranger = false;
  /** Whether it has the answers that were asked for earlier, here or elsewhere. */
  hasCopies = true;
  /** @type {{method?: string, url?: string, headers: IncomingMessage["headers"]}[]} */
  requests = [];
  /** @type {Record<string, object | string | number | Promise<object | string> | ((query: URLSearchParams, authorization?: string) => object | number)>} The answers by path, before the page's files. A number is a proxy's status. */
  answers = {
    "/v1/models": { data: [{ id: "m", ready: true, capabilities: [], context_length: 100 }] },
    "/v1/shoal/me": { name: "Anna", may_manage: false, daily_tokens: 0, tokens_today: 0 },
    "/v1/shoal/entrance": (query) => ({ proofs: proofs(query, KEY) }),
  };
  #files;
  #news = new EventEmitter();
  /** @type {Question[]} */
  #questions = [];
  #server = createServer((request, response) => this.#serve(request, response));

  /** @param {string} files the folder of the page as it is built */
  constructor(files) {
    this.#files = files;
  }

  async start() {
    await once(this.#server.listen(Number(this.origin.split(":")[2] ?? 0), "127.0.0.1"), "listening");
    this.origin = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (this.#server.address()).port}`;
    return this;
  }

  kill() {
    this.#server.close().closeAllConnections();
  }

  /** @returns {Promise<Question>} */
  async question() {
    return this.#questions.shift() ?? once(this.#news, "question").then(() => this.question());
  }

  /**
   * @param {IncomingMessage} request
   * @param {ServerResponse} response
   */
  async #serve(request, response) {
    this.requests.push(request);
    if (!this.hasPower) return;
    if (this.isStranger) return response.end();
    response.setHeader("Access-Control-Allow-Origin", "*").setHeader("Cache-Control", "no-cache");
    response.setHeader("Access-Control-Allow-Headers", "Authorization, Content-Type, X-Shoal-Local");
    response.setHeader("Service-Worker-Allowed", "../");
    const { pathname: path, searchParams } = new URL(request.url ?? "", this.origin);
    if (request.method === "OPTIONS") return response.end();
    if (path === "/v1/shoal/events") {
      const beat = setInterval(() => this.hasPower && response.write(`data: ${JSON.stringify(FEED)}\n\n`), 300);
      return response.on("close", () => clearInterval(beat));
    }
    if (path.endsWith("/stop")) return response.end("{}");
    const asks = request.method === "POST";
    if (path.includes("/streams/") && (asks || this.hasCopies)) {
      this.#questions.push(new Question(/** @type {Question["body"]} */ (asks ? await json(request) : {}), response));
      return this.#news.emit("question");
    }
    const file = this.#files + ({ "/": "/index.html", "/join": "/join.html" }[path] ?? path.replace(/^\/page/, ""));
    const given = await this.answers[path];
    const answer =
      (typeof given === "function" ? given(searchParams, request.headers.authorization) : given) ??
      (existsSync(file) ? readFileSync(file) : undefined);
    if (typeof answer === "number") return response.writeHead(answer).end("<html>A proxy says no.</html>");
    if (!answer) return response.writeHead(404).end('{"error": {"message": "no such route"}}');
    response.setHeader("Content-Type", TYPES[extname(file)] ?? "application/json");
    response.end(typeof answer === "string" || answer instanceof Buffer ? answer : JSON.stringify(answer));
  }
}
