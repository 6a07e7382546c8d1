// The records of docs/api.md, and what the page's modules share.
/// <reference types="uplot" />

declare const d3: typeof import("d3-force");

interface Header {
  event: "network";
  name: string;
  about: string;
  is_simulated: boolean;
  engine: string;
  votes?: string[];
  block_time_ms: number;
  speed: number;
  nodes: { name: string; address?: string; share?: number; role?: "validator" | "light" | "attacker" }[];
  wallets: string[];
  modes: string[];
  behaviours: [string, string][];
  strategies?: [string, string][];
  scenario?: string;
  theory: number[][];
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
  text: string;
  is_undone?: boolean;
  is_on_copy?: boolean;
}

interface Search extends At {
  words: string;
  mode: string;
  holders: number[];
  failure: string | null;
  hops: number | null;
  messages: number;
  latency_ms: number;
  path: [number, number, string][];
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
  /** The run of a classic has no records of sending, but these two fields. */
  sent_ms?: number;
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
    | { event: "end"; text: string }
    | ({ event: "fault" } & Fault)
    | { event: "partition"; groups: number[][] }
    | { event: "payment"; id: string; submitted: boolean }
    | ({ event: "receive" } & Receive)
    | ({ event: "search" } & Search)
    | ({ event: "send" } & Send)
    | { event: "state"; state: string }
    | { event: "story"; text: string }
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
}

interface Payment {
  id: string;
  /** When and where a user has submitted it. */
  submitted?: At;
  /** The times at which nodes have accepted it. */
  accepted: number[];
  blocks: Block[];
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
