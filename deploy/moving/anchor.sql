-- Anchor's slashing protection database as an EIP-3076 document with the highest marks of each key. @root is the genesis validators root.
SELECT json_object(
  'metadata', json_object('interchange_format_version', '5', 'genesis_validators_root', @root),
  'data', json_group_array(json_object(
    'pubkey', public_key,
    'signed_blocks', json((
      SELECT json_array(json_object('slot', printf('%d', max(slot))))
      FROM signed_blocks WHERE validator_id = validators.id)),
    'signed_attestations', json((
      SELECT json_array(json_object('source_epoch', printf('%d', max(source_epoch)), 'target_epoch', printf('%d', max(target_epoch))))
      FROM signed_attestations WHERE validator_id = validators.id)))))
FROM validators;
