//! Hints for errors of a local network, which name the commands that help.

use synod_consensus::ChainError;
use synod_ledger::PaymentError;
use synod_localnet::LocalnetError;
use synod_localnet::folder::configs::FOREIGN_GENESIS;
use synod_node::api::client::ClientError;
use synod_node::config::ConfigError;
use synod_subprocess::protocols::ProtocolError;

/// The hint for an engine that the program does not have.
const LOAD_PROTOCOL: &str = "`--protocol FILE` or SYNOD_PROTOCOL loads a protocol of your own";

/// The hint for a Python file where something else is expected.
pub(crate) const PYTHON_FILE: &str =
    "`--protocol FILE` loads a protocol in Python, and `--consensus` takes the `name` of its class";

/// The hint for a setting that blocks on demand rule out.
const ON_DEMAND: &str =
    "`--mine`, `--seed`, `--api-port` and `[play]` give a new network blocks on demand";

/// What becomes of a validator whose store is wiped or moved away.
pub(crate) const LOST_DISK: &str = "a validator that has lost its disk comes back without voting; \
                                    `synod switch` lets it vote again, and keeps the ledger";

const SWITCH_PACE: &str = "`synod switch --mine on-demand` changes the pace, and keeps the ledger";

const SWITCH_PACE_AND_ENGINE: &str =
    "`synod switch pow --mine on-demand` changes the engine and the pace, and keeps the ledger";

const ALREADY_RUNNING: &str = "`synod status` shows its nodes, and `synod fault restart NODE` starts a single one; for other \
     settings, run `synod down` first";

const FIXED_PORT: &str =
    "end the program that uses it; for a new network, you can also choose another --api-port";

const KEY_FORMATS: &str = "a key file contains the output of `synod wallet export`; a secret file \
                           contains 64 hexadecimal digits";

const NO_NODE_ANSWERS: &str = "`synod up` or `synod fault restart NODE` starts nodes, and \
                               `synod fault resume NODE` continues a paused one";

const TOO_FEW_COINS: &str = "choose a lower amount or another wallet; `synod wallet balance` shows \
                             spendable and pending coins";

/// The hint for an unknown engine. A loaded protocol need not have the name of its file.
pub(crate) fn unknown_engine() -> String {
    let loaded = synod_subprocess::loaded().into_iter();
    let names = loaded.map(|it| format!("`{}` has the engine `{}`", it.given(), it.name()));
    let parts = Vec::from_iter(names.chain([LOAD_PROTOCOL.to_owned()]));
    synod_text::escape::line(&parts.join("; ")).into_owned()
}

