// The shapes that several files speak of: plans, what operators and beacon nodes answer, what proxies and recorder write down.
// Types alone; whoever needs one names it in an `@import`.
/** @import { gloas } from "@lodestar/types" */

/**
 * Numbers from `first` to `last`, both included.
 * @typedef {{ first: number, last: number }} Range
 */

/**
 * Slots from `from` to `to`, both included.
 * @typedef {{ from: number, to: number }} Window
 */

// --- plans

/**
 * Operators that share the validators `first` to `last`, whose owner is the development account number `account`. Their keys are interop
 * keys, or were made by the operators in a ceremony.
 * @typedef {{ account: number, operators: number[], first: number, last: number, isFromCeremony?: boolean }} Cluster
 */

/**
 * Operators that ask their own beacon nodes alone.
 * @typedef {{ name: string, operators: number[], beacons: string[] }} Side
 */

/**
 * The epochs in which forks come; one that is not named never comes, but Glamsterdam comes with Gloas.
 * @typedef {{ fulu: number, gloas?: number, glamsterdam?: number, boole?: number }} Forks
 */

/**
 * A network: see `plans.mjs`.
 * @typedef {object} Plan
 * @property {string} name
 * @property {number[]} operators
 * @property {number} validators how many the beacon chain has
 * @property {(validator: number) => number} [etherOf] their stakes at genesis, with 0x02 credentials that name account 0
 * @property {Range | null} helper the validators of the helper
 * @property {{ sync: boolean, votes: Window[] }} [helperOmits] its duties in the sync committee, and its votes of these slots
 * @property {number} [helperDelayMillis] how long it waits before it asks for a block, where that is not the operators' wait
 * @property {Side[]} [sides]
 * @property {Cluster[]} clusters
 * @property {string[]} beacons names of the beacon nodes
 * @property {Forks} forks
 * @property {number} shardCommitteePeriod
 * @property {number} [withdrawabilityDelay] epochs from an exit to the withdrawal or consolidation of the stake
 * @property {boolean} [isTimed]
 * @property {number[]} [doppelganger]
 * @property {{ quick: number, slow: number }} [timeouts] milliseconds
 * @property {{ ipColocation: number, inboundRate: number }} [limits]
 * @property {string} [p2pAddress] where the operators listen to their peers, if not on 127.0.0.1
 * @property {string} [logLevel]
 * @property {boolean} [asksBuilder]
 * @property {Record<number, number>} [keyBits] of the operators whose RSA key is not made by `capstan`
 * @property {Record<number, number>} [gasLimits] of the operators that set one
 * @property {Record<number, Record<string, string>>} [habits] by operator and name of a node, the client that the node acts as
 * @property {"geth"} [execution] the execution client, where it is not anvil
 * @property {"mainnet"} [preset] where it is not the minimal one
 * @property {number} [followDistance] blocks; 0 where it is not named
 * @property {number} [startSlot] genesis lies so many slots back when the beacon nodes start, which spares most of epoch 0; the registrations are older still
 * @property {number[]} [syncCommittee] the validators that have its seats of the first period, in turn, where these are not drawn
 */

/**
 * Ports of an operator: its own (`dkg` where it takes part in key ceremonies), and those of the proxies to its nodes by their names.
 * @typedef {{ tcp: number, udp: number, api: number, [name: string]: number }} Ports
 */

/**
 * Whether a link passes, delays or holds bytes: see `network/proxy/link.mjs`.
 * @typedef {{ mode: string, millis?: number }} LinkMode
 */

// --- what the product answers

/** @typedef {{ transaction_hash: string, block: number }} Transaction */

/** @typedef {Transaction & { operator_id: number }} RegisteredOperator */

/**
 * What a key ceremony made: its folder, and the file in it to register all validators with.
 * @typedef {{ folder: string, keyshares: string, operators: number[], validators: { public_key: string, owner_nonce: number }[] }} Ceremony
 */

/**
 * An entry of a ceremony's `deposit_data.json`, as far as it is read here: hex without `0x`, and gwei.
 * @typedef {{ pubkey: string, withdrawal_credentials: string, amount: number, signature: string }} DepositEntry
 */

/**
 * A transaction that registered `count` validators.
 * @typedef {Transaction & { count: number }} Registration
 */

/** @typedef {"running" | "submitted" | "failed" | "not_selected"} Outcome */

/**
 * The sums of a ledger.
 * @typedef {{ scheduled: number, submitted: number, failed: number, running: number, not_selected?: number }} Totals
 */

/**
 * When each operator was heard, by its number: microseconds since the start of the slot.
 * @typedef {Record<string, number>} Times
 */

/**
 * A row of an operator's ledger (`GET /v1/duties`), as far as it is read here. Times are microseconds since the start of the slot.
 * @typedef {object} DutyRow
 * @property {number} slot
 * @property {string} role
 * @property {number} validator_index
 * @property {Outcome} outcome
 * @property {string | null} [reason] why it failed
 * @property {string | null} [room] where it failed
 * @property {number | null} [round]
 * @property {number | null} [leader] who proposed in that round
 * @property {Record<string, number | null>} [micros] by station
 * @property {string | null} [start_cause]
 * @property {number | null} [head_event_unix_micros]
 * @property {number[]} [bad_partial_signatures]
 * @property {number[]} [operators]
 * @property {Record<string, Times | undefined>} [heard] by step
 * @property {{ slot: number, head: boolean | null } | null} [included]
 * @property {string[]} [warnings]
 * @property {{ faults?: BlockFault[] } | null} [block] of a proposal
 */

/**
 * A wrong block that a leader proposed.
 * @typedef {{ leader: number, flaw: string, was_signed: boolean, fee_recipient: string | null }} BlockFault
 */

