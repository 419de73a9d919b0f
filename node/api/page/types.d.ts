// What the node answers, for the compiler alone: the node does not serve this file.
// Fields that older versions lack, or that a node leaves out while it starts, are optional.

export interface Fork {
  detail: string;
  is_urgent: boolean;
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
  holes: number;
  repaired: number;
  snapshot?: { block: number; finding: string } | null;
  checkpoint?: { block: number; digest: string; finding: string; audited_percent: number } | null;
}

export interface Registry {
  block?: number | null;
  head_block?: number | null;
  blocks_behind?: number;
  digest?: string | null;
  completeness?: Completeness;
}

export interface Status {
  version: string;
  network: string;
  ready: boolean;
  not_ready_because: string[];
  notes?: string[];
  is_observer?: boolean;
  slots_per_epoch?: number;
  operator: { id: number | null };
  registry?: Registry;
  beacon?: { head_slot?: number | null; syncing?: boolean | null; optimistic?: boolean | null; node?: string | null };
  validators?: { by_state?: Record<string, number> };
  duties?: { scheduled: number; submitted: number; failed: number; running: number };
  refused?: Record<string, number>;
  dropped?: Record<string, number>;
  safety?: Safety;
  forks?: Fork[];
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
  validators: number;
  quorum: number;
  taking_part: number;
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
  known: number;
  unknown: number;
  gwei: Amounts | null;
}

export interface Rewards {
  total: Sums;
  epochs: { epoch: number; time: number; sums: Sums | null; unknown_because: string | null }[];
  blocks: { slot: number; missed_because: string | null; value_wei: string | null }[];
}

export interface Cluster {
  owner: string;
  operators: number[];
  validators: number;
  liquidated: boolean;
  asset: string | null;
  balance: string | null;
  effective_balance: number | null;
  expected_effective_balance: number | null;
  runway_days: number | null;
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
  heard?: { round?: number | null } & Partial<Record<Part, Times>>;
  rounds?: Record<string, { start: number; end: number; leader?: number | null }>;
  bad_partial_signatures?: number[];
  disagreeing?: number[];
  beacon_answer?: string | null;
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
export type Judged = { committee: Committee, level: Level, words: string, absent: number[] };
/** One operator over all committees. It is `missing` in so many, of which `blocking` have no quorum; `late` is its worst median in milliseconds, or -1; `lost` is in gwei. */
export type Operator = Pick<Member, "operator" | "own" | "duties" | "took_part" | "bad_signatures"> & { level: Level, missing: number, blocking: number, isHeard?: boolean, late: number, lost: number };
/** An epoch of a chart; without `values` it is not known. */
export type Column = { epoch: number, values?: [number, number], text?: string };
/** `isDetail`: only for who looks closer. */
export type Fact = { name: string, text: string, level: Level, isDetail?: boolean };
/** `place` is the section that has more. */
export type Finding = { text: string, place?: string };
export type Story = { title: string, meaning: string, rows: [string, string[]][] };