/// The hint for an error, if there is one.
pub(crate) fn hint(error: &LocalnetError) -> Option<String> {
    use LocalnetError as E;
    let hint = match error {
        E::AfterCombining { cause, .. } => return hint(cause),
        E::AlreadyRunning { .. } => ALREADY_RUNNING,
        E::Busy { .. } => "wait until it ends; `synod down` stops the network",
        E::Api { source: ClientError::Api(error), .. } => return error.hint.clone(),
        E::Api { source: ClientError::Unreachable { .. }, .. } => {
            "`synod status` shows which nodes are running"
        }
        E::Chain(ChainError::OnDemand { .. }) => ON_DEMAND,
        E::CoinsInUse { .. } => "the recipient is not paid; try again after the next block",
        E::Config(ConfigError::Read { .. }) => "check that the file exists and is readable",
        E::Config(_) => "correct the file; `synod node --help` lists all configuration fields",
        E::Conflicted { .. } => "`synod tx show ID` names the other transaction",
        E::Contradiction { is_ignored: true, .. } => "its engine ignores that; leave it out",
        E::Contradiction { option, got, .. } => return Some(of_contradiction(option, got)),
        E::ForeignDirectory { .. } | E::NetworkExists { .. } => {
            "use --dir with an empty or new directory"
        }
        E::FaultsNeedTcp => "create a network with --transport tcp or --transport both",
        E::Funds { .. } => TOO_FEW_COINS,
        E::NoPlay { needs_other_engine: false, .. } => SWITCH_PACE,
        E::NoPlay { .. } => SWITCH_PACE_AND_ENGINE,
        E::SnapshotExists { name } => {
            return Some(format!("`synod snapshot remove {name}` removes it"));
        }
        E::PortInUse { .. } => FIXED_PORT,
        E::NoStakes { .. } => "`synod switch pos` changes this network to proof of stake",
        E::Stake { .. } => {
            "`synod stake show` shows the locked coins; unconfirmed changes do not count yet"
        }
        E::KeyFormat { .. } => KEY_FORMATS,
        E::MachinesLate { .. } => "`--timeout` lets the command wait longer",
        E::NoNetwork { .. } => {
            "`synod up` creates one; --dir or SYNOD_DIR selects another directory"
        }
        E::NotLoopback { .. } => {
            "attacks only run on networks that synod created, at the addresses that it chose"
        }
        E::NotRunning { peer } => return Some(of_stopped_node(peer)),
        E::NoPeerAnswers { .. } => NO_NODE_ANSWERS,
        E::NotShared { .. } => "`synod find HASH` shows which nodes share it",
        E::TooFewPeers { .. } => "`synod fault restart NODE` starts a node again",
        E::Paused { peer } => return Some(format!("`synod fault resume {peer}` continues it")),
        E::Payment(PaymentError::TooManyInputs { .. }) => {
            "move a smaller amount, or combine the UTXOs with `synod tx send --from WALLET --to \
             WALLET --all`"
        }
        E::NotReached { .. } => "`synod status` shows the nodes, and --timeout waits longer",
        E::PeerStopped { .. } | E::TimedOut { .. } => "`synod logs NODE` shows the whole log",
        E::Removal(refusal) => return Some(refusal.hint()),
        E::Switch(error) => return Some(error.hint()),
        E::Protocol(error) => of_protocol(error)?,
        E::StoresDamaged { peers, running, .. } => {
            let names = Vec::from_iter(peers.iter().map(|peer| peer.name.as_str()));
            return Some(of_damage(&names.join(","), *running));
        }
        E::Schema { .. } => "use the version of synod that created the network, or another --dir",
        E::InterruptedAfterSend { id } | E::UnknownResult { id, .. } => {
            return Some(format!(
                "`synod tx show {id}` shows its status; another transaction could pay twice"
            ));
        }
        E::UnknownWallet { .. } => "`synod wallet list` shows the wallets",
        E::Unreal { .. } => "run the scenario in the simulator, or change these fields",
        E::TransactionFile { .. } => "`synod tx sign` writes a new file for this network",
        E::Utxo { .. } => "`synod wallet utxos WALLET` lists what a wallet can spend",
        E::SnapshotName { .. } | E::WalletName { .. } => {
            "use at most 32 letters, digits, `-` and `_`; an address is not a name"
        }
        E::Adversary { .. }
        | E::Check { .. }
        | E::PeerList(_)
        | E::Chain(_)
        | E::Genesis { .. }
        | E::Interrupted
        | E::Io { .. }
        | E::Key { .. }
        | E::Machine { .. }
        | E::NoPorts { .. }
        | E::NoTimedBlocks { .. }
        | E::NoProcessList
        | E::NoRandomness
        | E::OpenFiles { .. }
        | E::Payment(_)
        | E::Api { .. }
        | E::Running { .. }
        | E::Parameter(_)
        | E::Setting { .. }
        | E::Slurm { .. }
        | E::Toml { .. }
        | E::RemovedPeer { .. }
        | E::UnknownPeer { .. }
        | E::UnknownSnapshot { .. }
        | E::InvalidRequest { .. }
        | E::WalletExists { .. }
        | E::WasReset => return None,
    };
    Some(hint.to_owned())
}

fn of_stopped_node(peer: &str) -> String {
    format!("`synod fault restart {peer}` starts it, or `synod up` if the network is down")
}

fn of_contradiction(option: &str, wanted: &str) -> String {
    const ANOTHER: &str = "to create another network, use another --dir";
    let command = match option {
        "block_time" => format!("`synod switch --block-time {wanted}`"),
        "consensus" => format!("`synod switch {wanted}`"),
        "lottery" => format!("`synod switch --lottery {wanted}`"),
        "mine" => format!("`synod switch --mine {wanted}`"),
        "params" => "`synod switch --param NAME=VALUE`".to_owned(),
        "validators" => format!("`synod switch --validators {wanted}`"),
        "nodes" => {
            return format!(
                "`synod node add` and `synod node remove` change this network; {ANOTHER}"
            );
        }
        FOREIGN_GENESIS => {
            return "put the file back, or begin a new chain with `synod reset`".to_owned();
        }
        _ => return ANOTHER.to_owned(),
    };
    format!("{command} changes that, and keeps the ledger; {ANOTHER}")
}

/// The hint for damaged stores at the nodes `names`, beside which `running` nodes run.
pub(crate) fn of_damage(names: &str, running: usize) -> String {
    if running == 0 {
        return "check the disk. If another node has an intact store, move the damaged files \
                store.* away, and `synod up` fetches the chain from it. Otherwise restore the \
                whole network from a snapshot or a copy, or begin a new chain with `synod reset`"
            .to_owned();
    }
    format!(
        "check the disk, and move the files store.* out of each such folder. After `synod fault \
         restart {names}`, the chain is fetched from the other nodes. Never give a validator an \
         older copy of its store, because it could vote twice. Note that {LOST_DISK}"
    )
}

const fn of_protocol(error: &ProtocolError) -> Option<&'static str> {
    match error {
        ProtocolError::Changed { .. } => Some(
            "undo the change. Or let a network go on with the new code by `synod down` and \
             `synod switch`, and run an experiment without --resume",
        ),
        ProtocolError::Missing { .. } => Some(LOAD_PROTOCOL),
        ProtocolError::Failed(_) | ProtocolError::Load(_) => None,
    }
}
