//! The simulator as the backend of an attack.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_consensus::engine::{About, Makers};
use synod_consensus::{Command as ReplicaCommand, PowRule, Record, Replica, TxStatus};
use synod_ledger::{Address, SharedHeader, Tx};
use synod_machine::{PeerId, Time};
use synod_peer::{Behaviour, Command, Peer};
use synod_scenario::config::{Action, AdversaryConfig, PeerSelection, ValidatorBehaviour};
use synod_scenario::keys::signer;
use synod_scenario::terms::TWINS;
use synod_scenario::trial::FullPeers;
use synod_scenario::{Found, Scenario, ScenarioError, ScenarioPlan, Trial, advance};
use synod_sim::model::Span;
use synod_sim::{CutId, Direction, NetOf, UnsyncedWrites, World};

use super::{
    Answer, Attack, BlocksFound, Branch, Ended, Family, Forfeit, NodeState, Order, PaymentStatus,
    Payments, Play, Power, Request, Rewards, Spend, Stake, Standing, Step, Target, Timeout, Votes,
};

/// The [`finality_wait_min`](super::Params::finality_wait_min) of simulated networks, whose time is
/// cheap.
pub const FINALITY_WAIT_MIN: Duration = Duration::from_secs(600);

/// A network of validators that are all linked, 50 ms apart, and have nothing else to do.
pub fn validators(
    engine: &About,
    count: usize,
    block_time: Duration,
) -> Result<Scenario, ScenarioError> {
    Scenario::parse(&format!(
        "name = 'double-spend'\n\
         peers = {count}\n\
         chain.block-time = '{}'\n\
         chain.engine = {{ kind = '{}', validators = {count} }}\n\
         topology.kind = 'complete'\n\
         links.delay = '50 ms'\n\
         stop.time = '8760 h'",
        Span::from_millis(block_time.as_millis() as u64),
        engine.name,
    ))
}

/// A scenario's network as a target. Its nodes have the names that traces give them.
pub fn target(scenario: &Scenario, merchant: usize) -> Result<Target, ScenarioError> {
    let names = (0..scenario.peers).map(|peer| format!("p{peer}")).collect();
    let mut target = Target::new(scenario.chain()?, names, merchant);
    let replacing =
        scenario.replace_by_fee.draw(scenario.peers, scenario.seed, "replace-by-fee")?;
    target.replacing = replacing.iter().map(|peer| peer.0 as usize).collect();
    Ok(target)
}

/// The hash rate with which each node of a plan begins, or its stake under proof of stake.
pub fn planned_power(plan: &ScenarioPlan) -> Vec<u64> {
    if plan.chain.about().makers() != Makers::Stakers {
        return plan.power.clone();
    }
    let balances = plan.chain.genesis().balances.iter();
    let stakes = balances.map(|it| (it.address, it.stake.0)).collect::<BTreeMap<_, _>>();
    let stake = |node| stakes.get(&signer(peer(node)).address()).copied().unwrap_or(0);
    (0..plan.power.len()).map(stake).collect()
}

