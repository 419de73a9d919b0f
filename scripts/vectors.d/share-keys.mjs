// The shares of validators that the vectors name without their keys. The reference has them only as a table in Go, which is read as text.

/** The vectors that are taken name no validator with a higher index; the table has 3,000. */
const VALIDATORS = 30;

const ENTRY = /^\t(\d+): \{\n\t\tValidatorSK: +skFromHex\("(\w+)"\),\n\t\tValidatorPK: +pkFromHex\("(\w+)"\),\n(.*?)^\t\},$/gms;
const SHARE = /(\d+): skFromHex\("(\w+)"\)/g;

/**
 * The text of `testing_share_keys.json`.
 * @param {string} source `share_map.go`
 */
export function shareKeys(source) {
  const entries = [...source.matchAll(ENTRY)].filter(([, index]) => Number(index) <= VALIDATORS);
  const validators = entries.map(([, index, secret, key, rest]) => {
    const shares = Object.fromEntries([...rest.matchAll(SHARE)].map(([, operator, share]) => [operator, share]));
    return [index, { validator_sk: secret, validator_pk: key, shares }];
  });
  return `${JSON.stringify({ validators: Object.fromEntries(validators) }, null, 1)}\n`;
}
