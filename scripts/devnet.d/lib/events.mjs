// Splits a server-sent event stream into events, each with the time its first byte passed.

export class EventReader {
  #onEvent;
  #text = "";
  /** @type {number | null} */
  #firstByteMicros = null;

  /**
   * `onEvent` is called per complete event; comments and keep-alives are skipped.
   * @param {(event: { event: string, data: string, micros: number }) => void} onEvent
   */
  constructor(onEvent) {
    this.#onEvent = onEvent;
  }

  /**
   * @param {Buffer} bytes
   * @param {number} micros
   */
  push(bytes, micros) {
    let text = this.#text + bytes.toString("utf8").replaceAll("\r\n", "\n");
    let firstByteMicros = this.#firstByteMicros ?? micros;
    for (;;) {
      const trimmed = text.replace(/^\n+/, "");
      const end = trimmed.indexOf("\n\n");
      if (end < 0) {
        this.#text = trimmed;
        this.#firstByteMicros = trimmed === "" ? null : firstByteMicros;
        return;
      }
      this.#emit(trimmed.slice(0, end), firstByteMicros);
      text = trimmed.slice(end + 2);
      firstByteMicros = micros; // whatever follows arrived with these bytes
    }
  }

  /**
   * @param {string} block
   * @param {number} micros
   */
  #emit(block, micros) {
    let event = "message";
    const data = [];
    for (const line of block.split("\n")) {
      if (line.startsWith("event:")) event = line.slice(6).trim();
      else if (line.startsWith("data:")) data.push(line.slice(5).trim());
    }
    if (data.length > 0) this.#onEvent({ event, data: data.join("\n"), micros });
  }
}