/// Plays one double spend against a new run of a scenario, in which the attacker makes no blocks.
/// Returns `None` if `is_stopped` became true, and fails with the reason if the run does.
pub fn play(
    scenario: &Scenario,
    attack: &Attack,
    seed: u64,
    is_stopped: &dyn Fn() -> bool,
) -> Result<Option<Ended>, String> {
    if attack.strategy.family != Family::DoubleSpend {
        return Err(format!("`{}` is not a double spend", attack.strategy.name));
    }
    let colluders: Vec<PeerId> = attack.needs.colluders.iter().copied().map(peer).collect();
    let copies: Vec<PeerId> = (scenario.peers..).take(colluders.len()).map(PeerId).collect();
    let mut scenario = scenario.clone();
    if !colluders.is_empty() {
        let behaviour = ValidatorBehaviour::Other(TWINS);
        scenario.adversaries =
            vec![AdversaryConfig { peers: PeerSelection::of(colluders), behaviour }];
    }
    let plan = scenario.draw(seed, |_| Err(std::io::ErrorKind::NotFound.into()));
    let mut plan = plan.map_err(|error| error.to_string())?;
    plan.absent.extend(&copies);
    let mut world = Trial::world(plan);
    // The attack makes its own partition.
    world.parts_mut().0.stop_splits();
    world.net_mut().heal_all();

    let peers = 0..attack.target.names.len();
    let watched = peers.filter(|peer| !attack.needs.colluders.contains(peer)).collect();
    let mut host =
        SimulatedTry { copies, ..SimulatedTry::new(attack, Vec::new(), watched, Time::ZERO) };
    let chain = &attack.target.chain;
    let pause = if chain.about().is_final() { VOTE_PAUSE } else { chain.block_time() / 20 };
    let mut now = Time::ZERO;
    while !is_stopped() {
        match host.go_on(&mut world) {
            Some(News::Ended(ended)) => {
                return ended.map(Some).map_err(|it| format!("time ran out {it}"));
            }
            Some(News::Rewarded(_) | News::Told(_)) => {}
            None => {
                now = now + pause;
                advance(&mut world, now, u64::MAX).map_err(|broken| broken.to_string())?;
            }
        }
    }
    Ok(None)
}

/// The time between two looks at nodes that make a block for each transaction.
const VOTE_PAUSE: Duration = Duration::from_millis(10);
/// The ticket of the two transactions, which the run's own transactions never reach.
const TICKET: u64 = u64::MAX;

/// One try in a running world.
pub struct SimulatedTry {
    play: Play,
    /// The request that waits for time to pass.
    pending: Option<Request>,
    started_at: Time,
    merchant: usize,
    attackers: Vec<usize>,
    order: Order,
    /// The second copies of the colluders, which are down outside a split.
    copies: Vec<PeerId>,
    /// The payment to the merchant, and the conflicting one.
    pair: Option<[Tx; 2]>,
    /// The addresses of the nodes' stakes, which take long to derive.
    stakers: Vec<Address>,
    cuts: Vec<CutId>,
    /// The connections that were added, so that a cut divides neither side.
    links: Vec<(PeerId, PeerId)>,
}

/// What has happened in a [`SimulatedTry`].
#[derive(Debug)]
pub enum News {
    /// A double spend is over.
    Ended(Result<Ended, Timeout>),
    /// An attack on the rewards is over.
    Rewarded(Result<Rewards, Timeout>),
    /// A step, in words.
    Told(String),
}

impl SimulatedTry {
    /// See [`Play::new`].
    pub fn new(attack: &Attack, attackers: Vec<usize>, watched: Vec<usize>, now: Time) -> Self {
        Self {
            play: Play::new(attack, attackers.clone(), watched),
            pending: None,
            started_at: now,
            merchant: attack.target.merchant,
            attackers,
            order: attack.order(),
            copies: Vec::new(),
            pair: None,
            stakers: Vec::new(),
            cuts: Vec::new(),
            links: Vec::new(),
        }
    }

    /// Acts until there is news. `None` asks the caller to run the world for a moment.
    pub fn go_on(&mut self, world: &mut World<Trial>) -> Option<News> {
        loop {
            let answer = match self.pending.clone() {
                Some(request) => self.execute(world, &request)?,
                None => Answer::Done,
            };
            self.pending = None;
            match self.play.resume(world.net().now().since(self.started_at), answer) {
                Step::Ended(ended) => {
                    self.restore(world);
                    return Some(News::Ended(ended));
                }
                Step::Rewarded(rewards) => {
                    self.execute(world, &Request::Turn(Behaviour::Honest));
                    self.restore(world);
                    return Some(News::Rewarded(rewards));
                }
                Step::Request(Request::Tell(text)) => return Some(News::Told(text)),
                Step::Request(Request::Wait) => return None,
                Step::Request(request) => self.pending = Some(request),
            }
        }
    }

