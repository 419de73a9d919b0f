// What the node answers, for the compiler alone: the node does not serve this file.
// Fields that a node may leave out, or that the samples of `scripts/page` do, are optional.

export interface Fork {
  detail: string;
  is_urgent: boolean;
}

export interface NextFork {
  name: string;
  epoch: number;
  begins_at: number;
  lacking: { code: string; sentence: string }[];
}

export interface Safety {
  clock?: { ahead_millis: number | null; error_millis: number; is_off: boolean };
  registry?: { seconds: number | null; limit_seconds: number; is_too_old: boolean };
  doppelganger?: { under_observation: number; alive: number } | null;
  registrations_differ?: { operator: number; differs: string; theirs: string; slot: number; count: number }[];
  blocks_with_other_fee_recipient?: number;
}

export interface Completeness {
  is_proven: boolean;
  proven_block: number | null;
  audit?: { state: string } | null;
  holes: number;
  repaired: number;
  snapshot?: { block: number; finding: string } | null;
  checkpoint?: { block: number; digest: string; finding: string; audited_percent: number; proven_shares?: number; waiting_shares?: number } | null;
}

export interface Registry {
  block?: number | null;
  client?: string | null;
  head_block?: number | null;
  blocks_behind?: number;
  digest?: string | null;
  completeness?: Completeness;
}

export interface Cause {
  code: string;
  sentence: string;
  remedy: string;
  fault: string;
  stops: string;
  urgency: string;
  is_obstacle: boolean;
  explained_by: string | null;
  consequence?: string | null;
  operators: number[];
  committee: string | null;
}

export interface Disk {
  holds: string;
  path: string;
  free_bytes: number | null;
  total_bytes: number | null;
  is_low: boolean;
  is_full: boolean;
}

export interface BeaconNode {
  name: string;
  not_ready_because: string | null;
  optimistic?: boolean | null;
  wrong_date_millis?: number | null;
  standing?: string;
  unanswered?: string[];
  is_left_out_at_fork?: boolean;
  relay: string;
  relay_problem?: string | null;
  fee_recipients_refused?: string | null;
  version?: string | null;
  head_slot?: number | null;
  latency_micros?: number | null;
}

export interface Upcoming {
  proposals: { slot: number; validator_index: number }[];
  proposals_known_until: number | null;
  sync_committees: { from_slot: number; to_slot: number; validators: number[] }[];
}

export interface ScoreWindow {
  percent: number;
  is_low: boolean;
  first_epoch: number;
  last_epoch: number;
  steps: { step: string; lost: number }[];
  committees: { operators: number[]; lost: number }[];
  periods: { time: number; lost: number }[];
}

export interface Earnings {
  block: number;
  amounts: { asset: string; amount: string }[];
}

export interface Inclusion {
  role: string;
  included: number;
  missed: number;
  without_payload?: number;
  unchecked?: number;
  unconfirmed?: boolean;
  validators: number[];
}

export interface Status {
  version: string;
  network: string;
  ready: boolean;
  condition: string;
  committees?: Record<string, number>;
  inclusion?: Inclusion[];
  causes?: Cause[];
  is_observer?: boolean;
  slots_per_epoch?: number;
  slot_millis?: number;
  genesis_time?: number;
  upcoming?: Upcoming;
  score?: { day: ScoreWindow; month: ScoreWindow } | null;
  operator_names?: { by_id: Record<string, string>; problem: string | null };
  disks?: Disk[];
  signer?: { address: string; is_up: boolean; problem: string | null } | null;
  operator: { id: number | null; earnings?: Earnings | null };
  registry?: Registry;
  beacon?: { nodes?: BeaconNode[] };
  validators?: { by_state?: Record<string, number> };
  duties?: { scheduled: number; submitted: number; failed: number; running: number };
  refused?: Record<string, number>;
  dropped?: Record<string, number>;
  safety?: Safety;
  forks?: Fork[];
  /** Null until the node knows its chain. */
  next_forks?: { ethereum: NextFork | null; ssv: NextFork | null } | null;
  standby?: { name: string; is_active: boolean } | null;
  /** 0 until the node knows its chain. */
  slot: number;
}

export interface Slot {
  slot: number;
  epoch: number | null;
  submitted: number;
  failed: number;
  running: number;
  not_selected: number;
  not_included?: number;
  without_payload?: number;
  proposals?: number;
  reasons?: Record<string, number>;
}

export interface Member {
  operator: number;
  own: boolean;
  duties: number;
  took_part: number;
  bad_signatures: number;
  last_slot: number | null;
  lateness_ms: number | null;
}

export interface Committee {
  committee_id: string;
  state: string;
  summary: string;
  silent: number[];
  owners: string[];
  registered_validators: number;
  acknowledged: boolean;
  operators: Member[];
}

export interface Amounts {
  earned: number;
  ideal: number;
  lost_by_cause: Record<string, number>;
  lost_by_operator: Record<string, number>;
  missed_payloads_by_cause: Record<string, { gwei: number | null; unknown: number }>;
}

export interface Sums {
  checked: number;
  unknown: number;
  unchecked?: number;
  gwei: Amounts | null;
}

export interface Epoch {
  epoch: number;
  sums: Sums | null;
  unknown_because: string | null;
  unknown_parts?: { part: string; why: string }[];
  is_pending?: boolean;
}

