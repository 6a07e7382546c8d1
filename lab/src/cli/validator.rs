//! `synod validator` adds, removes and lists validators. Each change is a
//! [switch](synod_localnet::switch).

use std::fmt;

use clap::Subcommand;
use serde::Serialize;
use synod_consensus::Chain;
use synod_consensus::engine::{Role, ValidatorId, params_of};
use synod_localnet::network::Network;
use synod_localnet::pay::stake::draws_by_stake;
use synod_localnet::query::status;
use synod_localnet::switch::{SwitchRequest, ValidatorChange};
use synod_text::{capitalised, counted, percent};

use super::context::Context;
use super::switch::{self, TimeoutArg};
use super::violation;
use crate::error::CommandError;
use crate::hints::LOST_DISK;
use crate::shell::{Shell, render};

/// `synod validator`.
#[derive(Debug, Subcommand)]
pub(super) enum ValidatorCommand {
    /// Let nodes vote, or change their stakes
    #[command(after_help = "\
Example:
  synod validator add peer6              # after `synod node add`
  synod validator add peer1 --stake 3    # also if it is a validator already

All nodes restart, and a new era begins, as with `synod switch`.")]
    Add {
        /// The nodes, such as peer6 or peer6,peer7
        #[arg(value_name = "NODES", required = true)]
        nodes: Vec<String>,
        /// The weight of each one's vote, if the engine has the parameter `stakes` [default: the
        /// smallest of the others]; with pos, the coins that are created as its stake
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
        stake: Option<u64>,
        #[command(flatten)]
        limit: TimeoutArg,
    },
    /// Make validators follow the chain without voting
    #[command(after_help = "\
Example:
  synod validator remove peer2
  synod validator remove peer3 peer4     # also if they are down, and the others have no quorum

All nodes restart, and a new era begins, as with `synod switch`. The nodes stay in the network;
`synod node remove` lets a validator leave it.")]
    Remove {
        /// The nodes, such as peer2 or peer3,peer4
        #[arg(value_name = "NODES", required = true)]
        nodes: Vec<String>,
        #[command(flatten)]
        limit: TimeoutArg,
    },
    /// Show the validators with their stakes, and how many may crash
    #[command(after_help = "Example:\n  synod validator list")]
    List,
}

pub(super) async fn run(context: &Context, command: ValidatorCommand) -> Result<(), CommandError> {
    let network = context.network()?;
    let (validators, limit) = match command {
        ValidatorCommand::Add { nodes, stake, limit } => {
            (ValidatorChange::Add { nodes: nodes.join(","), stake }, limit.timeout)
        }
        ValidatorCommand::Remove { nodes, limit } => {
            (ValidatorChange::Remove(nodes.join(",")), limit.timeout)
        }
        ValidatorCommand::List => return list(context.shell, &network).await,
    };
    let request = SwitchRequest { validators, limit, ..SwitchRequest::default() };
    switch::execute(context, network, &request).await
}

/// The votes that a final block needs.
#[derive(Debug, Serialize)]
pub(super) struct Quorum {
    stake: u64,
    total_stake: u64,
    /// The number of validators that may crash, whichever they are.
    crashes_max: usize,
    #[serde(skip)]
    validators: usize,
    /// Whether the engine will change its members on its own.
    #[serde(skip)]
    has_planned_changes: bool,
}

impl Quorum {
    /// That of the current era; `None` if its engine has no validators.
    pub(super) fn of(chain: &Chain) -> Option<Self> {
        let validators = chain.genesis().engine.validators().len();
        if validators == 0 {
            return None;
        }
        let stakes = chain.stakes();
        let stake = chain.quorum_stake();
        let heaviest = stakes.heaviest_first();
        let leaves_quorum = |count: &usize| stakes.sum(heaviest[*count..].iter().copied()) >= stake;
        let crashes_max = (1..heaviest.len()).take_while(leaves_quorum).count();
        Some(Self {
            stake: as_given(chain, stake),
            total_stake: as_given(chain, stakes.total()),
            crashes_max,
            validators,
            has_planned_changes: !chain.planned_quorums().is_empty(),
        })
    }
}

impl fmt::Display for Quorum {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { stake, total_stake, crashes_max, validators, has_planned_changes } = *self;
        let all = counted(validators, "validator");
        if total_stake == validators as u64 {
            write!(out, "A quorum is {stake} of {all}")?;
        } else {
            write!(out, "A quorum is {stake} of the {total_stake} units of stake of {all}")?;
        }
        if has_planned_changes {
            write!(out, " until the first of the planned `changes`")?;
        }
        match crashes_max {
            0 => write!(out, ", so the chain can stall while one is down."),
            count => write!(out, ", so any {count} may crash."),
        }
    }
}

