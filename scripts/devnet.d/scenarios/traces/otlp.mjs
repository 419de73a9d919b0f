// Reads OTLP's protobuf by the field numbers of its specification, with no code of the node's.

/** @typedef {{ traceId: string, spanId: string, parentId: string, name: string, startMicros: number, endMicros: number, attributes: Record<string, string | number> }} Span */

/**
 * The fields of a message by their numbers. Varints and 64-bit fields are numbers; the rest stays bytes.
 * @param {Buffer} bytes
 */
function fieldsOf(bytes) {
  let at = 0;
  const varint = () => {
    for (let value = 0n, shift = 0n; ; shift += 7n) {
      const byte = bytes.readUInt8(at++);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
  };
  const take = (/** @type {number} */ length) => {
    at += length;
    return bytes.subarray(at - length, at);
  };
  /** @type {Record<number, () => bigint | Buffer>} */
  const readers = { 0: varint, 1: () => take(8).readBigUInt64LE(), 2: () => take(Number(varint())), 5: () => take(4) };
  /** @type {[number, bigint | Buffer][]} */
  const all = [];
  while (at < bytes.length) {
    const tag = Number(varint());
    all.push([tag >> 3, readers[tag & 7]()]);
  }
  const each = (/** @type {number} */ wanted) => all.filter(([number]) => number === wanted).map(([, value]) => value);
  return {
    parts: (/** @type {number} */ wanted) => each(wanted).filter((value) => typeof value !== "bigint"),
    number: (/** @type {number} */ wanted) => each(wanted).find((value) => typeof value === "bigint") ?? 0n,
  };
}

/** @param {Buffer} bytes */
function attributeOf(bytes) {
  const pair = fieldsOf(bytes);
  const value = fieldsOf(pair.parts(2)[0]);
  return [String(pair.parts(1)[0]), value.parts(1)[0]?.toString() ?? Number(value.number(3))];
}

/**
 * The spans of an `ExportTraceServiceRequest`.
 * @param {Buffer} request
 * @returns {Span[]}
 */
export function spansOf(request) {
  const within = (/** @type {Buffer[]} */ messages, /** @type {number} */ field) => messages.flatMap((message) => fieldsOf(message).parts(field));
  return within(within(within([request], 1), 2), 2).map((bytes) => {
    const { parts, number } = fieldsOf(bytes);
    const [traceId, spanId, parentId] = [1, 2, 4].map((field) => parts(field)[0]?.toString("hex") ?? "");
    const [startMicros, endMicros] = [7, 8].map((field) => Number(number(field) / 1000n));
    return { traceId, spanId, parentId, name: String(parts(5)[0]), startMicros, endMicros, attributes: Object.fromEntries(parts(9).map(attributeOf)) };
  });
}
