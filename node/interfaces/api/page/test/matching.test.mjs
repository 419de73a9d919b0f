import assert from "node:assert/strict";
import { test } from "node:test";
import { search } from "../matching.mjs";

const ALL = [
  { index: 3, public_key: "0x81054bc", owner: "0x9965507" },
  { index: 8105, public_key: "0xa7f5d40", owner: "0xAB00000" },
  { index: null, public_key: "0xb000000", owner: null },
];

test("digits find indices first, and then keys and owners", () => {
  const indices = (text) => search(ALL, text).validators.map(({ index }) => index);
  assert.deepEqual(["8105", "81054", "0x8105", " A7F5 ", "nul", ""].map(indices), [[8105, 3], [3], [3], [8105], [], []]);
  assert.deepEqual(search(ALL, "9965").owners, [{ owner: "0x9965507", validators: 1 }]);
});
