//! `synod fault`: injects faults into a running network and removes them.

use std::time::Duration;

use clap::Subcommand;
use futures::future::join_all;
use serde_json::json;
use synod_localnet::LocalnetError;
use synod_localnet::control::faults::{self, PeerFaults};
use synod_localnet::control::restart;
use synod_localnet::description::NodeId;
use synod_localnet::description::behaviours::{self, ALL};
use synod_localnet::description::fault_support::check_behaviour;
use synod_localnet::description::selection::{indices_in, selection};
use synod_localnet::folder::node_list;
use synod_localnet::network::Network;
use synod_localnet::process::PeerState;
use synod_localnet::query::reach;
use synod_node::api::types::{Faults, Shape, WaitingFor};
use synod_peer::Behaviour;
use synod_scenario::config::{Action, PeerSelection, Tail};
use synod_sim::model::{ModelError, Rate, Span};
use synod_text::percent;

use super::absent;
use super::context::Context;
use super::machines::warn_of_silent;
use super::stall;
use super::status::clock_lead_line;
use super::up::wait_usable;
use crate::error::CommandError;
use crate::hints::LOST_DISK;
use crate::shell::{render, write_remark};
use crate::units::{self, format_duration};

/// `synod fault`.
#[derive(Debug, Subcommand)]
pub(super) enum FaultCommand {
    /// Partition the network into groups that cannot communicate
    #[command(after_help = "\
Example:
  synod fault partition peer1,peer2           # these two against all others
  synod fault partition 'peer1,peer2|peer3|rest'

External nodes, such as those of `synod join`, belong to the last group.")]
    Partition {
        /// The groups: lists of nodes separated by |; `rest` means all nodes not listed
        sides: String,
    },
    /// Remove all faults of links, clocks and behaviour, and restart suspended miners; killed and
    /// paused nodes stay so
    #[command(after_help = "\
Example:
  synod fault heal

A node's time never runs backwards. One whose clock was ahead stays ahead until the clock has caught
up, or until `synod fault restart`. A warning says so.")]
    Heal {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", default_value = "all")]
        peers: Vec<String>,
    },
    /// Delay everything that nodes send; 0ms removes the delay
    #[command(after_help = "Example:\n  synod fault delay peer1,peer2 50ms --jitter 10ms")]
    Delay {
        /// A comma-separated list of nodes, or all
        #[arg(value_name = "NODES")]
        peers: String,
        /// The delay of what each of them sends, such as 50ms
        #[arg(value_parser = units::duration)]
        delay: Duration,
        /// The largest random deviation from the delay, up or down
        #[arg(long, value_name = "TIME", default_value = "0ms", value_parser = units::duration)]
        jitter: Duration,
    },
    /// Simulate packet loss, which delays data as TCP retransmissions do; 0 removes it
    #[command(after_help = "Example:\n  synod fault loss peer3 0.01")]
    Loss {
        /// A comma-separated list of nodes, or all
        #[arg(value_name = "NODES")]
        peers: String,
        /// The share of lost packets, from 0 to 1
        #[arg(value_parser = units::share, allow_negative_numbers = true)]
        share: f64,
    },
    /// Cut the link between two nodes, or make it slow or lossy; without options it is repaired
    #[command(after_help = "\
Example:
  synod fault link peer1,peer2 --cut
  synod fault link peer1,peer2 --delay 200ms

It acts on both directions. `synod fault omit` acts on one direction of all links of a node.")]
    Link {
        /// The two nodes, separated by a comma or a space
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
        /// Let nothing pass, as in a partition; `synod peers` marks the connection
        #[arg(long, conflicts_with_all = ["delay", "loss"])]
        cut: bool,
        /// The delay in each direction
        #[arg(long, value_name = "TIME", default_value = "0ms", value_parser = units::duration)]
        delay: Duration,
        /// The share of lost packets, from 0 to 1
        #[arg(long, value_name = "SHARE", default_value = "0", value_parser = units::share)]
        loss: f64,
    },
    /// Limit the bandwidth of nodes; `none` removes the limit
    #[command(after_help = "Example:\n  synod fault bandwidth all 500k")]
    Bandwidth {
        /// A comma-separated list of nodes, or all
        #[arg(value_name = "NODES")]
        peers: String,
        /// The limit in bytes per second, such as 500k or 2M
        #[arg(value_parser = parse_limit)]
        rate: Limit,
    },
    /// Suspend mining or minting on nodes until `synod fault heal`; they still follow the chain
    #[command(after_help = "\
Example:
  synod fault rest peer1,peer2

Validators do not mine, so under an engine with validators this changes nothing, and says so.
`synod fault pause` stops a validator.")]
    Rest {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
    },
    /// Make nodes lose a share of their messages for good; without options they lose none
    #[command(after_help = "Example:\n  synod fault omit peer2 --sent 0.3")]
    Omit {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
        /// The share of sent messages that are lost, from 0 to 1
        #[arg(long, value_name = "SHARE", default_value = "0", value_parser = units::share)]
        sent: f64,
        /// The share of received messages that are lost, from 0 to 1
        #[arg(long, value_name = "SHARE", default_value = "0", value_parser = units::share)]
        received: f64,
    },
    /// Set the clocks of nodes forward or back, or make them drift
    #[command(after_help = "Example:\n  synod fault clock peer2 --ahead 30s --drift-ppm -200")]
    Clock {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
        /// The time by which the clocks are set forward
        #[arg(long, value_name = "TIME", default_value = "0s", value_parser = units::duration)]
        ahead: Duration,
        /// The time by which the clocks are set back
        #[arg(long, value_name = "TIME", default_value = "0s", value_parser = units::duration)]
        behind: Duration,
        /// By how many parts per million the clocks are too fast; negative if too slow
        #[arg(long, value_name = "N", default_value_t = 0, allow_negative_numbers = true)]
        drift_ppm: i64,
    },
    /// Change the behaviour of nodes until `synod fault heal`
    #[command(after_help = "\
Example:
  synod fault turn peer2 silent

`corrupt` and `repeat` need a network without gossipsub, such as one of `synod up --gossip mesh`.")]
    Turn {
        /// A comma-separated list of nodes, or all
        #[arg(value_name = "NODES")]
        peers: String,
        /// accuse, corrupt, deny, exaggerate, grinder, hoard, honest, multi-minter, repeat,
        /// saboteur, selfish-miner or silent
        #[arg(value_parser = parse_behaviour)]
        behaviour: Behaviour,
    },
    /// Show the active faults of all nodes
    #[command(after_help = "Example:\n  synod fault show")]
    Show,
    /// Pause the processes of nodes (SIGSTOP)
    #[command(after_help = "Example:\n  synod fault pause peer2")]
    Pause {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
    },
    /// Continue paused nodes (SIGCONT)
    #[command(after_help = "Example:\n  synod fault resume peer2")]
    Resume {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
    },
    /// Crash nodes: kill their processes without warning (SIGKILL)
    #[command(name = "crash")]
    #[command(after_help = "Example:\n  synod fault crash peer1,peer4")]
    Kill {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
    },
    /// Crash nodes and erase their chains; they keep their keys
    #[command(after_help = "Example:\n  synod fault wipe peer4\n  synod fault restart peer4")]
    Wipe {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
    },
    /// Restart nodes, including stopped and killed ones, and wait until they are ready
    #[command(after_help = "Example:\n  synod fault restart peer1,peer4")]
    Restart {
        /// The nodes, separated by commas or spaces, or all
        #[arg(value_name = "NODES", required = true)]
        peers: Vec<String>,
        /// How long to wait until they are ready
        #[arg(long, value_name = "TIME", default_value = "1m", value_parser = units::duration)]
        timeout: Duration,
    },
}

