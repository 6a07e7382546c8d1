//! Double spends on a running network: the attacker pays a merchant, and later replaces this
//! payment by a conflicting one to itself, after the merchant has delivered the goods.

use std::path::Path;

use synod_attacks::script::{Attack, Outcome};
use synod_consensus::engine::Makers;

use crate::attack::attacked_network::AttackedNetwork;
use crate::attack::attacker::Attacker;
use crate::attack::attacker_node::AttackerNode;
use crate::attack::far_side::FarSide;
use crate::attack::host::{AttackProgress, Host};
use crate::attack::journal::Journal;
use crate::attack::network_copy::NetworkCopy;
use crate::attack::report::{DoubleSpendReport, DoubleSpendRun};
use crate::description::settings::Transport;
use crate::error::LocalnetError;
use crate::query::status;

/// How a double spend is run on real nodes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct DoubleSpendOptions {
    /// The number of tries.
    pub tries: u64,
    /// The assumed energy of a hash, in joules.
    pub joules_per_hash: f64,
    /// Whether to attack a network with validators directly, instead of a new copy in each try.
    pub is_in_place: bool,
}

/// Repeats an attack on the [target](AttackedNetwork::target) of this network, until all tries are
/// done or `stop` completes. The report omits a try that was stopped or timed out.
///
/// # Errors
/// If no try was completed, or if one failed for a reason other than `stop` or its time limit.
pub async fn double_spend(
    network: AttackedNetwork,
    program: &Path,
    attack: Attack,
    options: DoubleSpendOptions,
    stop: impl Future<Output = ()>,
    on_progress: &mut dyn FnMut(AttackProgress<'_>),
) -> Result<DoubleSpendReport, LocalnetError> {
    network.check_honest()?;
    if let Some(fork) = status::status(&network.network).await.fork() {
        return Err(fork.error());
    }
    let mut series = Series::new(network, attack, options).await?;
    let empty = DoubleSpendReport::new(&series.attack, options, &series.attackers, Vec::new());
    on_progress(AttackProgress::Begun(&empty));
    match series.play(program, stop, on_progress).await? {
        Err(LocalnetError::Interrupted | LocalnetError::TimedOut { .. })
            if !series.runs.is_empty() => {}
        other => other?,
    }
    let Series { network, attack, attackers, runs, .. } = series;
    let mut report = DoubleSpendReport::new(&attack, options, &attackers, runs);
    report.dir = network.network.dir().display().to_string();
    Ok(report)
}

/// The tries of one command.
pub(super) struct Series {
    pub(super) network: AttackedNetwork,
    pub(super) attack: Attack,
    options: DoubleSpendOptions,
    /// The nodes whose stake the attacker has.
    attackers: Vec<usize>,
    /// The tries that have ended.
    pub(super) runs: Vec<DoubleSpendRun>,
    _lock: std::fs::File,
}

impl Series {
    /// Locks the network against other attacks, and chooses the attacker's nodes.
    pub(super) async fn new(
        mut network: AttackedNetwork,
        mut attack: Attack,
        options: DoubleSpendOptions,
    ) -> Result<Self, LocalnetError> {
        let description = network.network.description();
        if description.deployment.transport == Transport::Quic && attack.needs.makes_blocks {
            return Err(LocalnetError::FaultsNeedTcp);
        }
        let has_miners = description.chain.consensus.makers() == Makers::Miners;
        network.check_makes_blocks(has_miners && attack.needs.makes_blocks)?;
        let moves_peers = attack.forks_final_blocks() && !options.is_on_copy(&attack);
        if moves_peers && network.network.spans_machines() {
            let message = "`--in-place` needs a network on one machine; leave it out to attack a \
                           copy of this one";
            return Err(LocalnetError::InvalidRequest { message: message.to_owned() });
        }
        let lock = network.lock()?;
        let mut attackers = Vec::new();
        if description.chain.consensus.makers() == Makers::Stakers {
            (attackers, attack.params.share) =
                network.peers_with_stake(attack.params.share).await?;
            network.exclude(&attackers);
            network.check_connected(&attackers).await?;
            network.check_connected(&network.full_peers).await?;
        }
        Ok(Self { network, attack, options, attackers, runs: Vec::new(), _lock: lock })
    }

    /// Runs the tries, and restores the network even if they fail or are stopped. The inner result
    /// is that of the tries; the outer error means that the network could not be locked or
    /// restored.
    pub(super) async fn play(
        &mut self,
        program: &Path,
        stop: impl Future<Output = ()>,
        on_progress: &mut dyn FnMut(AttackProgress<'_>),
    ) -> Result<Result<(), LocalnetError>, LocalnetError> {
        let is_on_copy = self.options.is_on_copy(&self.attack);
        let moves_peers = self.attack.forks_final_blocks() && !is_on_copy;
        let _lock = moves_peers.then(|| self.network.lock_against_up()).transpose()?;
        let mut far_side = FarSide::default();
        let played = tokio::select! {
            played = self.play_all(program, &mut far_side, on_progress) => played,
            () = stop => Err(LocalnetError::Interrupted),
        };
        if !is_on_copy {
            let restored = far_side.rejoin(&mut self.network.network, false).await;
            let healed = self.network.heal().await;
            restored.and(healed)?;
        }
        Ok(played)
    }

    async fn play_all(
        &mut self,
        program: &Path,
        far_side: &mut FarSide,
        on_progress: &mut dyn FnMut(AttackProgress<'_>),
    ) -> Result<(), LocalnetError> {
        let Self { network, attack, options, attackers, runs, .. } = self;
        let is_on_copy = options.is_on_copy(attack);
        let mut journal = Journal::begin(network, attack, attackers, is_on_copy);
        let mut attacker = match attack.needs.makes_blocks {
            true if !attackers.is_empty() => Some(Attacker::with_stakes(network, attackers)),
            true => {
                network.check_miners()?;
                network.check_funds(attack.order()).await?;
                on_progress(AttackProgress::Step("starting the attacker's node"));
                let node = AttackerNode::start(network, program, attack.params.share).await?;
                Some(Attacker::with_work(network, node))
            }
            false => None,
        };
        for number in 1..=options.tries {
            let mut copy = None;
            if is_on_copy {
                on_progress(AttackProgress::Step("starting a copy of the network"));
                copy = Some(NetworkCopy::start(network).await?);
            }
            // Declared after `copy`, so that these nodes end before the copy's files are removed.
            let mut far_side_of_copy = FarSide::default();
            let (network, far_side) = match &mut copy {
                Some(copy) => (&mut copy.attacked, &mut far_side_of_copy),
                None => (&mut *network, &mut *far_side),
            };
            let host = Host::new(network, attack, attacker.as_mut(), far_side, Some(&mut journal));
            let mut run = host.double_spend(number, on_progress).await?;
            run.costs.joules = run.costs.hashes as f64 * options.joules_per_hash;
            on_progress(AttackProgress::Run(&run));
            let is_halted =
                run.outcome == Outcome::Undone && attack.forks_final_blocks() && !is_on_copy;
            runs.push(run);
            if is_halted {
                break;
            }
        }
        Ok(())
    }
}

impl DoubleSpendOptions {
    pub(super) fn is_on_copy(&self, attack: &Attack) -> bool {
        attack.target.validators() > 0 && !self.is_in_place
    }
}
