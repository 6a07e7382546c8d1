//! A double spend by a private branch (Nakamoto 2008, section 11) inside a run that a page shows.
//! Some of the run's peers are the attacker: they cut themselves off, confirm a conflicting
//! payment, and return when their branch is heavier.

use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_consensus::{Command as ReplicaCommand, Replica, TxStatus};
use synod_ledger::TxId;
use synod_localnet::attack::AttackStep;
use synod_machine::PeerId;
use synod_peer::observation::{ShortId, short_id};
use synod_peer::{Command, Peer};
use synod_scenario::{Plan, Trial};
use synod_sim::{CutId, Direction, NetOf, World};

use super::{Recorder, index, millis};
use crate::record::{GIVE_UP, Note};

/// The merchant's peer.
const MERCHANT: PeerId = PeerId(0);
/// The ticket of the two payments, which the run's own payments never reach.
const TICKET: u64 = u64::MAX;

/// A series of attacks.
pub(super) struct Attack {
    attackers: Vec<PeerId>,
    /// The last step that was noted.
    step: AttackStep,
    tries_left: u64,
    current: Option<Try>,
}

/// One attack.
struct Try {
    payment: TxId,
    rival: TxId,
    /// The cut that hides the attacker's branch, until it is published or given up.
    cut: Option<CutId>,
    /// The connections that were added, so that the cut divides neither side.
    links: Vec<(PeerId, PeerId)>,
    is_delivered: bool,
}

/// What has just happened in an attack.
struct Progress {
    text: String,
    /// Whether the payment was taken back, once the attack is over.
    is_undone: Option<bool>,
}

impl Attack {
    /// Chooses the attacker's peers: the last ones, as many as come closest to `share`.
    pub(super) fn new(
        plan: &Plan,
        net: &NetOf<Trial>,
        strategy: &str,
        share: f64,
        confirmations: u64,
        tries: u64,
    ) -> Result<Self, String> {
        if net.protocol(MERCHANT).is_some_and(|peer| peer.full_replica().is_none()) {
            return Err("the first peer is the merchant, and needs the whole chain".to_owned());
        }
        let about = plan.chain.about();
        if about.is_final() {
            let name = about.name;
            return Err(format!(
                "blocks of {name} are final, so no branch can take a payment back"
            ));
        }
        if about.makers() == Makers::Validators {
            return Err("this attack needs proof of work or proof of stake".to_owned());
        }
        if strategy != "majority" {
            return Err(format!(
                "in a run, the strategy is majority; try `synod attack double-spend --sim \
                 --strategy {strategy}`"
            ));
        }
        let total = plan.power.iter().sum::<u64>() as f64;
        let mut attackers = Vec::new();
        let mut reached = 0.0;
        for (peer, power) in
            (0..).map(PeerId).zip(&plan.power).skip(1).collect::<Vec<_>>().into_iter().rev()
        {
            let more = reached + *power as f64 / total;
            if (more - share).abs() < (reached - share).abs() {
                attackers.push(peer);
                reached = more;
            }
        }
        if attackers.is_empty() || reached > 0.999 {
            return Err("no group of this run's peers has about that share".to_owned());
        }
        let step = AttackStep {
            strategy: strategy.to_owned(),
            share: reached,
            confirmations,
            merchant: index(MERCHANT),
            attackers: attackers.iter().copied().map(index).collect(),
            payment: ShortId::ZERO,
            rival: ShortId::ZERO,
            text: String::new(),
            is_undone: None,
        };
        Ok(Self { attackers, step, tries_left: tries, current: None })
    }

    /// Looks at both chains and acts. Returns `None` after the last try.
    pub(super) fn go_on(mut self, world: &mut World<Trial>, recorder: &Recorder) -> Option<Self> {
        let step =
            if self.current.is_some() { self.race(world.net_mut()) } else { self.begin(world) };
        if let Some(Progress { text, is_undone }) = step {
            self.step.text = text;
            self.step.is_undone = is_undone;
            recorder.lock().traced.extend([self.step.payment, self.step.rival]);
            recorder.feed().note(millis(world.net().now()), &Note::Attack(self.step.clone()));
        }
        (self.tries_left > 0).then_some(self)
    }

    /// Makes this try the last, and lets it end with the branch as it is, because the attacker is
    /// no longer hidden.
    pub(super) fn end_early(&mut self) {
        self.tries_left = 1;
        self.current.iter_mut().for_each(|current| current.cut = None);
    }

