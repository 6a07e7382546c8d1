//! `synod status`: shows the state of every node in a table.

use std::time::Duration;

use clap::Args;
use comfy_table::{Cell, Color};
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_localnet::query::fork::Fork;
use synod_localnet::query::stakes::{self, NodeStake};
use synod_localnet::query::status::{JoinedNode, NetworkStatus, PeerStatus};
use synod_localnet::query::waiting;
use synod_node::api::types::WaitingFor;
use synod_text::{escape, number, percent};

use super::context::Context;
use super::layout::{self, Screen};
use super::signals::wait_for_signal;
use super::{absent, machines, violation};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::hints;
use crate::shell::{Shell, short};
use crate::units::{format_count, format_duration};

/// `synod status`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod status
  synod status --watch
  synod status --json | jq '.peers[].status.height'

The exit code is 5 after a safety violation. It is 0 if nodes are down or lack a quorum; in the
JSON, `state` and `status.waiting.for` of each peer tell that.")]
pub(super) struct StatusArgs {
    /// Update the table every second, until Ctrl-C
    #[arg(long)]
    watch: bool,
}

/// Shows the status. Without `--watch`, the exit code is [`Exit::Check`] if the nodes report a
/// safety violation.
pub(super) async fn run(context: &Context, args: StatusArgs) -> Result<Exit, CommandError> {
    let mut network = context.network()?;
    if !args.watch {
        let status = stakes::status_with_stakes(&network).await;
        context.shell.result(&status, || table(context.shell, &status));
        return Ok(violation::exit(status.fork().as_ref()));
    }
    let watching = async {
        let mut screen = Screen::new(context.shell, Shell::print);
        loop {
            network.refresh();
            let status = stakes::status_with_stakes(&network).await;
            if context.shell.json {
                context.shell.json_line(&status);
            } else {
                screen.draw(&table(context.shell, &status));
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        () = watching => {}
        () = wait_for_signal() => {}
    }
    Ok(Exit::Ok)
}

/// Formats the network's status as a table, with a line about the chain and the reasons why it does
/// not grow.
pub(super) fn table(shell: Shell, network: &NetworkStatus) -> String {
    let rows = network.peers.iter().map(|peer| row(shell, peer, network));
    let mut rows: Vec<Vec<Cell>> = rows.chain(network.joined.iter().map(joined_row)).collect();
    let mut header = HEADER.to_vec();
    if network.peers.iter().any(|peer| peer.stake.is_some()) {
        header.extend(["#STAKE", "#SHARE"]);
        for (index, row) in rows.iter_mut().enumerate() {
            row.extend(stake_cells(network, network.peers.get(index).and_then(|peer| peer.stake)));
        }
    }
    if !network.machines.is_empty() {
        header.insert(1, "MACHINE");
        for (index, row) in rows.iter_mut().enumerate() {
            let machine = network.peers.get(index).and_then(|peer| peer.machine.as_deref());
            row.insert(1, Cell::new(machine.unwrap_or("-")));
        }
    }
    let table = layout::table(shell, &header, &rows, &OPTIONAL_COLUMNS);
    let agreement = match (network.tip, network.height_max) {
        (Some(_), Some(height)) if network.peers.iter().any(|peer| peer.status.is_none()) => {
            format!("the nodes that answer agree on the tip at height {height}")
        }
        (Some(_), Some(height)) => format!("all nodes agree on the tip at height {height}"),
        (None, Some(_)) => {
            "the nodes have different tips; `synod chain --tree` shows the branches".to_owned()
        }
        (_, None) => "no node answers".to_owned(),
    };
    let fork = network.fork();
    // Nodes can have the same tip although their commits conflict.
    let agreement = match fork {
        Some(Fork::Unproven(_)) => None,
        Some(Fork::Proven(_)) | None => Some(agreement),
    };
    let paused = network.peers.iter().filter(|peer| peer.state == "paused");
    let paused = Vec::from_iter(paused.map(|peer| peer.name.as_str()));
    let lines: Vec<String> = agreement
        .into_iter()
        .chain(network.cut.then(|| CUT.to_owned()))
        .chain(network.has_other_faults.then(|| FAULTS.to_owned()))
        .chain(absent::paused_line(&paused, ""))
        .chain(failure_lines(network))
        .chain(network.peers.iter().filter_map(|peer| {
            Some(clock_lead_line(&peer.name, peer.status.as_ref()?.clock_lead_ms?))
        }))
        .chain(era_line(network))
        .chain(consensus_line(network))
        .chain(waiting::reasons(network))
        .chain(remedy(network))
        .chain(network.machines.iter().map(machines::status_line))
        .collect();
    let text = format!("{table}\n\n{}", lines.join("\n"));
    violation::append(text.trim_end().to_owned(), fork.as_ref())
}

/// Why nodes have stopped by themselves, and what to do about it.
fn failure_lines(network: &NetworkStatus) -> Vec<String> {
    let mut names = Vec::new();
    let mut lines = Vec::new();
    for peer in network.peers.iter().filter(|peer| peer.pid.is_none()) {
        let Some(report) = &peer.error else { continue };
        if peer.is_damaged {
            names.push(peer.name.as_str());
        }
        lines.push(format!("{} has stopped: {}", peer.name, escape::line(report)));
    }
    if !names.is_empty() {
        lines.push(hints::of_damage(&names.join(","), network.ready_count()));
    }
    lines
}

/// Says that a node's time has not followed its clock backwards.
pub(super) fn clock_lead_line(name: &str, lead_ms: u64) -> String {
    let lead = format_duration(Duration::from_secs(lead_ms.saturating_add(500) / 1_000));
    format!("{name} is still {lead} ahead of its clock, because its time never runs backwards")
}

/// The current era. `None` before the first switch.
pub(super) fn era_line(network: &NetworkStatus) -> Option<String> {
    let reported = network.peers.iter().filter_map(|peer| peer.status.as_ref()?.era.as_ref());
    match reported.max_by_key(|era| era.number) {
        Some(era) => Some(format!("era {}: {} since block {}", era.number, era.engine, era.height)),
        None => Some(format!("era {}: {}", network.era?, network.consensus.about().name)),
    }
}

/// What revives a network whose quorum is down.
fn remedy(network: &NetworkStatus) -> Option<String> {
    let mut reports = network.peers.iter().filter_map(|it| it.status.as_ref()?.waiting.as_ref());
    let lacks_quorum = reports.any(|waiting| waiting.reason == WaitingFor::Quorum);
    let commands = network.without_stopped.as_ref().filter(|_| lacks_quorum)?;
    Some(format!(
        "`synod fault restart NODES` brings validators back, or `synod switch` if their disks are \
         lost;\nto go on without them, run {commands}"
    ))
}

/// The latest round with its leader, and how far the chain is final. `None` if the engine has
/// neither.
fn consensus_line(network: &NetworkStatus) -> Option<String> {
    let statuses = || network.peers.iter().filter_map(|peer| peer.status.as_ref());
    // The nodes with the longest chain know best.
    let ahead = statuses().filter(|status| Some(status.height) == network.height_max);
    let rounds = ahead.filter_map(|status| {
        let engine = status.engine.as_ref()?;
        Some((engine.round.as_ref()?, engine.leader.as_ref()))
    });
    let round = rounds.max_by_key(|(round, leader)| (leader.is_some(), round.number));
    let round = round.map(|(round, leader)| match leader {
        Some(leader) => format!("{} {}, led by {leader}", round.name, round.number),
        None => format!("{} {}, without a leader", round.name, round.number),
    });
    let last_final = statuses().filter_map(|status| Some(status.last_final?.height)).max();
    let last_final = last_final.map(|height| format!("blocks up to height {height} are final"));
    let parts: Vec<String> = round.into_iter().chain(last_final).collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}

const CUT: &str = "links are cut: `synod fault show` lists them, `synod fault heal` repairs them";
const FAULTS: &str =
    "faults are active: `synod fault show` lists them, `synod fault heal` ends them";
const HEADER: [&str; 10] =
    ["NODE", "STATE", "ADDRESS", "API", "#HEIGHT", "TIP", "#PEERS", "#MEMPOOL", "#HASHES/S", "#UP"];
/// The columns that a narrow terminal does not get, the least important first.
const OPTIONAL_COLUMNS: [&str; 8] =
    ["ADDRESS", "UP", "HASHES/S", "STAKE", "API", "MEMPOOL", "PEERS", "SHARE"];

fn stake_cells(network: &NetworkStatus, stake: Option<NodeStake>) -> [Cell; 2] {
    let Some(NodeStake { amount, share }) = stake else { return ["-"; 2].map(Cell::new) };
    let amount = if network.consensus.makers() == Makers::Stakers {
        number(amount as f64 / Amount::from_coins(1).0 as f64)
    } else {
        amount.to_string()
    };
    [amount, percent(share)].map(Cell::new)
}

/// A node that has joined on its own is known only by what its peers see of it.
fn joined_row(node: &JoinedNode) -> Vec<Cell> {
    let JoinedNode { peer_id, address, height, peers, .. } = node;
    let name = format!("…{}", &peer_id[peer_id.len().saturating_sub(8)..]);
    let address = address.split("/p2p/").next().unwrap_or(address);
    let height = height.map_or("-".to_owned(), |height| height.to_string());
    let cells = [&name, "joined", address, "-", &height, "-", &peers.to_string(), "-", "-", "-"];
    cells.map(Cell::new).into()
}

fn row(shell: Shell, peer: &PeerStatus, network: &NetworkStatus) -> Vec<Cell> {
    let state = if peer.has_seen_violation() { violation::HALTED } else { peer.state };
    let color = match state {
        "ready" if peer.status.is_some() => Color::Green,
        violation::HALTED | "stopped" | "unreachable" => Color::Red,
        _ => Color::Yellow,
    };
    let role = peer.status.as_ref().and_then(|status| match status.light {
        true => Some("light"),
        false => status.adversary.as_deref().or_else(|| {
            let role = status.engine.as_ref()?.role.as_str();
            ["recovering", "retired"].contains(&role).then_some(role)
        }),
    });
    let state = role.map_or_else(|| state.to_owned(), |role| format!("{state}, {role}"));
    let mut cells = vec![Cell::new(&peer.name), shell.cell(state, color)];
    let Some(status) = &peer.status else {
        // The address and the last six columns are unknown.
        cells.extend([Cell::new("-"), Cell::new(&peer.api)]);
        cells.extend(std::iter::repeat_with(|| Cell::new("-")).take(6));
        return cells;
    };
    let address = status
        .listen
        .first()
        .map_or("-", |address| address.split("/p2p/").next().unwrap_or(address));
    // `syncing` is the height of the best known header.
    let height = if status.height < status.syncing {
        format!("{}/{}", status.height, status.syncing)
    } else {
        status.height.to_string()
    };
    let tip = if network.agree {
        Cell::new(short(status.tip))
    } else {
        shell.cell(short(status.tip), Color::Yellow)
    };
    cells.extend([Cell::new(address), Cell::new(&peer.api), Cell::new(height), tip]);
    cells.extend([
        Cell::new(status.peers),
        Cell::new(status.mempool.payments),
        Cell::new(format_count(status.hash_rate)),
    ]);
    cells.push(Cell::new(format_duration(Duration::from_secs(status.uptime_ms / 1_000))));
    cells
}

#[cfg(test)]
mod tests {
    use synod_localnet::description::settings::Consensus;

    use super::*;

    #[test]
    fn a_stopped_peer_is_listed() {
        let shell = Shell { json: false, terminal: false, color: false };
        let peer = PeerStatus {
            machine: None,
            name: "peer1".to_owned(),
            state: "stopped",
            pid: None,
            peer_id: "12D3".to_owned(),
            api: "127.0.0.1:8001".to_owned(),
            stake: None,
            status: None,
            error: None,
            is_damaged: false,
        };
        let network = NetworkStatus {
            machines: Vec::new(),
            joined: Vec::new(),
            chain_id: "00".to_owned(),
            consensus: Consensus::of("pow"),
            era: None,
            without_stopped: None,
            agree: false,
            conflict: None,
            cut: false,
            has_other_faults: false,
            tip: None,
            height_max: None,
            peers: vec![peer],
        };
        let text = table(shell, &network);
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[0].starts_with("NODE   STATE    ADDRESS  API"), "{text}");
        assert!(lines[1].starts_with("peer1  stopped  -        127.0.0.1:8001"), "{text}");
        assert_eq!(lines.last(), Some(&"no node answers"));
    }
}
