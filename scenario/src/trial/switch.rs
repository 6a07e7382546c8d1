//! The simulator's switch. As on real nodes, all nodes stop, their disks decide the terminal block,
//! and they start again with the next era's chain. Here that takes no time.

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_consensus::Record as ReplicaRecord;
use synod_consensus::eras::{StoreSummary, Terminal, choose_terminal, stakes_after};
use synod_ledger::{Amount, Tx, TxId};
use synod_machine::{Key, PeerId};
use synod_peer::Record;
use synod_sim::model::Span;
use synod_sim::{NetOf, UnsyncedWrites};

use super::{Context, FullPeers, Trial, body};
use crate::config::{Action, Boundary, PeerSelection, PlannedEra, Switch};

impl Trial {
    /// Begins a new era now. After an error, the nodes go on in the old one.
    pub fn switch(&mut self, net: &mut NetOf<Self>, switch: &Switch) -> Result<(), String> {
        let switch = Switch { at: Span::from_nanos(net.now().0), ..switch.clone() };
        let checked = self.plan.next_era(&switch, Boundary::placeholder(self.chain()));
        let checked = checked.map_err(|error| error.to_string())?;
        let inherits_stakes = checked.chain.genesis().engine.stake_rules().is_some()
            && self.chain().genesis().stake_rules().is_some();

        let running = Vec::from_iter(net.peers().filter(|peer| net.is_up(*peer)));
        let paused = running.iter().copied().filter(|peer| self.faults.is_paused(*peer));
        let pause = Action::Pause { at: switch.at, peers: PeerSelection::of(paused) };
        for peer in &running {
            let unstored = self.unstored_transactions(net, *peer);
            let Self { plan, rng, faults, recorder, .. } = self;
            faults.stop_peer(
                &mut Context { net, plan, rng, recorder },
                *peer,
                UnsyncedWrites::Kept,
            );
            for (id, tx) in unstored {
                let record = Record::Replica(ReplicaRecord::Payment(tx));
                net.put(*peer, ReplicaRecord::payment_key(id), record);
            }
        }
        // A start is only scheduled here, so the node gets the chain and the disk from below.
        self.faults.start(net, &running);
        self.execute(net, &pause);

        let terminal = self.terminal(net)?;
        let time = terminal.time.max(net.now());
        let staked = if inherits_stakes { Some(self.staked(net, &terminal)?) } else { None };
        let boundary = Boundary { terminal: terminal.id, height: terminal.height, time, staked };
        let era = self.plan.next_era(&switch, boundary).map_err(|error| error.to_string())?;
        // A wiped validator has cast no vote in the new era.
        let wiped = era.validators.nodes().filter(|peer| self.faults.is_wiped(*peer));
        let wiped = Vec::from_iter(wiped);
        self.faults.start(net, &wiped);
        self.copy_blocks(net, &terminal);
        self.enter(net, era, terminal.dropped.len());
        Ok(())
    }

    /// Why an action could not switch, for the first one that could not.
    pub fn refused_switch(&self) -> Option<&str> {
        self.recorder.refused_switch()
    }

    pub(super) fn execute_switch(&mut self, net: &mut NetOf<Self>, switch: &Switch) {
        if let Err(reason) = self.switch(net, switch) {
            let at = Span::from_nanos(net.now().0);
            self.recorder.on_refused_switch(format!("the switch at {at} was refused: {reason}"));
        }
    }

