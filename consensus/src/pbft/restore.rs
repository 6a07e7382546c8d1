//! Restoring a replica from disk: its view, pre-prepares, votes and prepared certificates.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use synod_ledger::Height;
use synod_machine::Key;

use super::by_validator::ByValidator;
use super::checkpoint::Checkpoint;
use super::commit::Commit;
use super::log::{Log, LoggedProposal};
use super::params::Params;
use super::pre_prepare::{Batching, Order, PrePrepare};
use super::prepare::Prepare;
use super::recovery::Rejoining;
use super::timeouts::Timeouts;
use super::types::{Decision, Proposal, View};
use super::{Agreement, Record, Signed, Stage};
use crate::validators::ValidatorIdentity;

impl<P: Proposal> Agreement<P> {
    pub(super) fn from_disk(params: Params, disk: impl Iterator<Item = (Key, Record<P>)>) -> Self {
        let Params { rules, settings, secret, salt } = params;
        assert!(settings.is_valid(), "invalid settings: {settings:?}");
        let genesis = Decision::first(&rules);
        let first_height = genesis.height;
        let mut replica = Self {
            identity: secret
                .and_then(|secret| ValidatorIdentity::from_secret(&secret, &rules.validators)),
            view: View::FIRST,
            stage: Stage::Active,
            new_view: None,
            view_changes: BTreeMap::new(),
            log: Log::new(),
            costs: crate::costs::Costs::default(),
            stable_checkpoint: (first_height, genesis.id),
            executed: first_height,
            decided: genesis,
            checkpoints: BTreeMap::new(),
            decided_elsewhere: None,
            last_votes: ByValidator::new(),
            highest_vote: (View::FIRST, Height::GENESIS),
            reported: BTreeSet::new(),
            early_pre_prepares: BTreeMap::new(),
            connections: BTreeMap::new(),
            batching: Batching::default(),
            timeouts: Timeouts::new(View::FIRST, first_height),
            rules,
            settings,
            salt,
            stale_keys: Vec::new(),
            rejoining: None,
            recovery_points: BTreeMap::new(),
        };
        if replica.identity.is_some() {
            replica.read_records(disk);
        }
        replica
    }

    /// Reads the records, which come in the order of their keyspaces: the view, the stable
    /// checkpoint and the last executed height, then decisions, proposals and votes.
    fn read_records(&mut self, disk: impl Iterator<Item = (Key, Record<P>)>) {
        let mut votes: Vec<Signed<PrePrepare>> = Vec::new();
        let mut keys: Vec<(Height, Key)> = Vec::new();
        for (key, record) in disk {
            match record {
                Record::Active(new_view) => {
                    self.view = new_view.body().view;
                    self.new_view = Some(new_view);
                }
                Record::Changing(change) => {
                    self.view = change.body().view;
                    self.stage = Stage::Changing;
                    self.view_changes.insert(change.by(), change);
                }
                Record::Decided(decision) => {
                    keys.push((decision.height, key));
                    self.log.at(decision.height).decided =
                        Some((decision.id, decision.certificate));
                }
                Record::Executed(decision) => self.decided = decision,
                Record::Prepared(certificate) => {
                    let height = certificate.order().height;
                    keys.push((height, key));
                    self.log.at(height).prepared = Some(certificate);
                }
                Record::Proposal(proposal) => {
                    let height = proposal.height();
                    let id = proposal.id();
                    keys.push((height, key));
                    let logged = LoggedProposal { proposal, is_stored: true };
                    self.log.at(height).proposals.insert(id, logged);
                }
                Record::RecoveryPoint(point) => {
                    drop(self.recovery_points.insert(point.by(), point))
                }
                Record::Rejoining(until) => self.rejoining = Some(Rejoining::new(until)),
                Record::Stable(height, id) => self.stable_checkpoint = (height, id),
                Record::Voted(pre_prepare) => {
                    keys.push((pre_prepare.body().0.height, key));
                    votes.push(pre_prepare);
                }
            }
        }
        self.restore_decided();
        // After a crash, the disk may still have records that the stable checkpoint makes obsolete.
        self.log.truncate(self.stable_checkpoint.0);
        let stale = keys.into_iter().filter(|(height, _)| *height <= self.stable_checkpoint.0);
        self.stale_keys = stale.map(|(_, key)| key).collect();
        self.install_orders();
        self.restore_votes(votes);
        self.restore_checkpoints();
        self.timeouts = Timeouts::new(self.view, self.decided.height);
    }

    /// Moves `decided` from the last executed decision to the last one that was reported to the
    /// host.
    ///
    /// If decisions are missing between the stable checkpoint and the last executed height, the
    /// host had caught up by state transfer. The last executed block then becomes the stable
    /// checkpoint.
    fn restore_decided(&mut self) {
        self.executed = self.decided.height;
        let executed = (self.decided.height, self.decided.id);
        let is_complete = (self.stable_checkpoint.0.0 + 1..=executed.0.0)
            .all(|height| self.log.get(Height(height)).is_some_and(|slot| slot.decided.is_some()));
        if !is_complete {
            self.stable_checkpoint = executed;
        }
        while let Some(slot) = self.log.get(self.decided.height.next())
            && let Some((id, certificate)) = slot.decided.clone()
            && slot.proposals.contains_key(&id)
        {
            self.decided = Decision { height: self.decided.height.next(), id, certificate };
        }
    }

    /// Restores the votes of the current view. Signatures are deterministic, so that signing again
    /// gives the votes that were sent before the restart.
    fn restore_votes(&mut self, votes: Vec<Signed<PrePrepare>>) {
        let is_primary = self.is_primary();
        for pre_prepare in votes {
            let order = pre_prepare.body().0;
            let is_current = order.view == self.view && self.stage == Stage::Active;
            if !is_current || order.height <= self.decided.height {
                continue;
            }
            let prepare = (!is_primary).then(|| self.sign(Prepare(order)));
            let slot = self.log.at(order.height);
            slot.pre_prepare = Some(pre_prepare);
            slot.has_voted = true;
            if let Some(prepare) = prepare {
                slot.prepares.insert(prepare.by(), prepare);
            }
        }
        let certificates =
            self.log.above(self.decided.height).filter_map(|(_, slot)| slot.prepared.as_ref());
        let orders = certificates.map(|certificate| *certificate.order());
        let prepared: Vec<Order> = orders.filter(|order| order.view == self.view).collect();
        for order in prepared {
            let commit = self.sign(Commit { view: order.view, height: order.height, id: order.id });
            self.log.at(order.height).commits.insert(commit.by(), commit);
        }
    }

    /// Restores the replica's own checkpoint messages.
    fn restore_checkpoints(&mut self) {
        let interval = self.settings.checkpoint_interval;
        let executed = self.executed;
        let above = self.log.above(self.stable_checkpoint.0);
        let announced =
            above.filter(|(height, _)| *height <= executed && height.0.is_multiple_of(interval));
        let announced = announced
            .filter_map(|(height, slot)| slot.decided.as_ref().map(|(id, _)| (height, *id)));
        let mut announced: Vec<_> = announced.collect();
        if self.stable_checkpoint.0 > self.rules.first_height {
            announced.push(self.stable_checkpoint);
        }
        for (height, id) in announced {
            let checkpoint = self.sign(Checkpoint { height, id });
            self.checkpoints.entry(checkpoint.by()).or_default().insert(height, checkpoint);
        }
    }
}
