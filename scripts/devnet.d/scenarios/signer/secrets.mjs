// Finds an operator's secrets without the product, to search the node's files for them.
import { constants, createDecipheriv, createPrivateKey, pbkdf2Sync, privateDecrypt } from "node:crypto";
import { readFileSync, readdirSync, statSync } from "node:fs";
import path from "node:path";
import { bytesOf } from "../../lib/hex.mjs";
import { rpc } from "../../lib/http.mjs";
/** @import { SignerMachine } from "../../network/signer-machine.mjs" */

/** Of a registration with four operators: a signature, four public keys, four ciphertexts. */
const CIPHERTEXTS_AT = 96 + 4 * 48;
const SHARES_LENGTH = (CIPHERTEXTS_AT + 4 * 256).toString(16).padStart(64, "0");

/**
 * The secret in the modules of an EIP-2335 keystore with PBKDF2.
 * @param {{ kdf: { params: { salt: string, c: number } }, cipher: { params: { iv: string }, message: string } }} modules
 * @param {string} password
 */
export function decrypt({ kdf, cipher }, password) {
  const key = pbkdf2Sync(password, bytesOf(kdf.params.salt), kdf.params.c, 16, "sha256");
  return createDecipheriv("aes-128-ctr", key, bytesOf(cipher.params.iv)).update(bytesOf(cipher.message));
}

/**
 * Searches the node's folder and log. The encrypted shares are there, which shows that the search can see into its databases.
 * @param {SignerMachine} machine
 */
export async function claimNoSecrets({ net, operator, dir, nodeDir }) {
  const [file, password] = ["operator.json", "operator.pass"].map((name) => readFileSync(path.join(dir, name), "utf8").trim());
  const pem = decrypt(JSON.parse(file), password).toString();
  const key = createPrivateKey(pem);
  /** @type {{ data: string }[]} */
  const logs = await rpc(net.layout.executionUrl, "eth_getLogs", [{ fromBlock: "0x0" }]);
  const at = CIPHERTEXTS_AT + 256 * (operator - 1);
  const ciphertexts = logs.flatMap(({ data }) => data.split(SHARES_LENGTH).slice(1)).map((shares) => bytesOf(shares).subarray(at, at + 256));
  const shares = ciphertexts.map((one) => bytesOf(privateDecrypt({ key, padding: constants.RSA_NO_PADDING }, one).subarray(-64).toString()));
  const numbers = [...shares, Buffer.from(key.export({ format: "jwk" }).p ?? "", "base64url")];
  const secrets = [password, JSON.parse(file).cipher.message, pem.split("\n")[12], ...numbers.flatMap((one) => [one, Buffer.from(one).reverse(), one.toString("hex")])];

  const names = readdirSync(nodeDir, { recursive: true, encoding: "utf8" }).map((name) => path.join(nodeDir, name));
  const files = [...names.filter((name) => statSync(name).isFile()), net.layout.log(`operator-${operator}`)].map((name) => readFileSync(name));
  const count = (/** @type {(string | Buffer)[]} */ needles) => needles.filter((needle) => files.some((content) => content.includes(needle))).length;
  const [found, encrypted] = [count(secrets), count(ciphertexts)];
  net.report.check(`operator ${operator}: no key, password or share in the node's directory or log`, found === 0 && encrypted === net.plan.validators, `${found} in ${files.length} files, which hold ${encrypted} encrypted shares`);
}
