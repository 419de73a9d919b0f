// One listening port in front of one node. Bytes are stamped and passed on first, read and logged afterwards.
import net from "node:net";
import { unixMicros } from "../../lib/clock.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { EventReader } from "../../lib/events.mjs";
import { listen } from "../../lib/http.mjs";
import { HttpReader } from "./http.mjs";
import { Link } from "./link.mjs";
/** @import { ResponseHead } from "./http.mjs" */
/** @import { Journal } from "./journal.mjs" */
/** @import { Socket } from "node:net" */

/** Longer bodies are cut in the log (never on the wire). */
const MAX_LOGGED_BODY = 256 * 1024;
/** Blocks are told by their first bytes: signature, slot, proposer, parent. */
const MAX_LOGGED_BLOCK = 512;
const BLOCKS = /^\/eth\/v\d\/beacon\/(blinded_)?blocks/;

class Body {
  /** @type {Buffer[]} */
  #parts = [];
  #kept = 0;
  #limit;
  length = 0;

  constructor(limit = MAX_LOGGED_BODY) {
    this.#limit = limit;
  }

  /** @param {Buffer} bytes */
  add(bytes) {
    this.length += bytes.length;
    if (this.#kept < this.#limit) this.#parts.push(Buffer.from(bytes.subarray(0, this.#limit - this.#kept)));
    this.#kept = Math.min(this.length, this.#limit);
  }

  text() {
    return Buffer.concat(this.#parts).toString("utf8");
  }

  /**
   * What is logged of a request's body: text, or base64 of what is not.
   * @param {string | undefined} contentType
   */
  logged(contentType) {
    if (this.length === 0) return {};
    return contentType === "application/octet-stream" ? { request_base64: Buffer.concat(this.#parts).toString("base64") } : { request_body: this.text() };
  }
}

/**
 * A request that has no complete answer yet.
 * @typedef {{ method: string, path: string, request_micros: number, request_end_micros?: number, body: Body, contentType?: string }} Asked
 */

/** Pairs requests with answers on one connection and writes one journal line per exchange or event. */
class ExchangeLog {
  #journal;
  #connection;
  /** @type {Asked[]} */
  #waiting = [];
  /** @type {Asked | null} */
  #request = null;
  /** @type {{ status: number, response_micros: number, body: Body, events: EventReader | null } | null} */
  #answer = null;

  /**
   * @param {Journal} journal
   * @param {number} connection
   */
  constructor(journal, connection) {
    this.#journal = journal;
    this.#connection = connection;
    /** @param {"request" | "answer"} direction */
    const lost = (direction) => (/** @type {unknown} */ error) => this.#journal.write({ type: "unread", connection, direction, reason: messageOf(error) });
    this.requests = new HttpReader({
      head: (head, micros) => {
        if (head.kind !== "request") throw new Error("an answer where a request belongs");
        const body = new Body(BLOCKS.test(head.path) ? MAX_LOGGED_BLOCK : MAX_LOGGED_BODY);
        this.#request = { method: head.method, path: head.path, request_micros: micros, body, contentType: head.headers["content-type"] };
        this.#waiting.push(this.#request);
      },
      body: (bytes) => this.#request?.body.add(bytes),
      end: (micros) => {
        if (this.#request) this.#request.request_end_micros = micros;
      },
      lost: lost("request"),
    });
    this.answers = new HttpReader(
      {
        head: (head, micros) => {
          if (head.kind !== "response") throw new Error("a request where an answer belongs");
          this.#startAnswer(head, micros);
        },
        body: (bytes, micros) => this.#continueAnswer(bytes, micros),
        end: (micros) => this.#endAnswer(micros),
        lost: lost("answer"),
      },
      (head) => this.#waiting[0]?.method !== "HEAD" && head.status !== 204 && head.status !== 304,
    );
  }

  /**
   * @param {ResponseHead} head
   * @param {number} micros
   */
  #startAnswer(head, micros) {
    if (head.status < 200) return;
    const request = this.#waiting[0];
    const answer = { status: head.status, response_micros: micros, body: new Body() };
    if (!/^text\/event-stream/.test(head.headers["content-type"] ?? "")) {
      this.#answer = { ...answer, events: null };
      return;
    }
    const events = new EventReader(({ event, data, micros: eventMicros }) => this.#journal.write({ type: "event", connection: this.#connection, micros: eventMicros, event, data }));
    this.#answer = { ...answer, events };
    this.#journal.write({ type: "subscribed", connection: this.#connection, micros, path: request?.path, status: head.status });
  }

  /**
   * @param {Buffer} bytes
   * @param {number} micros
   */
  #continueAnswer(bytes, micros) {
    if (this.#answer?.events) this.#answer.events.push(bytes, micros);
    else this.#answer?.body.add(bytes);
  }

  /** @param {number} micros */
  #endAnswer(micros) {
    const request = this.#waiting.shift();
    const answer = this.#answer;
    this.#answer = null;
    if (!request || !answer) return;
    const { body, contentType, ...stamps } = request;
    this.#journal.write({
      type: "exchange",
      connection: this.#connection,
      ...stamps,
      status: answer.status,
      response_micros: answer.response_micros,
      response_end_micros: micros,
      response_bytes: answer.body.length,
      ...body.logged(contentType),
      ...(answer.status >= 300 ? { response_body: answer.body.text() } : {}),
    });
  }

  /**
   * Requests that never got a complete answer are written too: they were sent.
   * @param {number} micros
   */
  close(micros) {
    this.requests.finish(micros);
    this.answers.finish(micros);
    for (const { body, contentType, ...stamps } of this.#waiting.splice(0)) {
      this.#journal.write({
        type: "exchange",
        connection: this.#connection,
        ...stamps,
        status: null,
        response_micros: this.#answer?.response_micros ?? null,
        response_end_micros: null,
        ...body.logged(contentType),
      });
      this.#answer = null;
    }
  }
}

let connections = 0;

/**
 * Copies `from` to `to` over `link`, with back-pressure; `see` looks at the bytes after they are on their way,
 * when and as they reach the other side.
 * @param {Socket} from
 * @param {Socket} to
 * @param {Link} link
 * @param {(bytes: Buffer, micros: number) => void} see
 */
function forward(from, to, link, see) {
  /** @param {Buffer} bytes */
  const pass = (bytes) => {
    if (to.destroyed) return;
    const micros = unixMicros();
    if (!to.write(bytes)) {
      from.pause();
      to.once("drain", () => from.resume());
    }
    see(bytes, micros);
  };
  from.on("data", (/** @type {Buffer} */ bytes) => link.carry(() => pass(bytes)));
  from.on("end", () => link.carry(() => to.end()));
  from.on("error", () => to.destroy());
}

/**
 * Listens on 127.0.0.1:`port` for the node on 127.0.0.1:`targetPort`; resolves to the server.
 * @param {{ port: number, targetPort: number, journal: Journal, link?: Link }} input
 */
export function startProxyServer({ port, targetPort, journal, link = new Link() }) {
  const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const node = net.connect({ port: targetPort, host: "127.0.0.1", allowHalfOpen: true, noDelay: true });
    const log = new ExchangeLog(journal, ++connections);
    forward(client, node, link, (bytes, micros) => log.requests.push(bytes, micros));
    forward(node, client, link, (bytes, micros) => log.answers.push(bytes, micros));
    let open = 2;
    const closed = () => {
      open -= 1;
      if (open === 0) log.close(unixMicros());
    };
    client.on("close", () => {
      node.destroy();
      closed();
    });
    node.on("close", () => {
      client.destroy();
      closed();
    });
  });
  return listen(server, port).then(() => server);
}