/// A bandwidth limit in bytes per second, or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limit(Option<u64>);

fn parse_limit(text: &str) -> Result<Limit, ModelError> {
    if text == "none" {
        Ok(Limit(None))
    } else {
        units::byte_rate(text).map(|rate| Limit(Some(rate)))
    }
}

fn parse_behaviour(text: &str) -> Result<Behaviour, String> {
    let named = ALL.into_iter().find(|behaviour| behaviours::name(*behaviour) == text);
    named.ok_or_else(|| format!("expected one of: {}", ALL.map(behaviours::name).join(", ")))
}

/// What the nodes of a fault must be for it to be given.
#[derive(Clone, Copy)]
enum Need {
    /// Nothing, and all are reported.
    Nothing,
    /// They have a process.
    Process,
    /// They run, and their links can be shaped.
    Shaping,
    /// Nothing, but only those that answer are reported.
    Answer,
}

pub(super) async fn run(context: &Context, command: FaultCommand) -> Result<(), CommandError> {
    let mut network = context.network()?;
    let (name, need, message) = match &command {
        FaultCommand::Partition { sides } => return partition(context, &mut network, sides).await,
        FaultCommand::Restart { peers, timeout } => {
            return restart(context, &mut network, &peers.join(","), *timeout).await;
        }
        FaultCommand::Show => return show(context, &network).await,
        other => other.describe(&network),
    };
    let lock = faults::lock_for_action(&mut network).await?;
    let action = command.action(&network)?;
    let mut indices = indices_in(&action);
    match need {
        Need::Nothing => {}
        Need::Process => {
            if let Some(index) = indices.iter().find(|it| network.state(**it) == PeerState::Stopped)
            {
                network.check_machine(*index)?;
                let peer = network.nodes()[*index].name.clone();
                return Err(LocalnetError::NotRunning { peer }.into());
            }
        }
        Need::Shaping => faults::check_shapeable(&network, &indices)?,
        Need::Answer => indices = network.ready(&indices),
    }
    faults::execute_locked(&mut network, lock, &action).await?;
    warn_of_silent(&network);
    report(context, &network, name, &indices, &message);
    if matches!(action, Action::Clock { .. } | Action::Repair { .. }) {
        warn_of_clock_leads(&network, &indices).await;
    }
    if matches!(action, Action::Repair { .. }) {
        absent::note(&network, &indices_in(&action), ", which healing does not change");
    }
    let has_validator = indices.iter().any(|index| network.validators().contains(*index));
    if has_validator && matches!(action, Action::Wipe { .. }) {
        write_remark("note", LOST_DISK);
    }
    Ok(())
}

