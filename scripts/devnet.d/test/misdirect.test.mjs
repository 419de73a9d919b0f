import assert from "node:assert/strict";
import { test } from "node:test";
import { addMisdirectionRoute } from "../network/beacon/misdirect.mjs";

test("the beacon node misdirects the blocks of one graffiti, or every proposer, and only while it is told to", async () => {
  const api = { validator: { produceBlockV3: ({ feeRecipient }) => feeRecipient, prepareBeaconProposer: ({ proposers }) => proposers[0].feeRecipient } };
  let route;
  addMisdirectionRoute({ post: (_path, handler) => (route = handler) }, api);
  const paid = async (body) => {
    await route({ body });
    const blocks = ["one\0\0", "one more", undefined].map((graffiti) => api.validator.produceBlockV3({ graffiti }));
    return [...blocks, api.validator.prepareBeaconProposer({ proposers: [{ feeRecipient: "owner" }] })];
  };
  assert.deepEqual(await paid({ graffiti: "one", feeRecipient: "stranger" }), ["stranger", undefined, undefined, "owner"]);
  assert.deepEqual(await paid({ feeRecipient: "stranger" }), [undefined, undefined, undefined, "stranger"]);
  assert.deepEqual(await paid({}), [undefined, undefined, undefined, "owner"]);
});
