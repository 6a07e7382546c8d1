// The records of docs/reference/events.md, and what the page's modules share.
/// <reference types="uplot" />

declare const d3: typeof import("d3-force");

/** What a switch of the consensus changes. */
interface EraFacts {
  engine: string;
  votes?: string[];
  block_time_ms: number;
  nodes: NodeFacts[];
  strategies?: [string, string][];
  /** All eras of the chain after the first. */
  eras?: EraStart[];
}

/** The first block of an era. */
interface EraStart {
  number: number;
  engine: string;
  block: string;
  height: number;
}

interface Header extends EraFacts {
  event: "network";
  name: string;
  about: string;
  is_simulated: boolean;
  engines?: [string, string][];
  speed: number;
  wallets: string[];
  modes: string[];
  behaviours: [string, string][];
  scenario?: string;
  theory: number[][];
  /** In a tour: when the lesson begins, the names and titles of all lessons, and its written text. */
  lesson?: { from_ms: number; tour: [string, string][]; text?: Narration };
}

interface NodeFacts {
  name: string;
  address?: string;
  share?: number;
  role?: "validator" | "light" | "attacker" | "traitor" | "removed" | null;
}

/** See lab/view/src/narration.rs. */
interface Narration {
  question: string;
  remember: string[];
  command: string;
  command_hint: string;
  steps: { event?: string; after_ms?: number; history_ms?: number; text: string; shows: string[] }[];
}

type Seal =
  | { kind: "genesis" }
  | { kind: "stake"; owner: string; difficulty: number }
  | { kind: "votes"; view: number; validators: number[] }
  | { kind: "work"; hashes: number };

interface At {
  time_ms: number;
  node: number;
}

interface Block extends At {
  id: string;
  parent: string;
  height: number;
  bytes: number;
  miner: string | null;
  payments: string[];
  seal: Seal;
  /** The page's own: whether the block was made before its node was followed, so that `time_ms` is too late. */
  isOld?: boolean;
}

interface Fault {
  cut: number[];
  delay_ms: number;
  loss: number;
  links: [number, number, number][];
}

interface Tables {
  id: string;
  is_superpeer: boolean;
  keys: number;
  roles: Record<string, number[] | undefined>;
  /** The first bits of the keys that the node answers for. */
  zones?: string[];
}

interface Tally {
  name: string;
  voters: number[];
  needed: number;
}

interface Vertex {
  id: string;
  round: number;
  author: number;
  parents: string[];
}

interface Mark {
  id: string;
  label: string;
  reason?: string;
  witnesses?: string[];
}

interface BranchWeight {
  block: string;
  votes: number;
  boost: number;
  total: number;
}

interface LogEntry {
  index: number;
  term: number;
  is_committed: boolean;
}

/** What a node's engine, or a classic's process, tells about itself. Vertices and marks come once, all else holds until the next record. */
interface EngineState extends At {
  role: string;
  round?: [string, number];
  leader?: number;
  remark?: string;
  values?: [string, string][];
  tallies?: Tally[];
  vertices?: Vertex[];
  marks?: Mark[];
  log?: LogEntry[];
  weights?: BranchWeight[];
}

/** A line of a classic's story. `label` lacks the node's name. With `from`, it tells of a lost message. */
interface Told {
  time_ms: number;
  node: number | null;
  text: string;
  label?: string;
  from?: number | null;
}

interface AttackStep {
  time_ms: number;
  strategy: string;
  share: number;
  confirmations: number;
  merchant: number;
  attackers: number[];
  payment: string;
  rival: string;
  price?: number;
  text: string;
  is_undone?: boolean;
  is_on_copy?: boolean;
  split?: Split;
  /** On a real network: the tips of the merchant and the attacker, once a step has compared their branches. */
  tips?: [string, string];
}

/** The two sides of an attack with twins. The merchant's comes first. */
interface Split {
  sides: Side[];
  twins: number[];
  quorum: number;
  is_weighted: boolean;
  has_transactions: boolean;
  is_healed: boolean;
  culprits: number[];
}

interface Side {
  honest: number[];
  votes: number;
  final_height: number | null;
  has_halted: boolean;
}

interface Searching extends At {
  words: string;
  mode: string;
}

interface Search extends Searching {
  key?: string;
  holders: number[];
  failure: string | null;
  hops: number | null;
  messages: number;
  latency_ms: number;
  /** The sender, receiver, kind and arrival of each message. */
  path: [number, number, string, number?][];
}

interface Pressed {
  text: string;
  line: string | null;
  action: string | null;
  scenario?: string | null;
}

interface Send extends At {
  to: number[];
  kind: string;
  about?: string;
}