/// Warns of those of these nodes that do not vote, because they have lost their disks.
async fn warn_of_lost_disks(network: &Network, indices: &[NodeId]) {
    let ready = network.ready(indices);
    let answers = join_all(ready.into_iter().map(|index| reach::reach(network, index))).await;
    let mut names = Vec::new();
    for peer in answers.into_iter().flatten() {
        if peer.status.waiting.as_ref().is_some_and(|it| it.reason == WaitingFor::Disk) {
            names.push(peer.name);
        }
    }
    if !names.is_empty() {
        write_remark("warning", &format!("{}: {LOST_DISK}", names.join(", ")));
    }
}

/// Warns of those of these nodes whose time has not followed their clock backwards.
async fn warn_of_clock_leads(network: &Network, indices: &[NodeId]) {
    let ready = network.ready(indices);
    let answers = join_all(ready.into_iter().map(|index| reach::reach(network, index))).await;
    let mut names = Vec::new();
    for peer in answers.into_iter().flatten() {
        if let Some(lead_ms) = peer.status.clock_lead_ms {
            write_remark("warning", &clock_lead_line(&peer.name, lead_ms));
            names.push(peer.name);
        }
    }
    if !names.is_empty() {
        let restart = format!("synod fault restart {}", names.join(","));
        write_remark("hint", &format!("a node takes its clock's time when it starts: {restart}"));
    }
}

