//! `synod fault`: injects faults into a running network and removes them.

use std::time::Duration;

use clap::Subcommand;
use serde_json::json;
use synod_localnet::faults::{Fault, PeerFaults};
use synod_localnet::network::Network;
use synod_node::api::types::Shape;
use synod_sim::model::ModelError;

use super::context::Context;
use crate::error::CommandError;
use crate::shell::render;
use crate::units::{self, format_duration};

/// `synod fault`.
#[derive(Debug, Subcommand)]
pub(super) enum FaultCommand {
    /// Partition the network into groups that cannot communicate
    #[command(after_help = "\
Example:
  synod fault partition peer1,peer2           # these two against all others
  synod fault partition 'peer1,peer2|peer3|rest'")]
    Partition {
        /// The groups: lists of peers separated by |; `rest` means all peers not listed
        sides: String,
    },
    /// Remove partitions, delays, losses and bandwidth limits, and restart suspended miners
    #[command(after_help = "Example:\n  synod fault heal")]
    Heal {
        /// A comma-separated list of peers, or all
        #[arg(default_value = "all")]
        peers: String,
    },
    /// Delay everything that peers send; 0ms removes the delay
    #[command(after_help = "Example:\n  synod fault delay peer1,peer2 50ms --jitter 10ms")]
    Delay {
        /// A comma-separated list of peers, or all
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
        /// A comma-separated list of peers, or all
        peers: String,
        /// The share of lost packets, from 0 to 1
        #[arg(value_parser = units::share, allow_negative_numbers = true)]
        share: f64,
    },
    /// Cut the link between two peers, or make it slow or lossy; without options it is repaired
    #[command(after_help = "Example:\n  synod fault link peer1,peer2 --cut\n  synod fault link \
                            peer1,peer2 --delay 200ms")]
    Link {
        /// The two peers, separated by a comma
        peers: String,
        /// Close the connection, and refuse new ones
        #[arg(long, conflicts_with_all = ["delay", "loss"])]
        cut: bool,
        /// The delay in each direction
        #[arg(long, value_name = "TIME", default_value = "0ms", value_parser = units::duration)]
        delay: Duration,
        /// The share of lost packets, from 0 to 1
        #[arg(long, value_name = "SHARE", default_value = "0", value_parser = units::share)]
        loss: f64,
    },
    /// Limit the bandwidth of peers; `none` removes the limit
    #[command(after_help = "Example:\n  synod fault bandwidth all 500k")]
    Bandwidth {
        /// A comma-separated list of peers, or all
        peers: String,
        /// The limit in bytes per second, such as 500k or 2M
        #[arg(value_parser = parse_limit)]
        rate: Limit,
    },
    /// Suspend mining or minting on peers until `synod fault heal`; they still follow the chain
    #[command(after_help = "Example:\n  synod fault rest peer1,peer2")]
    Rest {
        /// A comma-separated list of peers, or all
        peers: String,
    },
    /// Show the active faults of all peers
    #[command(after_help = "Example:\n  synod fault show")]
    Show,
    /// Pause the processes of peers (SIGSTOP)
    #[command(after_help = "Example:\n  synod fault pause peer2")]
    Pause {
        /// A comma-separated list of peers, or all
        peers: String,
    },
    /// Continue paused peers (SIGCONT)
    #[command(after_help = "Example:\n  synod fault resume peer2")]
    Resume {
        /// A comma-separated list of peers, or all
        peers: String,
    },
    /// Kill peers without warning (SIGKILL)
    #[command(after_help = "Example:\n  synod fault kill peer1,peer4")]
    Kill {
        /// A comma-separated list of peers, or all
        peers: String,
    },
    /// Restart peers, including stopped and killed ones, and wait until they are ready
    #[command(after_help = "Example:\n  synod fault restart peer1,peer4")]
    Restart {
        /// A comma-separated list of peers, or all
        peers: String,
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

/// A fault that is applied to each of a list of peers.
struct PeerFault {
    /// The fault's name in JSON.
    name: &'static str,
    fault: Fault,
    /// The list of peers, as the command line has it.
    peers: String,
    /// The start of the text that reports the result.
    message: String,
}

pub(super) async fn run(context: &Context, command: FaultCommand) -> Result<(), CommandError> {
    let mut network = context.network()?;
    let PeerFault { name, fault, peers, message } = match command {
        FaultCommand::Partition { sides } => return partition(context, &network, &sides).await,
        FaultCommand::Link { peers, cut, delay, loss } => {
            let delay_ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
            let shape = Shape { delay_ms, loss, ..Shape::default() };
            return link(context, &network, &peers, cut, shape).await;
        }
        FaultCommand::Show => return show(context, &network).await,
        FaultCommand::Restart { peers, timeout } => {
            return restart(context, &mut network, &peers, timeout).await;
        }
        FaultCommand::Bandwidth { peers, rate } => PeerFault {
            name: "bandwidth",
            // A rate of 0 removes the limit.
            fault: Fault::Bandwidth(rate.0.unwrap_or(0)),
            peers,
            message: "bandwidth limit changed:".to_owned(),
        },
        FaultCommand::Delay { peers, delay, jitter } => PeerFault {
            name: "delay",
            fault: Fault::Delay { delay, jitter },
            peers,
            message: format!("delayed by {}:", format_duration(delay)),
        },
        FaultCommand::Heal { peers } => {
            PeerFault { name: "heal", fault: Fault::Heal, peers, message: "healed".to_owned() }
        }
        FaultCommand::Kill { peers } => {
            PeerFault { name: "kill", fault: Fault::Kill, peers, message: "killed".to_owned() }
        }
        FaultCommand::Loss { peers, share } => PeerFault {
            name: "loss",
            fault: Fault::Loss(share),
            peers,
            message: format!("{} % packet loss:", share * 100.0),
        },
        FaultCommand::Pause { peers } => {
            PeerFault { name: "pause", fault: Fault::Pause, peers, message: "paused".to_owned() }
        }
        FaultCommand::Rest { peers } => {
            let message = if network.manifest().settings.consensus.has_validators() {
                "no effect, because validators do not mine; use `synod fault pause` to stop"
            } else {
                "mining suspended:"
            };
            PeerFault {
                name: "rest",
                fault: Fault::PauseMining,
                peers,
                message: message.to_owned(),
            }
        }
        FaultCommand::Resume { peers } => {
            PeerFault { name: "resume", fault: Fault::Resume, peers, message: "resumed".to_owned() }
        }
    };
    let indices = network.parse_peers(&peers)?;
    let changed = network.apply(fault, &indices).await?;
    report(context, &network, name, &changed, &message);
    Ok(())
}

async fn link(
    context: &Context,
    network: &Network,
    peers: &str,
    is_cut: bool,
    shape: Shape,
) -> Result<(), CommandError> {
    let ends = <[usize; 2]>::try_from(network.parse_peers(peers)?).map_err(|_| {
        CommandError::usage(format!("`{peers}`: a link has two peers, such as peer1,peer2"))
    })?;
    network.set_link(ends, is_cut, shape).await?;
    report(context, network, "link", &ends, if is_cut { "link cut:" } else { "link changed:" });
    Ok(())
}

async fn restart(
    context: &Context,
    network: &mut Network,
    peers: &str,
    timeout: Duration,
) -> Result<(), CommandError> {
    let indices = network.parse_peers(peers)?;
    let bar = context.shell.spinner("restarting");
    network.restart(&indices, timeout).await?;
    bar.finish_and_clear();
    report(context, network, "restart", &indices, "restarted");
    Ok(())
}

async fn partition(context: &Context, network: &Network, text: &str) -> Result<(), CommandError> {
    let names = network.names();
    let side_of_peer = network.parse_sides(text)?;
    network.partition(&side_of_peer).await?;
    let side_count = side_of_peer.iter().max().map_or(0, |side| side + 1);
    let members = |side| {
        names
            .iter()
            .zip(&side_of_peer)
            .filter(|(_, of)| **of == side)
            .map(|(name, _)| *name)
            .collect()
    };
    let sides: Vec<Vec<&str>> =
        (0..side_count).map(members).filter(|side: &Vec<&str>| !side.is_empty()).collect();
    context.shell.result(&json!({ "fault": "partition", "sides": sides }), || {
        let lists: Vec<String> = sides.iter().map(|side| side.join(", ")).collect();
        format!("partitioned: {}", lists.join("  |  "))
    });
    Ok(())
}

async fn show(context: &Context, network: &Network) -> Result<(), CommandError> {
    let peers = network.faults().await?;
    context.shell.result(&json!({ "peers": peers }), || {
        let header = [
            "PEER",
            "CUT FROM",
            "#DELAY MS",
            "#JITTER MS",
            "#LOSS",
            "#BYTES/S",
            "#SHAPED LINKS",
            "MINER",
        ];
        let mut table = context.shell.table(&header);
        for PeerFaults { peer, faults } in &peers {
            let cut = network.peers().iter().filter(|entry| faults.cut.contains(&entry.peer_id));
            let cut: Vec<&str> = cut.map(|entry| entry.name.as_str()).collect();
            let Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s } = faults.default;
            table.add_row([
                peer.clone(),
                if cut.is_empty() { "-".to_owned() } else { cut.join(",") },
                delay_ms.to_string(),
                jitter_ms.to_string(),
                loss.to_string(),
                bandwidth_bytes_per_s.to_string(),
                faults.links.len().to_string(),
                if faults.resting { "suspended" } else { "-" }.to_owned(),
            ]);
        }
        render(&table)
    });
    Ok(())
}

fn report(context: &Context, network: &Network, fault: &str, indices: &[usize], message: &str) {
    let names: Vec<&str> =
        indices.iter().map(|index| network.peers()[*index].name.as_str()).collect();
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
