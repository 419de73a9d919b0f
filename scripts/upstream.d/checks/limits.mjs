// Sizes, times and tags that must be the same in every client: where each side keeps them.
import { constant, evaluate } from "../constants.mjs";
import { Text } from "../files.mjs";
import { equal } from "../findings.mjs";
import { configValue } from "./consensus.mjs";
/** @import { Files } from "../files.mjs" */
/** @import { Check } from "../findings.mjs" */

/** @typedef {(files: Files) => string | number} Place */

/**
 * A constant. The files after the first have what it is computed from.
 * @param {...string} paths
 * @returns {(name: string) => Place}
 */
const constantIn = (...paths) => (name) => (files) => constant(name, paths.map((file) => Text.of(files, file)));

/**
 * A text that is no constant.
 * @param {string} file
 * @param {RegExp} pattern
 * @returns {(files: Files) => string}
 */
const textIn = (file, pattern) => (files) => Text.of(files, file).find(pattern, String(pattern));

/**
 * @param {string} file
 * @param {RegExp} pattern
 * @returns {Place}
 */
const numberIn = (file, pattern) => (files) => evaluate(textIn(file, pattern)(files));

/**
 * @param {Record<string, [theirs: Place, ours: Place]>} table
 * @returns {Check}
 */
const check = (table) => ({ theirs, ours }) => Object.entries(table).map(([subject, places]) => equal(subject, () => places[0](theirs), () => places[1](ours)));

const TYPES = "node/rules/types/src";
const NETWORK = "node/services/network/src";
const ROUNDS = `${TYPES}/rules/timetable/rounds.rs`;

/** @param {string} name a limit whose value `rules/gossip.rs` asserts */
const gossipLimit = (name) => numberIn(`${TYPES}/rules/gossip.rs`, new RegExp(`${name} == (\\w+)`));
/** @param {string} fork */
const maxSignatures = (fork) => numberIn(`${TYPES}/message/partial.rs`, new RegExp(`fn max_messages[^}]+?${fork} => (\\w+)`));