impl FaultCommand {
    /// The fault's name in JSON, what it needs, and the start of the text that reports it.
    fn describe(&self, network: &Network) -> (&'static str, Need, String) {
        let has_validators = network.description().chain.consensus.has_validators();
        let (name, need, message) = match self {
            Self::Bandwidth { .. } => ("bandwidth", Need::Shaping, "bandwidth limit changed:"),
            Self::Clock { .. } => ("clock", Need::Nothing, "clock changed:"),
            Self::Delay { delay, .. } => {
                return (
                    "delay",
                    Need::Shaping,
                    format!("delayed by {}:", format_duration(*delay)),
                );
            }
            Self::Heal { .. } => ("heal", Need::Answer, "healed"),
            Self::Kill { .. } => ("kill", Need::Process, "killed"),
            Self::Link { cut: true, .. } => ("link", Need::Shaping, "link cut:"),
            Self::Link { .. } => ("link", Need::Shaping, "link changed:"),
            Self::Loss { share, .. } => {
                return ("loss", Need::Shaping, format!("{} % packet loss:", share * 100.0));
            }
            Self::Omit { .. } => ("omit", Need::Nothing, "omissions changed:"),
            Self::Pause { .. } => ("pause", Need::Process, "paused"),
            Self::Rest { .. } if has_validators => {
                ("rest", Need::Answer, "nothing to suspend, because validators do not mine:")
            }
            Self::Rest { .. } => ("rest", Need::Answer, "mining suspended:"),
            Self::Resume { .. } => ("resume", Need::Process, "resumed"),
            Self::Turn { .. } => ("turn", Need::Nothing, "behaviour changed:"),
            Self::Wipe { .. } => ("wipe", Need::Nothing, "wiped"),
            Self::Partition { .. } | Self::Restart { .. } | Self::Show => {
                unreachable!("{OWN_PATHS}")
            }
        };
        (name, need, message.to_owned())
    }

    /// The action that the command is another way to write.
    fn action(&self, network: &Network) -> Result<Action, CommandError> {
        let at = Span::ZERO;
        let named =
            |list: &str| node_list::parse_peers(network, list).map(|indices| selection(&indices));
        let listed = |words: &[String]| named(&words.join(","));
        let span =
            |time: Duration| Span::from_nanos(time.as_nanos().try_into().unwrap_or(u64::MAX));
        Ok(match *self {
            Self::Bandwidth { ref peers, rate } => Action::Bandwidth {
                at,
                peers: named(peers)?,
                rate: rate.0.and_then(Rate::from_bytes_per_sec),
            },
            Self::Clock { ref peers, ahead, behind, drift_ppm } => {
                let [ahead, behind] = [ahead, behind].map(span);
                let action = Action::Clock { at, peers: listed(peers)?, ahead, behind, drift_ppm };
                let checked = action.draw(network.nodes().index_end() as u32, 0);
                checked.map_err(|error| CommandError::usage(error.to_string()))?
            }
            Self::Delay { ref peers, delay, jitter } => {
                Action::Delay { at, peers: named(peers)?, delay: span(delay), jitter: span(jitter) }
            }
            Self::Heal { ref peers } => Action::Repair { at, peers: listed(peers)? },
            Self::Kill { ref peers } => {
                Action::Crash { at, peers: listed(peers)?, tail: Tail::Kept }
            }
            Self::Link { ref peers, .. }
                if node_list::parse_peers(network, &peers.join(","))?.len() != 2 =>
            {
                let peers = peers.join(" ");
                let message = format!("`{peers}`: a link has two nodes, such as peer1,peer2");
                return Err(CommandError::usage(message));
            }
            Self::Link { ref peers, cut, delay, loss } => {
                Action::Link { at, peers: listed(peers)?, cut, delay: span(delay), loss }
            }
            Self::Loss { ref peers, share } => Action::Loss { at, peers: named(peers)?, share },
            Self::Omit { ref peers, sent, received } => {
                Action::Omit { at, peers: listed(peers)?, sent, received }
            }
            Self::Pause { ref peers } => Action::Pause { at, peers: listed(peers)? },
            Self::Rest { ref peers } => Action::Rest { at, peers: listed(peers)? },
            Self::Resume { ref peers } => Action::Resume { at, peers: listed(peers)? },
            Self::Turn { ref peers, behaviour } => {
                let peers = named(peers)?;
                check_behaviour(network.description(), behaviour)?;
                Action::Turn { at, peers, behaviour }
            }
            Self::Wipe { ref peers } => Action::Wipe { at, peers: listed(peers)? },
            Self::Partition { .. } | Self::Restart { .. } | Self::Show => {
                unreachable!("{OWN_PATHS}")
            }
        })
    }
}

const OWN_PATHS: &str = "`run` handles this command itself";