    /// The transactions in an honest node's mempool that are no longer on the disk of the full node
    /// that acknowledged them, and their ancestors. A restart of all nodes would lose them.
    fn unstored_transactions(&self, net: &NetOf<Self>, peer: PeerId) -> BTreeMap<TxId, Tx> {
        let mut unstored = BTreeMap::new();
        let is_honest = !self.plan.adversaries.contains_key(&peer) && !self.faults.is_turned(peer);
        let Some(host) = net.full_peer(peer).filter(|_| is_honest) else { return unstored };
        let mempool = host.replica().mempool();
        let is_unstored = |tx: &&Tx| {
            let key = ReplicaRecord::payment_key(tx.id());
            let acknowledged = self.acknowledged().get(&tx.id());
            acknowledged
                .is_some_and(|it| self.plan.is_full(it.by) && net.disk(it.by).get(&key).is_none())
        };
        let mut rest = Vec::from_iter(mempool.iter().filter(is_unstored));
        while let Some(tx) = rest.pop() {
            if unstored.insert(tx.id(), tx.clone()).is_none() {
                rest.extend(tx.inputs.iter().filter_map(|input| mempool.get(&input.coin.tx)));
            }
        }
        unstored
    }

    /// Chooses the terminal block from the disks of the honest nodes, or of all if no full node is
    /// honest.
    fn terminal(&self, net: &NetOf<Self>) -> Result<Terminal, String> {
        // A node that has turned may have a private branch, but cannot make it final.
        let may_withhold =
            |peer: &PeerId| self.faults.is_turned(*peer) && !self.chain().has_finality();
        let is_honest = |it: &PeerId| !self.plan.adversaries.contains_key(it) && !may_withhold(it);
        let has_honest = net.peers().filter(is_honest).any(|peer| self.plan.is_full(peer));
        let peers = net.peers().filter(|peer| is_honest(peer) || !has_honest);
        let stores = Vec::from_iter(peers.map(|peer| self.summary(net, peer)));
        choose_terminal(self.chain(), &stores, None).map_err(|error| error.to_string())
    }

    /// The sum of the stakes after the terminal block.
    fn staked(&self, net: &NetOf<Self>, terminal: &Terminal) -> Result<Amount, String> {
        let stakes = net.peers().find_map(|peer| {
            let mut read = |key| replica_record(net.disk(peer).get(&key)?);
            stakes_after(self.chain(), terminal.id, &mut records(net, peer), &mut read)
        });
        let stakes = stakes.ok_or("no disk has the stakes after the terminal block")?;
        Ok(Amount(stakes.iter().map(|(_, stake)| stake.0).sum()))
    }

    fn summary(&self, net: &NetOf<Self>, peer: PeerId) -> StoreSummary {
        StoreSummary::read(self.chain(), !self.plan.is_full(peer), records(net, peer))
            .expect("a disk is of one of the run's eras")
    }

    /// Gives the nodes that start the chain up to the terminal block, whose holders may be down or
    /// cut off. The other nodes download it when they start.
    fn copy_blocks(&self, net: &mut NetOf<Self>, terminal: &Terminal) {
        for peer in net.peers() {
            if !self.faults.is_ahead(net, peer) {
                continue;
            }
            let mut store = self.summary(net, peer);
            for id in store.missing(terminal) {
                let block = net.peers().find_map(|holder| body(net, holder, id));
                for (key, record) in store.copy(block.expect("a disk has the terminal's chain")) {
                    net.put(peer, key, Record::Replica(record));
                }
            }
        }
    }

    /// Renews all that belongs to one engine.
    fn enter(&mut self, net: &mut NetOf<Self>, era: PlannedEra, dropped: usize) {
        let Self { plan, replacing_chain, rng, mining, faults, recorder, .. } = self;
        let old_chain = Arc::clone(&plan.chain);
        faults.remember_adversaries(plan);
        Arc::make_mut(plan).enter(era);
        replacing_chain.take();
        recorder.on_switch(net, &old_chain, plan, dropped);
        faults.restart_schedule(&mut Context { net, plan, rng, recorder });
        mining.on_switch(net, plan);
    }
}

fn records(net: &NetOf<Trial>, peer: PeerId) -> impl Iterator<Item = (Key, ReplicaRecord)> {
    net.disk(peer).records().filter_map(|(key, record)| Some((key, replica_record(record)?)))
}

fn replica_record(record: &Record) -> Option<ReplicaRecord> {
    match record {
        Record::Replica(record) => Some(record.clone()),
        Record::Discovery(_) | Record::Neighbours(_) => None,
    }
}