    /// Pays the merchant and cuts the attacker off, as soon as both have the same tip.
    fn begin(&mut self, world: &mut World<Trial>) -> Option<Progress> {
        let (trial, net) = world.parts_mut();
        let leader = self.attackers[0];
        if replica(net, leader)?.tip() != replica(net, MERCHANT)?.tip() {
            return None;
        }
        let (payment, rival) = trial.conflicting_payments(net, MERCHANT)?;
        // The run's own payments may be spending the same coin.
        if [MERCHANT, leader]
            .into_iter()
            .any(|peer| replica(net, peer).is_none_or(|it| is_contested(it, &payment)))
        {
            return None;
        }
        let hub = |peer: &PeerId| if self.attackers.contains(peer) { leader } else { MERCHANT };
        let is_new = |(peer, hub): &(PeerId, PeerId)| {
            peer != hub && net.neighbours(*peer).all(|other| other != *hub)
        };
        let links: Vec<_> = net.peers().map(|peer| (peer, hub(&peer))).filter(is_new).collect();
        links.iter().for_each(|(peer, hub)| net.connect(*peer, *hub));
        let cut = Some(net.cut(&self.attackers, Direction::Both, Some(Duration::ZERO)));
        self.step.payment = short_id(payment.id().0);
        self.step.rival = short_id(rival.id().0);
        self.current =
            Some(Try { payment: payment.id(), rival: rival.id(), cut, links, is_delivered: false });
        for (peer, tx) in [(MERCHANT, payment), (leader, rival)] {
            net.command(
                net.now(),
                peer,
                Command::Replica(ReplicaCommand::Submit { ticket: TICKET, tx }),
            );
        }
        let text = "the attacker pays the merchant, and begins a private branch with the same \
                    coin paid to itself";
        Some(Progress { text: text.to_owned(), is_undone: None })
    }

    fn race(&mut self, net: &mut NetOf<Trial>) -> Option<Progress> {
        let current = self.current.as_mut()?;
        let merchant = replica(net, MERCHANT)?;
        let attacker = replica(net, self.attackers[0])?;
        let [public, secret] = [merchant, attacker]
            .map(|it| it.tree().get(&it.tip()).expect("the tip is in the tree"));
        let status = merchant.tx_status(&current.payment);
        let Some(cut) = current.cut else {
            if public.id() != secret.id() || status == Some(TxStatus::Open) {
                return None;
            }
            let is_undone = current.is_delivered && !matches!(status, Some(TxStatus::Confirmed(_)));
            current.links.iter().for_each(|(peer, hub)| net.disconnect(*peer, *hub));
            self.current = None;
            self.tries_left -= 1;
            let text = match is_undone {
                true => {
                    "the attack has succeeded: the merchant has neither the goods nor the payment"
                }
                false => "the attack has failed: the merchant has lost nothing",
            };
            return Some(Progress { text: text.to_owned(), is_undone: Some(is_undone) });
        };
        let confirmations = if let Some(TxStatus::Confirmed(at)) = status {
            public.height().0 + 1 - at.0
        } else {
            0
        };
        if !current.is_delivered && confirmations >= self.step.confirmations {
            current.is_delivered = true;
            let text = format!("the merchant delivers at {confirmations} confirmations");
            return Some(Progress { text, is_undone: None });
        }
        let has_rival = matches!(attacker.tx_status(&current.rival), Some(TxStatus::Confirmed(_)));
        let behind = public.height().0.saturating_sub(secret.height().0);
        let text = if current.is_delivered && has_rival && secret.weight() > public.weight() {
            "the attacker publishes its branch, which is heavier".to_owned()
        } else if behind >= GIVE_UP || matches!(status, Some(TxStatus::Conflicted(_))) {
            format!("the attacker gives up, {behind} blocks behind")
        } else {
            return None;
        };
        net.heal(cut);
        current.cut = None;
        Some(Progress { text, is_undone: None })
    }
}

fn replica(net: &NetOf<Trial>, peer: PeerId) -> Option<&Replica> {
    net.protocol(peer).and_then(Peer::full_replica).filter(|replica| replica.is_settled())
}

/// Whether a pending payment spends one of the payment's coins.
fn is_contested(replica: &Replica, payment: &synod_ledger::Tx) -> bool {
    payment.inputs.iter().any(|input| replica.mempool().spender(&input.coin).is_some())
}
