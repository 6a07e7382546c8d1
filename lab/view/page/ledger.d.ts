// The answers of the routes below `/v1/ledger`, which `lab/localnet/src/explorer` makes. A value that
// is not known is null. A refusal is `{ error: { code, message } }`.

/** Base units in decimal digits, because they can exceed 2^53. A coin has 10^8. */
export type Units = string;

/** An address, and its wallet's name if the network has the wallet. */
export interface Owner {
  address: string;
  wallet: string | null;
}

export interface UtxoId {
  tx: string;
  index: number;
}

export interface BlockName {
  id: string;
  height: number;
}

/** A node that gives no answer, or only a part of one. `indexing` and `busy` pass by themselves. */
export interface Absent {
  node: string;
  reason: "busy" | "down" | "failed" | "indexing" | "light" | "paused" | "pruned";
  /** What went wrong, if the reason is `failed`. */
  message?: string;
}

/** The nodes that give the same answer. Groups are in the order of their first nodes. */
export type Group<Answer> = Answer & { nodes: string[] };

/** A part of a list: at most `size` rows, after the first `skip` of `total`. */
export interface Page<Row> {
  rows: Row[];
  skip: number;
  size: number;
  total: number;
}

export type OutputKind = "plain" | "stake" | "unbonding";

/** A transaction in a list, with its first three payers and receivers. */
export interface TransactionRow {
  id: string;
  is_coinbase: boolean;
  from: Owner[];
  from_total: number;
  /** Without the change, unless there is nothing else. */
  to: (Owner & { amount: Units; kind: OutputKind })[];
  to_total: number;
  /** The sum over all receivers. */
  amount: Units;
  fee: Units | null;
}

export interface BlockRow extends BlockName {
  parent: string;
  time_unix_ms: number;
  /** Null before the chain's first switch. */
  era: number | null;
  /** Without the coinbase. */
  transaction_count: number;
  bytes: number;
  /** The name of the node or validator that made it. */
  producer: string | null;
  /** Who gets the reward. */
  miner: Owner | null;
}

/** `GET /v1/ledger?before=HEIGHT`: the wallets, and the main chain of each side of a fork. */
export interface Overview {
  wallets: Owner[];
  /** Newest first. `next` is the `before` of the next page. Light clients list no blocks. */
  groups: Group<{ tip: BlockName; blocks: BlockRow[]; next: number | null }>[];
  /** For each chain that has left the highest one: a node of either, and their last common block. */
  splits: { nodes: [string, string]; common: BlockName }[];
  absent: Absent[];
}

/** `GET /v1/ledger/search?text=TEXT`. `nodes` know the block or transaction. */
export interface Matches {
  /** The node of that name, and who gets its rewards. */
  node: { name: string; miner: Owner | null } | null;
  addresses: Owner[];
  /** If a block was found by its `height`, `is_main` says whether the main chain of its `nodes` has it. */
  blocks: Group<{ id: string; height: number | null; is_main: boolean | null }>[];
  transactions: Group<{ id: string }>[];
  absent: Absent[];
}

/** `GET /v1/ledger/blocks/ID?skip=N`. `block` is null if no node that answers has its content. */
export interface BlockReport {
  header: BlockHeader | null;
  block: Block | null;
  groups: Group<BlockStanding>[];
  absent: Absent[];
}

export interface BlockHeader extends BlockName {
  parent: string;
  time_unix_ms: number;
  root: string;
  /** What its seal shows, as the node's API says it. */
  validity: Validity;
  /** Whether a node has checked its content, too. */
  is_validated: boolean;
  children: string[];
  /** The other blocks at its height. */
  siblings: string[];
  fork: Fork | null;
}

export interface Block extends BlockRow {
  coinbase: TransactionRow;
  transactions: Page<TransactionRow>;
  /** The owners of the stakes that it slashes. */
  slashed: Owner[];
}

/** A stale branch and the main chain of `node`, each with its blocks since `common_height`. */
export interface Fork {
  node: string;
  engine: string;
  common_height: number;
  blocks: number;
  main_blocks: number;
  /** Why the main chain wins. Left out if the branch is heavier. */
  lead?: "choice" | "final" | "tie" | "weight";
}

/** By the engine of the block's own era. Large numbers are decimal digits. */
export type Validity = { engine: string; era: number } & (
  | { kind: "genesis" }
  | { kind: "signed"; signers: string[] }
  | {
      kind: "stake";
      staker: string;
      second: number;
      difficulty: string;
      draw?: { seed: string; kernel: string; stake_min: Units };
    }
  | { kind: "votes"; view?: number; validators: { name: string; voted: boolean; stake?: string }[]; quorum?: string }
  | { kind: "work"; target: string; nonce: string; expected_hashes: string }
);