const ourChain = constantIn(`${TYPES}/rules/chain.rs`);
const ourRoles = constantIn(`${TYPES}/rules/roles.rs`);
const ourQbft = constantIn(`${TYPES}/message/qbft.rs`);
const ourWeights = constantIn("node/rules/validation/src/rules/weight.rs");
const ourGossip = constantIn(`${NETWORK}/gossip/params.rs`);
const ourScores = constantIn(`${NETWORK}/gossip/score.rs`);
const fullData = constantIn(`${TYPES}/message/signed.rs`)("MAX_FULL_DATA_LEN");
const signers = constantIn(`${TYPES}/rules/gossip.rs`)("SIGNERS");
const quickRound = numberIn(ROUNDS, /const PUBLIC: Self = Self::new\((\w+),/);
const partOfQuickRound = textIn(ROUNDS, /= quick_ms\.saturating_mul(.+);/);
/** @type {Place} */
const blockRound = (ours) => evaluate(`${quickRound(ours)} * ${partOfQuickRound(ours)}`);

const validation = constantIn("message/validation/const.go", "protocol/v2/types/ssvshare.go");
const timer = constantIn("protocol/v2/qbft/roundtimer/timer.go");
const gossip = constantIn("network/topics/params/gossipsub.go");
const scores = constantIn("network/topics/params/peer_score.go");
/** @type {Place} */
const earlyMargin = (ssv) => Number(validation("earlyMessageMargin")(ssv)) + Number(validation("clockErrorTolerance")(ssv));

export const ssvLimits = check({
  "largest message": [validation("MaxEncodedMsgSize"), gossipLimit("MAX_MESSAGE_LEN")],
  "largest consensus message": [validation("maxEncodedConsensusMsgSize"), gossipLimit("CONSENSUS")],
  "largest message of partial signatures": [validation("maxEncodedPartialSignatureSize"), gossipLimit("PARTIAL_SIGNATURES_GLOAS")],
  "largest full data": [validation("maxFullDataSize"), fullData],
  "largest aggregate": [validation("maxAggregatorValueSize"), ourWeights("AGGREGATE_LEN")],
  "largest contributions": [validation("maxSyncCommitteeContributionValueSize"), ourWeights("CONTRIBUTIONS_LEN")],
  "largest committee": [validation("maxSignatures"), signers],
  "largest handshake": [constantIn("network/streams/stream.go")("maxStreamMessageSize"), constantIn(`${NETWORK}/handshake/codec.rs`)("MAX_ENVELOPE_BYTES")],
  "clock tolerance, ms": [validation("clockErrorTolerance"), ourChain("CLOCK_TOLERANCE_MILLIS")],
  "margin for early messages, ms": [earlyMargin, ourRoles("EARLY_MILLIS")],
  "margin for late messages, ms": [validation("lateMessageMargin"), ourChain("LATE_MARGIN_MILLIS")],
  "late slots": [validation("LateSlotAllowance"), ourRoles("LATE_SLOT_ALLOWANCE")],
  "quick round, ms": [timer("QuickTimeout"), quickRound],
  "slow round, ms": [timer("SlowTimeout"), numberIn(ROUNDS, /const PUBLIC: Self = Self::new\(\w+, (\w+)\)/)],
  "quick rounds": [timer("QuickTimeoutThreshold"), numberIn(ROUNDS, /quick_rounds: (\d+)/)],
  "a block's round, ms": [timer("DefaultProposerQuickTimeout"), blockRound],
  subnets: [constantIn("network/commons/subnets.go")("SubnetsCount"), constantIn(`${TYPES}/rules/subnet.rs`)("COUNT")],
  "follow distance": [constantIn("eth/executionclient/defaults.go")("FollowDistance"), numberIn(`${TYPES}/rules/builtin.rs`, /follow_distance: (\w+)/)],
  "default gas limit": [
    constantIn("protocol/v2/ssv/runner/proposer_preferences.go")("DefaultGasLimit"),
    constantIn("node/orchestration/operator/src/committee/blocks/settings.rs")("DEFAULT_GAS_LIMIT"),
  ],
  "gossip heartbeat, ms": [gossip("HeartbeatInterval"), ourGossip("HEARTBEAT_MILLIS")],
  "mesh target": [gossip("gsD"), ourGossip("MESH_TARGET")],
  "smallest mesh": [gossip("gsDlo"), ourGossip("MESH_LOW")],
  "largest mesh": [gossip("gsDhi"), ourGossip("MESH_HIGH")],
  "score for gossip": [scores("gossipThreshold"), ourScores("GOSSIP")],
  "score for publishing": [scores("publishThreshold"), ourScores("PUBLISH")],
  "score for the graylist": [scores("graylistThreshold"), ourScores("GRAYLIST")],
  "tag of gossip ids": [textIn("network/topics/msg_id.go", /MsgIDV2Tag += "(\w+)"/), textIn(`${NETWORK}/gossip/message_id.rs`, /const TAG: .* = b"(\w+)"/)],
  "tag of share proofs": [textIn("eth/sharepop/sharepop.go", /\bTag += "(\w+)"/), textIn("node/rules/crypto/src/share_proof.rs", /const TAG: .* = b"(\w+)"/)],
});

/**
 * The last limit of a field in SSZ.
 * @param {string} file
 * @param {string} field
 */
const sszLimit = (file, field) => numberIn(file, new RegExp(`^\\s*${field} .*ssz-max:"(?:\\d+,)?(\\d+)"`, "m"));

export const specLimits = check({
  "largest data": [sszLimit("types/messages.go", "Data"), numberIn(`${TYPES}/message/ssv.rs`, /fn max_data_len[^}]+?Alan => (\w+)/)],
  "largest full data": [sszLimit("types/messages.go", "FullData"), fullData],
  "largest committee": [sszLimit("types/messages.go", "OperatorIDs"), signers],
  "partial signatures in a message": [sszLimit("types/partial_sig_message.go", "Messages"), maxSignatures("Alan")],
  "largest round change in a justification": [sszLimit("qbft/messages.go", "RoundChangeJustification"), ourQbft("MAX_ROUND_CHANGE_LEN")],
  "largest prepare in a justification": [sszLimit("qbft/messages.go", "PrepareJustification"), ourQbft("MAX_PREPARE_LEN")],
});

export const anchorLimits = check({
  "partial signatures in a message": [constantIn("anchor/common/ssv_types/src/message.rs")("MAX_PARTIAL_SIGNATURE_MESSAGES"), maxSignatures("Boole")],
});

export const dkgLimits = check({
  "largest committee": [sszLimit("pkgs/wire/types.go", "Operators"), constantIn("node/rules/dkg/src/message.rs")("OPERATORS")],
  "largest key": [sszLimit("pkgs/wire/types.go", "Signer"), constantIn("node/rules/dkg/src/message.rs")("KEY_TEXT")],
});

/**
 * @param {string} fork
 * @param {string} key
 * @param {string} type its name in `preset.rs`
 * @returns {Record<string, [Place, Place]>}
 */
const preset = (fork, key, type) => ({
  [key]: [(specs) => configValue(specs, key, `presets/mainnet/${fork}.yaml`), numberIn(`${TYPES}/preset.rs`, new RegExp(`impl Preset for Mainnet[^}]+?type ${type} = U(\\d+)`))],
});

export const presets = check({
  ...preset("phase0", "MAX_COMMITTEES_PER_SLOT", "MaxCommitteesPerSlot"),
  ...preset("altair", "SYNC_COMMITTEE_SIZE", "SyncCommitteeSize"),
  ...preset("gloas", "PTC_SIZE", "PayloadCommitteeSize"),
});