/**
 * Something that is wrong, as a status names it. `explained_by` is the code of the cause that it follows from.
 * @typedef {{ code: string, sentence: string, fault: string, is_obstacle: boolean, explained_by: string | null, operators: number[] }} Cause
 */

/**
 * What an operator says of itself (`GET /v1/status`), as far as it is read here.
 * @typedef {object} Status
 * @property {boolean} ready
 * @property {string[]} not_ready_because
 * @property {Cause[]} causes the root cause first
 * @property {string[]} notes what the operator should know although the node may be ready
 * @property {{ block: number | null, block_hash: string | null, digest: string | null, completeness: { checkpoint?: Basis | null } }} registry
 * @property {{ node: string | null }} beacon
 * @property {{ connected: number, troubled_subnets?: { problem: string }[] }} peers
 * @property {{ known: number, mine: number, ready: number }} validators
 * @property {Totals} duties
 * @property {Record<string, number>} refused
 * @property {Record<string, number>} dropped
 * @property {Safety} safety
 */

/**
 * The checkpoint that a registry began from.
 * @typedef {{ block: number, finding: string, proven_shares: number, waiting_shares: number }} Basis
 */

/**
 * @typedef {object} Safety
 * @property {{ ahead_millis: number | null, is_off: boolean }} clock
 * @property {{ seconds: number | null, limit_seconds: number, is_too_old: boolean }} registry
 */

/**
 * A validator as an operator tells of it (`GET /v1/validators`), as far as it is read here.
 * @typedef {{ public_key: string, committee_id: string, state: string, because: string }} ValidatorState
 */

/**
 * A peer as an operator tells of it (`GET /v1/peers`), as far as it is read here.
 * @typedef {{ id: string, state: string, score: number | null, rejected: number, mesh: number[] }} Peer
 */

// --- what `up` leaves behind

/** @typedef {{ address: string, block: number }} Contract */

/**
 * Validators that joined and left while the network ran.
 * @typedef {{ slot: number, added?: number, removed?: number, done: number, steadyFrom: number }} Change
 */

/**
 * @typedef {object} State
 * @property {string} program the `capstan` that runs
 * @property {number} secondsPerSlot
 * @property {number} genesisTime Unix seconds
 * @property {Contract} contract
 * @property {string[]} accounts addresses of the development accounts
 * @property {RegisteredOperator[]} operators
 * @property {(Cluster & { address: string, transactions: Registration[], folder?: string })[]} clusters `folder` is that of their ceremony
 * @property {Change[]} changes
 */

// --- what a beacon node says of duties, with numbers as numbers

/** @typedef {{ validator: number, slot: number }} SlotDuty */

/** @typedef {SlotDuty & { committee: number, position: number, length: number }} AttesterDuty */

/** @typedef {{ validator: number, positions: number[] }} SyncDuty */

/** @typedef {{ attesters: AttesterDuty[], sync: SyncDuty[], proposers: SlotDuty[] }} EpochDuties */

// --- the Beacon API's JSON, as far as it is read here

/** @typedef {{ epoch: string, root: string }} Checkpoint */

/** @typedef {{ slot: string, index?: string, beacon_block_root: string, source: Checkpoint, target: Checkpoint }} AttestationData */

/** @typedef {{ data: AttestationData, aggregation_bits: string, committee_bits: string }} Attestation */

/**
 * @typedef {object} BlockBody
 * @property {Attestation[]} attestations
 * @property {{ sync_committee_bits: string }} sync_aggregate
 * @property {{ fee_recipient: string, block_hash: string }} [execution_payload] before Gloas
 * @property {string[]} [blob_kzg_commitments] before Gloas
 * @property {{ message: { fee_recipient: string, block_hash: string, parent_block_hash: string, blob_kzg_commitments: string[] } }} [signed_execution_payload_bid] from Gloas on
 * @property {{ data: { slot: string, payload_present: boolean }, aggregation_bits: string }[]} [payload_attestations] from Gloas on
 */

/**
 * A signed block with the name of its fork.
 * @typedef {{ version: string, message: { slot: string, proposer_index: string, parent_root: string, body: BlockBody } }} Block
 */

/**
 * Signed blocks of the canonical chain by slot.
 * @typedef {Map<number, Block>} Blocks
 */

// --- what an execution client answers, as far as it is read here

/** @typedef {{ address: string, topics: string[], data: string }} Log */

/** @typedef {{ status: string, blockNumber: string, contractAddress: string | null, logs: Log[] }} Receipt */

// --- what the proxies write down

/**
 * A request and its answer, as far as there is one.
 * @typedef {object} Exchange
 * @property {"exchange"} type
 * @property {string} method
 * @property {string} path
 * @property {number} request_micros
 * @property {number | null} status null where no answer came
 * @property {number | null} [response_micros]
 * @property {string} [request_body]
 * @property {string} [request_base64] instead of the body where it is no text
 * @property {string} [response_body] of refusals
 */

/** @typedef {{ type: "event", event: string, micros: number, data: string }} ProxyEvent */

/** @typedef {Exchange | ProxyEvent | { type: "subscribed" | "unread" }} ProxyLine */

// --- what the recorder writes down

/** @typedef {{ type: "event", event: "single_attestation", micros: number, data: { attester_index: string, data: AttestationData } }} VoteEvent */

/** @typedef {{ type: "event", event: "head" | "finalized_checkpoint" | "chain_reorg", micros: number }} ChainEvent */

/** @typedef {{ type: "gap", micros: number, reason: string }} Gap */

/** @typedef {VoteEvent | ChainEvent | Gap | ({ type: "duties", epoch: number } & EpochDuties)} RecorderLine */

export {};