async fn restart(
    context: &Context,
    network: &mut Network,
    peers: &str,
    timeout: Duration,
) -> Result<(), CommandError> {
    let indices = node_list::parse_peers(network, peers)?;
    let bar = context.shell.spinner("restarting");
    restart::restart(network, &indices, timeout).await?;
    wait_usable(network, &indices, timeout, &bar).await;
    bar.finish_and_clear();
    report(context, network, "restart", &indices, "restarted");
    warn_of_lost_disks(network, &indices).await;
    stall::warn(network).await;
    Ok(())
}

async fn partition(
    context: &Context,
    network: &mut Network,
    text: &str,
) -> Result<(), CommandError> {
    let lock = faults::lock_for_action(network).await?;
    let members = node_list::parse_sides(network, text)?;
    let sides: Vec<PeerSelection> = members.iter().map(|side| selection(side)).collect();
    faults::execute_locked(network, lock, &Action::Partition { at: Span::ZERO, sides }).await?;
    warn_of_silent(network);
    let name = |index: &NodeId| network.nodes()[*index].name.as_str();
    let sides: Vec<Vec<&str>> =
        members.iter().map(|side| side.iter().map(name).collect()).collect();
    context.shell.result(&json!({ "fault": "partition", "sides": sides }), || {
        let lists: Vec<String> = sides.iter().map(|side| side.join(", ")).collect();
        format!("partitioned: {}", lists.join("  |  "))
    });
    Ok(())
}

async fn show(context: &Context, network: &Network) -> Result<(), CommandError> {
    let peers = faults::active(network).await?;
    let has_validators = network.description().chain.consensus.has_validators();
    context.shell.result(&json!({ "peers": peers }), || {
        let header = [
            "NODE",
            "CUT FROM",
            "#DELAY MS",
            "#JITTER MS",
            "#LOSS",
            "#BYTES/S",
            "#SHAPED LINKS",
            "MINER",
            "OTHER",
        ];
        let mut table = context.shell.table(&header);
        for PeerFaults { peer, faults, clock_lead_ms } in &peers {
            let cut = network.nodes().values().filter(|entry| faults.cut.contains(&entry.peer_id));
            let mut cut: Vec<&str> = cut.map(|entry| entry.name.as_str()).collect();
            cut.extend(faults.cut_external.then_some("external"));
            let Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s } = faults.default;
            table.add_row([
                peer.clone(),
                if cut.is_empty() { "-".to_owned() } else { cut.join(",") },
                delay_ms.to_string(),
                jitter_ms.to_string(),
                percent(loss),
                match bandwidth_bytes_per_s {
                    0 => "unlimited".to_owned(),
                    limit => limit.to_string(),
                },
                faults.links.len().to_string(),
                if faults.resting && !has_validators { "suspended" } else { "-" }.to_owned(),
                other_faults(faults, *clock_lead_ms),
            ]);
        }
        render(&table)
    });
    absent::note_left_out(context);
    Ok(())
}

/// The faults that have no column of their own.
fn other_faults(faults: &Faults, clock_lead_ms: Option<u64>) -> String {
    let has_lost_links = !faults.lost_to.is_empty() || !faults.lost_from.is_empty();
    let others = [
        has_lost_links.then_some("silent cut"),
        (faults.omit_sent + faults.omit_received > 0.0).then_some("omissions"),
        faults.clock.map(|_| "wrong clock"),
        clock_lead_ms.map(|_| "ahead of its clock"),
        faults.behaviour.as_deref().and_then(behaviours::named).map(behaviours::name),
    ];
    let others: Vec<&str> = others.into_iter().flatten().collect();
    if others.is_empty() { "-".to_owned() } else { others.join(", ") }
}

fn report(context: &Context, network: &Network, fault: &str, indices: &[NodeId], message: &str) {
    let names: Vec<&str> =
        indices.iter().map(|index| network.nodes()[*index].name.as_str()).collect();
    context.shell.result(&json!({ "fault": fault, "peers": names }), || {
        format!("{message} {}", names.join(", "))
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bandwidth_limit_can_be_none() {
        assert_eq!(parse_limit("none"), Ok(Limit(None)));
        assert_eq!(parse_limit("2M"), Ok(Limit(Some(2_000_000))));
        assert!(parse_limit("fast").is_err());
    }
}