export interface BlockStanding {
  status: "final" | "invalid" | "main" | "stale" | "unknown";
  /** The fewest among the nodes. */
  confirmations: number;
  /** The block that their main chain has at this height instead. */
  instead: string | null;
}

/** `GET /v1/ledger/transactions/ID?inputs=SKIP&outputs=SKIP`. Null if no node has it. */
export interface TransactionView {
  transaction: Transaction | null;
  /** The first few transactions that spend one of the same UTXOs, which are in `shared`. */
  rivals: (Transaction & { shared: Input[] })[];
  rivals_total: number;
  /** Whether a node has not searched all its stale blocks. */
  has_more_rivals: boolean;
  /** What the reversed transaction `tx` had `paid` a receiver, and the `amount` of it that no winner pays. */
  losses: (Owner & { tx: string; amount: Units; paid: Units })[];
  absent: Absent[];
}

export interface Transaction extends TransactionRow {
  bytes: number;
  inputs: Page<Input>;
  outputs: Page<Output>;
  groups: Group<Verdict>[];
  /** The nodes whose own reorganisation has reversed it. */
  was_confirmed_at: string[];
  fork: Fork | null;
}

export interface Input extends Owner {
  utxo: UtxoId;
  amount: Units | null;
}

export interface Output extends Owner {
  index: number;
  amount: Units;
  kind: OutputKind;
  is_change: boolean;
  /** The transactions that spend it, each with the nodes that say so. */
  spent_by: Group<{ id: string; is_pending: boolean }>[];
  /** The nodes that have its transaction and no spender. A stake may still have been slashed. */
  unspent_at: string[];
}

/** What `synod tx show` says at a node. */
export interface Verdict {
  status: "confirmed" | "conflicted" | "final" | "pending" | "reversed" | "unknown";
  block: BlockName | null;
  /** The fewest among the nodes. */
  confirmations: number;
  /** The transactions that these nodes believe instead. */
  rivals: string[];
  /** Without rivals: the conflicted transaction whose output it spends. */
  conflicted_parent: string | null;
  /** The blocks that confirmed it until the chain of one of these nodes left them. */
  taken_back: BlockName[];
  /** Checked against the block's root. */
  merkle: MerklePath | null;
}

export interface MerklePath {
  index: number;
  leaves: number;
  leaf: string;
  /** From the leaf up. */
  siblings: string[];
  root: string;
}

/** `GET /v1/ledger/addresses/ADDRESS_OR_WALLET?skip=N&before=NEXT`. `skip` is for the UTXOs. */
export interface AddressReport extends Owner {
  groups: Group<Holdings>[];
  /** Transactions from or to it whose UTXOs are taken or gone at `nodes`. No history has them. */
  conflicted: Group<TransactionRow & { status: "conflicted" | "reversed"; was_confirmed_at: string[] }>[];
  has_more_conflicted: boolean;
  absent: Absent[];
}

export interface Holdings {
  balance: Units;
  spendable: Units;
  /** Rewards that cannot be spent yet, without stake. */
  immature: Units;
  pending_in: Units;
  pending_out: Units;
  stake: { locked: Units; unlocking: Units; slashed_at: number | null } | null;
  utxos: Page<Utxo>;
  /** Newest first. Null if none of these nodes can tell; `absent` says why. */
  history: { rows: HistoryRow[]; next: string | null; pruned_up_to: number | null } | null;
}

export interface Utxo extends UtxoId {
  amount: Units;
  kind: OutputKind;
  /** Null while it is pending. */
  height: number | null;
  is_coinbase: boolean;
  is_mature: boolean;
  is_spent_by_pending: boolean;
}

export interface HistoryRow {
  id: string;
  /** Received less spent: it begins with "-" if the address paid. */
  amount: Units;
  /** The first three who were paid, or who paid. */
  others: Owner[];
  others_total: number;
  is_coinbase: boolean;
  /** Null while it is pending. */
  height: number | null;
  time_unix_ms: number | null;
}

/** `GET /v1/ledger/mempool?node=NAME&skip=N&conflicts=SKIP`. Without `node`, all are asked. */
export interface MempoolReport {
  groups: Group<{ bytes: number; transactions: Page<TransactionRow> }>[];
  /** The double spends that any node has noticed. */
  conflicts: Page<{ utxo: UtxoId; sides: [ConflictSide, ConflictSide] }>;
  absent: Absent[];
}

export interface ConflictSide {
  id: string;
  /** The nodes that have noticed the double spend, and keep this transaction. */
  kept_by: string[];
}