/// Converts a stake to the unit in which the user gave it. Engines divide all stakes by their
/// greatest common divisor.
fn as_given(chain: &Chain, stake: u64) -> u64 {
    let first = params_of(chain.genesis()).get("stakes").and_then(|all| all.get(0)?.as_u64());
    stake.saturating_mul(first.map_or(1, |first| first / chain.stakes().of(ValidatorId(0))))
}

/// The result of `validator list`.
#[derive(Debug, Serialize)]
struct ValidatorList {
    era: u32,
    engine: &'static str,
    validators: Vec<ListedValidator>,
    quorum: Option<Quorum>,
}

#[derive(Debug, Serialize)]
struct ListedValidator {
    name: String,
    stake: u64,
    /// The state of its node, as in `synod status`, or `removed`.
    state: &'static str,
    /// The role that its node reports, such as `retired`.
    role: Option<String>,
    #[serde(skip)]
    has_seen_violation: bool,
}

impl ListedValidator {
    fn has_lost_disk(&self) -> bool {
        [Role::Recovering, Role::Retired].iter().any(|it| self.role.as_deref() == Some(it.name()))
    }

    fn votes(&self) -> bool {
        self.state == "ready" && !self.has_seen_violation && !self.has_lost_disk()
    }
}

async fn list(shell: Shell, network: &Network) -> Result<(), CommandError> {
    let chain = network.chain()?;
    let mut validators = Vec::new();
    let status = status::status(network).await;
    violation::warn(status.fork().as_ref());
    for (index, peer) in network.indices().into_iter().zip(status.peers) {
        let Some(id) = network.validators().id_of(index) else { continue };
        validators.push(ListedValidator {
            has_seen_violation: peer.has_seen_violation(),
            name: peer.name,
            stake: as_given(&chain, chain.stakes().of(id)),
            state: peer.state,
            role: peer.status.and_then(|status| Some(status.engine?.role)),
        });
    }
    // A snapshot can bring back validators whose nodes were removed since.
    for (number, validator) in chain.genesis().engine.validators().iter().enumerate() {
        let id = ValidatorId(number as u8);
        if network.validators().node_of(id).is_none() {
            validators.push(ListedValidator {
                name: validator.name.clone(),
                stake: as_given(&chain, chain.stakes().of(id)),
                state: "removed",
                role: None,
                has_seen_violation: false,
            });
        }
    }
    let list = ValidatorList {
        era: chain.genesis().era_number(),
        engine: chain.about().name,
        validators,
        quorum: Quorum::of(&chain),
    };
    shell.result(&list, || list_text(shell, &list));
    Ok(())
}

fn list_text(shell: Shell, list: &ValidatorList) -> String {
    let ValidatorList { era, engine, validators, quorum } = list;
    if draws_by_stake(engine) {
        return format!(
            "under {engine}, locked coins make the blocks; `synod stake show` lists them"
        );
    }
    let Some(quorum) = quorum else {
        return format!("{engine} has no validators; `synod switch pbft` lets the nodes vote");
    };
    let mut table = shell.table(&["VALIDATOR", "#STAKE", "#SHARE", "STATE", "ROLE"]);
    for ListedValidator { name, stake, state, role, has_seen_violation } in validators {
        let state = if *has_seen_violation { violation::HALTED } else { state };
        let share = percent(*stake as f64 / quorum.total_stake as f64);
        let role = role.as_deref().unwrap_or("-");
        table.add_row([name.as_str(), &stake.to_string(), &share, state, role]);
    }
    let mut lines = vec![format!("{}\n\nEra {era} runs {engine}. {quorum}", render(&table))];
    lines.extend(margin_line(validators, quorum));
    if validators.iter().any(ListedValidator::has_lost_disk) {
        lines.push(format!("{}.", capitalised(LOST_DISK)));
    }
    lines.join("\n")
}

/// How many more may crash, if some validators do not vote.
fn margin_line(validators: &[ListedValidator], quorum: &Quorum) -> Option<String> {
    let missing = validators.iter().filter(|it| !it.votes());
    let missing = Vec::from_iter(missing.map(|it| it.name.as_str()));
    if missing.is_empty() || quorum.has_planned_changes {
        return None;
    }
    let mut stakes = Vec::from_iter(validators.iter().filter(|it| it.votes()).map(|it| it.stake));
    stakes.sort();
    // At worst, the heaviest crash first.
    let is_quorum = |count: &usize| {
        stakes[..*count].iter().copied().fold(0, u64::saturating_add) >= quorum.stake
    };
    let margin = match (1..=stakes.len()).find(is_quorum).map(|needed| stakes.len() - needed) {
        None => "there is no quorum".to_owned(),
        Some(0) => "one more crash can end the quorum".to_owned(),
        Some(count) => format!("any {count} of the others may crash"),
    };
    Some(format!("Without the votes of {}, {margin}.", synod_text::list(&missing, "and")))
}
