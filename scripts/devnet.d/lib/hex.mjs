// Bytes as hexadecimal text.

/**
 * Without `0x`.
 * @param {Uint8Array} bytes
 */
export const hex = (bytes) => Buffer.from(bytes).toString("hex");

/** @param {Uint8Array} bytes */
export const prefixedHex = (bytes) => `0x${hex(bytes)}`;

/** @param {string} text with or without `0x` */
export const bytesOf = (text) => Buffer.from(text.replace(/^0x/, ""), "hex");