export interface PayloadLoss {
  cause: string;
  leader: number | null;
}

export interface RewardedBlock {
  slot: number;
  validator_index: number;
  missed_because: string | null;
  payload_loss?: PayloadLoss;
  missed_payload_wei?: string;
  reward_gwei: number | null;
  value_wei: string | null;
  promised_wei?: string | null;
  reward_state?: "known" | "unchecked" | "unknown";
  received_wei?: string | null;
  received_state?: "known" | "unchecked" | "unknown";
  origin: string | null;
}

export interface Rewards {
  epochs: Epoch[];
  blocks: RewardedBlock[];
}

export interface Cluster {
  condition: string;
  problems: string[];
  committee_id: string;
  committee: Committee | null;
  fee_recipient: string;
  owner: string;
  operators: number[];
  validators: number;
  liquidated: boolean;
  asset: string | null;
  balance: string | null;
  effective_balance: number | null;
  expected_effective_balance: number | null;
  runway_days: number | null;
  is_upper_bound: boolean;
  runway_days_at_declared_fees: number | null;
  problem: string | null;
  stake_problem: string | null;
}

export interface Reason {
  phase: string;
  meaning: string;
  advice: string;
}

export interface Peer {
  id: string;
  address?: string | null;
  agent?: string | null;
  node_version?: string | null;
  direction?: string | null;
  state: string;
  score?: number | null;
  rejected?: number;
  last_rejection?: string | null;
}

export interface Validator {
  public_key: string;
  index: number | null;
  committee_id: string;
  state: string;
  because: string;
  owner: string | null;
  operators: number[];
  slashed?: boolean;
  effective_balance?: number | null;
  withdrawal_credentials?: string | null;
}

export interface ValidatorsPage {
  validators: Validator[];
  total: number;
  next: string | null;
}

/** When each operator was heard first, by its number, in microseconds since the start of the slot. */
export type Times = Record<string, number>;

export type Part = "proposals" | "prepares" | "commits" | "round_changes" | "pre_signatures" | "post_signatures";

export interface Duty {
  slot: number;
  role: string;
  validator_index: number;
  committee_id: string;
  outcome: string;
  reason: string | null;
  round: number | null;
  leader: number | null;
  micros: Record<string, number | null>;
  operators?: number[];
  own_operator?: number | null;
  waits?: Record<string, number>;
  heard?: { round?: number | null; other_rounds?: Record<string, Record<string, Times>> } & Partial<Record<Part, Times>>;
  rounds?: Record<string, { start: number; end: number; leader?: number | null }>;
  bad_partial_signatures?: number[];
  disagreeing?: number[];
  beacon_answer?: string | null;
  block?: { origin: string | null; value_wei: string | null; payload?: { state: "awaited" | "included" } | ({ state: "lost" } & PayloadLoss) } | null;
  included?: { slot: number } | null;
  warnings?: string[];
}

/** By the route below /v1/. */
export interface Answers {
  status: Status;
  peers: { peers: Peer[] };
  committees: { committees: Committee[] };
  clusters: { clusters: Cluster[] };
  rewards: Rewards;
  reasons: { reasons: Record<string, Reason> };
  slots: { slots: Slot[] };
  duties: { duties: Duty[] };
  validators: ValidatorsPage;
}

// What the page makes of them.

/** `bad` costs duties now, `watch` may soon, `none` says neither good nor bad. */
export type Level = "bad" | "watch" | "good" | "none";
/** One operator over all committees. It is `missing` in so many, of which `blocking` have no quorum; `late` is its worst median in milliseconds, or -1; `lost` is in gwei. */
export type Operator = Pick<Member, "operator" | "own" | "duties" | "took_part" | "bad_signatures"> & { level: Level, missing: number, blocking: number, isJudged: boolean, late: number, lost: number };
export type Counts = Pick<Slot, "submitted" | "failed" | "running" | "not_included" | "without_payload">;
/** The fields of an address. */
export type Place = Partial<Record<"owner" | "validator" | "slot" | "role" | "epochs" | "validators" | "search" | "page" | "range", string | number>>;
/** What is opened in place of the overview. `load` is called every slot; it may `draw` what it has so far, which says whether the view is still open. */
export type View = { readonly title: string, load: (draw: () => boolean) => Promise<void>, trail?: () => Node[], head: () => Node[], cards: () => Node[] };
/** Epochs, both included. */
export type Stretch = { from: number, to: number };
/** Without `values` it is not known. */
export type Column = Stretch & { values?: [number, number], isPartial?: boolean, text?: string };
export type BlockRow = { slot: number, validator: number, level: Level, outcome: string, value: string, reward: string, isWithoutPayload?: boolean };
/** `isDetail`: only for who looks closer. `isFinding`: also listed at the top. `lacks`: a line for each thing that is lacking. */
export type Fact = { name: string, text: string, level: Level, isDetail?: boolean, isFinding?: boolean, lacks?: string[] };
/** `place` is the section that has more. */
export type Finding = { text: string, place: string };
/** The operators that a failed duty names. `hasWaited`: for operators. `isAlone`: this node heard no other. */
export type Blame = { hasWaited: boolean, isAlone: boolean, missing: number[], late: number[], invalid: number[] };
export type Story = { title: string, meaning: string, rows: [string, string[]][] };