    /// The payments of the present steps, once they are made.
    pub fn payments(&self) -> Option<Payments> {
        let [payment, rival] = self.pair.as_ref()?;
        Some(Payments::new([payment.id(), rival.id()], payment.outputs[0].amount))
    }

    /// See [`Play::call_off`].
    pub fn call_off(&mut self) {
        self.play.call_off();
    }

    /// Ends the attacker's faults, which are still there after a timeout.
    fn restore(&mut self, world: &mut World<Trial>) {
        self.execute(world, &Request::Partition(Vec::new()));
        self.execute(world, &Request::PauseMining(false));
        for (one, hub) in self.links.drain(..) {
            world.net_mut().disconnect(one, hub);
        }
    }

    /// Returns `None` if a node that the request needs is down or busy.
    fn execute(&mut self, world: &mut World<Trial>, request: &Request) -> Option<Answer> {
        let (trial, net) = world.parts_mut();
        match request {
            Request::Begin => return self.begin(trial, net).map(Answer::Payments),
            Request::CompareBranches(one, other) => {
                let branches = [branch(net, *one, *other)?, branch(net, *other, *one)?];
                return Some(Answer::Branches(branches));
            }
            Request::CountBlocks(_) => return own_blocks(net, self.attackers[0], self.merchant),
            Request::CountForfeit(above) => {
                return self.forfeit(trial, net, *above).map(Answer::Forfeit);
            }
            Request::CountOwnBlocks(node, other) => return own_blocks(net, *node, *other),
            Request::CountFound(above) => {
                let found = trial.observed().found().iter();
                return Some(Answer::Found(BlocksFound::count(self.owners(found, *above))));
            }
            Request::ListOwners(above) => {
                let merchant = replica(net, self.merchant)?;
                let is_on_chain =
                    |it: &&Found| merchant.tree().is_on_chain(&it.id, &merchant.tip());
                let chain = trial.observed().found().iter().filter(is_on_chain);
                return Some(Answer::Owners(self.owners(chain, *above)));
            }
            Request::LookAtStake(nodes) => {
                let stakes = nodes.iter().map(|node| Some(self.stake(replica(net, *node)?)));
                return stakes.collect::<Option<_>>().map(Answer::Stakes);
            }
            Request::HasSeenConflict => {
                let ids = self.pair.as_ref()?.each_ref().map(Tx::id);
                let mut conflicts = replica(net, self.merchant)?.mempool().conflicts();
                return Some(Answer::Flag(conflicts.any(|it| ids.contains(&it.seen.id()))));
            }
            Request::Look(nodes) => {
                let states =
                    nodes.iter().map(|node| Some(self.node_state(*node, replica(net, *node)?)));
                return states.collect::<Option<_>>().map(Answer::Sights);
            }
            Request::Partition(groups) => {
                let groups = groups.iter().map(|group| group.iter().copied().map(peer).collect());
                self.partition(net, &groups.collect::<Vec<_>>());
            }
            Request::PauseMining(is_paused) => {
                for attacker in &self.attackers {
                    trial.set_resting(net, peer(*attacker), *is_paused);
                }
            }
            Request::ReadPower => return Some(Answer::Powers(self.powers(trial, net))),
            Request::Rejoin => {
                self.copies.iter().for_each(|copy| net.crash(*copy, UnsyncedWrites::Lost));
                self.partition(net, &[]);
            }
            Request::Split(far) => {
                let side = far.iter().copied().map(peer).chain(self.copies.iter().copied());
                self.cuts.push(net.cut(
                    &side.collect::<Vec<_>>(),
                    Direction::Both,
                    Some(Duration::ZERO),
                ));
                self.copies.iter().for_each(|copy| net.start(net.now(), *copy));
            }
            Request::Submit(submissions) => return self.submit(net, submissions),
            Request::Turn(behaviour) => {
                let peers = PeerSelection::of(self.attackers.iter().copied().map(peer));
                let at = Span::default();
                trial.execute(net, &Action::Turn { at, peers, behaviour: *behaviour });
            }
            Request::Connect
            | Request::Progress(_)
            | Request::Settle
            | Request::Tell(_)
            | Request::Wait => {}
        }
        Some(Answer::Done)
    }