interface Receive extends At {
  from: number;
  kind: string;
  about?: string;
  bytes: number;
  /** The run of a classic has no records of sending, but this field. */
  sent_ms?: number;
  /** The values on the message. */
  text?: string;
}

type Entry = At &
  (
    | ({ event: "attack" } & AttackStep)
    | { event: "behaviour"; name: string }
    | ({ event: "block" } & Block)
    | { event: "clock"; speed: number }
    | ({ event: "command" } & Pressed)
    | { event: "conflict"; kept: string; seen: string }
    | { event: "connection"; peer: number; up: boolean }
    | { event: "dropped"; blocks: string[]; from: number; to: number }
    | { event: "end"; text: string }
    | ({ event: "engine" } & EngineState)
    | ({ event: "era" } & EraFacts)
    | ({ event: "fault" } & Fault)
    | { event: "gap"; block: string; ancestor: string }
    | { event: "move"; text: string; nodes: number[]; begins: boolean }
    | { event: "nodes"; nodes: NodeFacts[] }
    | { event: "partition"; groups: number[][] }
    | { event: "payment"; id: string; submitted: boolean }
    | ({ event: "receive" } & Receive)
    | ({ event: "search" } & Search)
    | ({ event: "searching" } & Searching)
    | ({ event: "send" } & Send)
    | { event: "state"; state: string; is_shut_down?: boolean }
    | ({ event: "status" } & TransactionStatus)
    | ({ event: "story" } & Told)
    | ({ event: "tables" } & Tables)
    | { event: "timer"; name: string }
    | { event: "tip"; id: string; height: number; depth: number }
    | { event: "view"; view: number; primary: number }
    | { event: "watch" }
  );

/** A message that has arrived. */
interface Message {
  from: number;
  to: number;
  sent: number;
  arrived: number;
  kind: string;
  about?: string;
  bytes: number;
  text?: string;
  /** In a picture: whether it is yet to arrive. */
  isUnderWay?: boolean;
}

interface Payment {
  id: string;
  /** When and where nodes have accepted it from others, and from users. */
  accepted: At[];
  submissions: At[];
  blocks: Block[];
  statuses?: import("./timeline.js").Timeline<TransactionStatus>;
}

/** What a real node has answered about a transaction. */
interface TransactionStatus extends At {
  id: string;
  outcome: "confirmed" | "conflicted" | "final" | "pending" | "reversed" | "unknown";
  block: { id: string; height: number } | null;
  confirmations: number;
  conflicts: { id: string; pays_the_same: boolean }[];
}

/** What the user has chosen. The page's address holds it. */
interface Choice {
  nodes: number[];
  block: string;
  layout: string;
  /** The search mode whose path is drawn in the network. */
  mode: string;
  tab: string;
  /** The length of the diagram's window in milliseconds, or "block". */
  span: string;
  /** The first and last time of the story's line that was clicked, which the diagram shows. */
  during: number[];
  /** In lecture mode, the number of the step, from 1. Otherwise 0. */
  step: number;
  /** The lesson of a tour. */
  lesson: string;
}

/** A line of the story, and a step of a lecture. */
interface Line {
  time: number;
  /** When the last node has done the same, or the block has reached the last node. */
  until?: number;
  /** When that began which led to it. */
  since?: number;
  nodes: number[];
  text: (who: string) => string;
  block?: string;
  /** The transactions that it tells of. */
  transactions?: () => string[];
  /** A quiet line gives way to the next quiet one. */
  tone?: "quiet" | "loud";
  /** Only a lecture tells details, and it leaves routine out. */
  level?: "detail" | "routine";
  /** Whether another line says the same. */
  isRedundant?: () => boolean;
  /** What the picture points out. */
  attack?: AttackStep;
  mark?: Mark;
  message?: Message;
  search?: Search;
  /** The number of the search's hops so far. */
  hops?: number;
  /** The node whose fingers are shown. */
  chooser?: number;
  /** In a written lesson, the diagram leaves out what has happened up to this time. */
  clearedAt?: number;
}

/** What a picture shows: a step of a lecture, or else the present. */
interface Scene {
  line?: Line;
  /** The time at which the step pauses. The picture is laid out for it. */
  end: number;
}

/** What each panel gets. */
interface Page {
  model: import("./model.js").Model;
  moment: import("./moment.js").Moment;
  clock: import("./time.js").Clock;
  choice: Choice;
  choose(change: Partial<Choice>): void;
  /** Sends a command, and shows its refusal. Absent in recordings. */
  command?: (body: object) => Promise<{ payment: string | null } | undefined>;
}

type Point = [number, number];
