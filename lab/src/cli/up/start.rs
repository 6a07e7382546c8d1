//! Starts the nodes of a network and waits until it is ready for commands.

use std::time::Duration;

use indicatif::ProgressBar;
use synod_localnet::LocalnetError;
use synod_localnet::control::deploy;
use synod_localnet::control::up::{self, StartProgress};
use synod_localnet::description::NodeId;
use synod_localnet::folder::scenario::RealScenario;
use synod_localnet::network::Network;
use synod_localnet::process::machines::{Deadline, Placement};
use synod_localnet::query::{connectivity, election};
use synod_localnet::scenario::{self, first_peers};
use synod_localnet::search::overlays;

use super::UpArgs;
use crate::cli::context::Context;
use crate::cli::signals::stop_flag;
use crate::cli::{loans, machines, overlay};
use crate::shell::{warn_once, write_remark};

/// Starts the nodes. If only those with damaged stores fail, returns the error that names them.
pub(super) async fn start(
    context: &Context,
    network: &mut Network,
    args: &UpArgs,
    placement: &Placement,
    real_scenario: Option<&RealScenario>,
) -> Result<Option<LocalnetError>, LocalnetError> {
    placement.warnings(network.description()).iter().for_each(|it| write_remark("warning", it));
    warn_once(network.ignored_settings());
    if network.chain().is_ok_and(|chain| chain.stakes().has_consecutive_turns()) {
        write_remark(
            "warning",
            "this network is from an earlier release, so a validator's turns as leader are \
             consecutive, and its crash causes long pauses; `synod switch` interleaves them",
        );
    }
    let bar = context.shell.spinner("starting");
    let deadline = Deadline::new(args.timeout, stop_flag());
    let uncollected =
        deploy::place(network, placement, &args.machines.abandon, &deadline, &|text| {
            bar.set_message(text)
        })?;
    bar.suspend(|| machines::warn_of(&uncollected));
    let total = network.nodes().count();
    let show = |progress| bar.set_message(progress_text(progress, total));
    let peers = real_scenario.map_or_else(|| network.indices(), |it| first_peers(it.plan()));
    let peers = deploy::without(network, &peers, &uncollected);
    let damage = match up::start_peers(network, &peers, !args.detach, args.timeout, show).await {
        Ok(()) => None,
        Err(damage @ LocalnetError::StoresDamaged { running: 1.., .. }) => Some(damage),
        Err(error) => return Err(error),
    };
    deploy::note_placement(network, placement)?;
    // A scenario's clock runs already, and an overlay may wait for a damaged node in vain.
    if real_scenario.is_none() && damage.is_none() {
        wait_usable(network, &peers, args.timeout, &bar).await;
    }
    bar.finish_and_clear();
    loans::repay(context, None, &[]).await.map_err(|_| LocalnetError::Interrupted)?;
    if args.detach {
        network.detach()?;
    }
    let Some(real_scenario) = real_scenario else { return Ok(damage) };
    for approximation in real_scenario.approximations() {
        write_remark("note", &format!("real nodes only approximate {approximation}"));
    }
    scenario::start_scenario_player(network, !args.detach)?;
    Ok(damage)
}

/// Says how far the start of `total` nodes has come.
pub(in crate::cli) fn progress_text(progress: StartProgress, total: usize) -> String {
    match progress {
        StartProgress::Starting { ready } => format!("{ready} of {total} nodes started"),
        StartProgress::Connecting(connectivity) => {
            let tip = if connectivity.agree { " and agree on the tip" } else { "" };
            format!("{} of {total} nodes are connected{tip}", connectivity.connected)
        }
    }
}

/// Waits until the nodes that have just `started` have their connections, a leader and their
/// overlays, or warns of what they lack. Every command that starts a network's nodes ends with it.
pub(in crate::cli) async fn wait_usable(
    network: &Network,
    started: &[NodeId],
    limit: Duration,
    bar: &ProgressBar,
) {
    bar.set_message("the nodes are connecting");
    let isolated = connectivity::wait_reconnected(network, started, limit).await;
    if !isolated.is_empty() {
        let names = network.nodes().list(&isolated);
        write_remark("warning", &format!("too few connections yet at {names}; see `synod peers`"));
    }
    bar.set_message("the validators are electing a leader");
    wait_for_leader(network, limit).await;
    bar.set_message("the overlays are forming");
    overlay::warn_unformed(&overlays::wait_rejoined(network, started, limit).await);
}

/// Waits until validators that have just started have a leader, or warns that they have none.
pub(in crate::cli) async fn wait_for_leader(network: &Network, limit: Duration) {
    if let Err(error) = election::wait_for_leader(network, limit).await {
        write_remark("warning", &format!("{error}; transactions stay pending until there is one"));
    }
}