    fn powers(&mut self, trial: &Trial, net: &NetOf<Trial>) -> Vec<Power> {
        let plan = trial.scenario_plan();
        let makers = plan.chain.about().makers();
        if makers == Makers::Stakers && self.stakers.is_empty() {
            self.stakers = net.peers().map(|peer| signer(peer).address()).collect();
        }
        let validators = plan.validators();
        let weight = |node: usize| {
            let replica = replica(net, node).filter(|_| !trial.is_silent(peer(node)))?;
            Some(match makers {
                Makers::Miners | Makers::Stakers if trial.is_resting(peer(node)) => 0,
                Makers::Miners => plan.power[node],
                Makers::Stakers => replica.state().eligible_stake(&self.stakers[node]).0,
                _ => validators.id_of(peer(node)).map_or(0, |id| plan.chain.stakes().of(id)),
            })
        };
        (0..plan.power.len())
            .map(|node| weight(node).map_or(Power::Unknown, Power::Weight))
            .collect()
    }

    fn begin(&mut self, trial: &mut Trial, net: &NetOf<Trial>) -> Option<Payments> {
        let [payment, rival] = trial.double_spend(net, peer(self.merchant), self.order)?;
        // The run's own transactions may be spending the same UTXO.
        for node in self.attackers.iter().take(1).chain([&self.merchant]) {
            let mempool = replica(net, *node)?.mempool();
            if payment.inputs.iter().any(|input| mempool.spender(&input.coin).is_some()) {
                return None;
            }
        }
        self.pair = Some([payment, rival]);
        self.payments()
    }

    fn submit(&self, net: &mut NetOf<Trial>, submissions: &[(usize, Spend)]) -> Option<Answer> {
        let [payment, rival] = self.pair.as_ref()?;
        if submissions
            .iter()
            .any(|(node, _)| replica(net, *node).is_some_and(|it| !it.is_settled()))
        {
            return None;
        }
        let accepted = submissions.iter().map(|(node, spend)| {
            let tx = if *spend == Spend::Payment { payment } else { rival };
            let command = ReplicaCommand::Submit { ticket: TICKET, tx: tx.clone() };
            net.command(net.now(), peer(*node), Command::Replica(command));
            net.is_up(peer(*node))
        });
        Some(Answer::Accepted(accepted.collect()))
    }

    /// Nodes that are in no group stay with the last one.
    fn partition(&mut self, net: &mut NetOf<Trial>, groups: &[Vec<PeerId>]) {
        let old_cuts = std::mem::take(&mut self.cuts);
        for group in groups.iter().rev().skip(1) {
            self.cuts.push(net.cut(group, Direction::Both, Some(Duration::ZERO)));
        }
        old_cuts.into_iter().for_each(|cut| net.heal(cut));
        for (hub, others) in groups.iter().filter_map(|group| group.split_first()) {
            for other in others {
                if net.neighbours(*other).all(|neighbour| neighbour != *hub) {
                    net.connect(*other, *hub);
                    self.links.push((*other, *hub));
                }
            }
        }
    }

    /// For each block above a height, whether the attacker has found it.
    fn owners<'a>(&self, blocks: impl Iterator<Item = &'a Found>, above: u64) -> Vec<bool> {
        let counted = blocks.filter(|block| block.height.0 > above);
        counted.map(|block| self.attackers.contains(&(block.by.0 as usize))).collect()
    }

    fn forfeit(&self, trial: &Trial, net: &NetOf<Trial>, above: u64) -> Option<Forfeit> {
        let attacker = replica(net, self.attackers[0])?;
        let mut forfeit = Forfeit::default();
        for found in trial.observed().found() {
            let is_own = self.attackers.contains(&(found.by.0 as usize));
            if !is_own
                || found.height.0 <= above
                || attacker.tree().is_on_chain(&found.id, &attacker.tip())
            {
                continue;
            }
            let record = net.disk(found.by).get(&Record::body_key(found.id));
            if let Some(synod_peer::Record::Replica(Record::Body(block))) = record {
                forfeit.add_block(block.coinbase().outputs.iter().map(|output| output.amount));
            }
        }
        Some(forfeit)
    }

    fn stake(&self, replica: &Replica) -> Stake {
        let owner = signer(peer(self.attackers[0])).address();
        let state = replica.state();
        Stake {
            locked: state.stake_of(&owner),
            total: state.stake_total(),
            slashed_at: state.last_slashed_at(&owner).map(|height| height.0),
        }
    }

    fn node_state(&self, node: usize, replica: &Replica) -> NodeState {
        let tip = replica.tree().get(&replica.tip()).expect("the tip is in the tree");
        let [payment, rival] = (self.pair.as_ref())
            .map_or_else(Default::default, |pair| pair.each_ref().map(|tx| standing(replica, tx)));
        let votes = |header: &SharedHeader| {
            let certificate = header.seal.certificate().cloned().unwrap_or_default();
            let voters = certificate.votes().iter().map(|(voter, _)| usize::from(*voter));
            Votes::new(certificate.view(), voters.collect())
        };
        NodeState {
            node,
            tip: tip.id(),
            height: tip.height().0,
            weight: tip.weight(),
            is_unsettled: !replica.is_settled(),
            payment,
            rival,
            conflict: replica.violation().map(|it| it.headers.iter().map(votes).collect()),
        }
    }
}

const fn peer(node: usize) -> PeerId {
    PeerId(node as u32)
}

fn replica(net: &NetOf<Trial>, node: usize) -> Option<&Replica> {
    net.full_peer(peer(node)).map(Peer::replica)
}

/// Nobody spends the outputs of the two transactions, so a UTXO shows where one is confirmed.
fn standing(replica: &Replica, tx: &Tx) -> Standing {
    let state = replica.state();
    if let Some(coin) = tx.created_outputs().find_map(|(outpoint, _)| state.coin(&outpoint)) {
        let last_final = replica.chain().last_final(replica.tree(), &replica.tip());
        return Standing {
            status: PaymentStatus::Confirmed,
            height: coin.height.0,
            confirmations: state.height().0 + 1 - coin.height.0,
            is_final: last_final.is_some_and(|block| block.height() >= coin.height),
        };
    }
    let id = tx.id();
    let status = if tx.inputs.iter().any(|input| state.coin(&input.coin).is_none()) {
        PaymentStatus::Conflicted
    } else if replica.mempool().contains(&id) || replica.tx_status(&id) == Some(TxStatus::Open) {
        PaymentStatus::Pending
    } else {
        PaymentStatus::Unknown
    };
    Standing { status, ..Standing::default() }
}

fn own_blocks(net: &NetOf<Trial>, node: usize, other: usize) -> Option<Answer> {
    Some(Answer::Count(branch(net, node, other)?.blocks))
}

/// The blocks on the chain of `node` that are not on that of `other`.
fn branch(net: &NetOf<Trial>, node: usize, other: usize) -> Option<Branch> {
    let (own, other) = (replica(net, node)?, replica(net, other)?);
    let headers = own.tree().ancestry(&own.tip());
    let headers = headers.take_while(|it| !other.tree().is_on_chain(&it.id(), &other.tip()));
    Some(Branch::of(headers.map(|header| PowRule::weight(header))))
}
