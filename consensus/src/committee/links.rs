//! Which validators a replica reaches, and whose messages its neighbours need passed on.
//!
//! A validator tells its neighbours to which others it has no link. A peer that does not vote says
//! the same on behalf of its neighbours, so the need spreads until it meets a peer with that link.
//! That peer tells the validator, which from then on [signs](super::relay) its messages for the
//! way. Where all validators are linked, nothing is relayed. A crashed validator is missed by all,
//! but no peer has a link to it, so nothing is relayed either.

use alloc::collections::BTreeMap;
use core::time::Duration;

use synod_ledger::OTHER_VALIDATORS_MAX;
use synod_machine::{PeerId, Time};

use crate::interface::Effects;
use crate::message::signal::{Advert, Signal};
use crate::validators::{ValidatorId, ValidatorSet};

/// How long a change of the replica's own links waits before it is advertised. At a network's
/// start, the other links open meanwhile.
const SETTLE_TIME: Duration = Duration::from_millis(1_500);
/// How long the adverts of neighbours are collected before they are answered.
const ANSWER_DELAY: Duration = Duration::from_millis(50);
/// Adverts may be lost, so they are repeated. The intervals double from the first to the second.
const REPEAT_MIN: Duration = Duration::from_secs(2);
const REPEAT_MAX: Duration = Duration::from_secs(32);
/// Engines know a validator that is no neighbour by this id plus its own. No host has so many
/// peers.
const REMOTE_FIRST: u32 = u32::MAX - 1_024;

/// The id under which engines know a validator that is no neighbour.
fn remote(validator: ValidatorId) -> PeerId {
    PeerId(REMOTE_FIRST + u32::from(validator.0))
}

#[derive(Debug)]
pub(crate) struct Links {
    pub(crate) me: Option<ValidatorId>,
    count: usize,
    uses_relays: bool,
    /// The validators that messages reach: neighbours, and remote ones if they are relayed.
    reached: BTreeMap<PeerId, ValidatorId>,
    /// The validators among the neighbours.
    linked: ValidatorSet,
    /// Whether a neighbour passes this validator's messages on. It stays set for a while, so that
    /// no neighbour can make remote validators come and go at will.
    is_relayed: bool,
    has_remotes: bool,
    /// The last advert from each neighbour, and to each, unless it was empty.
    heard: BTreeMap<PeerId, Advert>,
    told: BTreeMap<PeerId, Advert>,
    /// When adverts are sent next.
    due: Option<Time>,
    /// When unchanged ones are sent again, and the interval after that.
    repeat_at: Time,
    repeat_interval: Duration,
}

impl Links {
    pub(super) fn new(me: Option<ValidatorId>, count: usize, uses_relays: bool) -> Self {
        Self {
            me,
            count,
            uses_relays,
            reached: BTreeMap::new(),
            linked: ValidatorSet::default(),
            is_relayed: false,
            has_remotes: false,
            heard: BTreeMap::new(),
            told: BTreeMap::new(),
            due: None,
            repeat_at: Time::ZERO,
            repeat_interval: REPEAT_MIN,
        }
    }

    /// The validators that messages reach, by the ids under which the engine knows them.
    pub(crate) const fn reached(&self) -> &BTreeMap<PeerId, ValidatorId> {
        &self.reached
    }

    /// Whether a validator is among the [`reached`](Self::reached).
    pub(crate) fn reaches(&self, validator: ValidatorId) -> bool {
        self.linked.contains(validator) || self.reached.contains_key(&remote(validator))
    }

    /// The neighbours that are validators.
    pub(crate) fn neighbours(&self) -> impl Iterator<Item = (PeerId, ValidatorId)> + Clone + '_ {
        self.reached.range(..PeerId(REMOTE_FIRST)).map(|(peer, validator)| (*peer, *validator))
    }

    /// The validators among the neighbours.
    pub(super) const fn linked(&self) -> ValidatorSet {
        self.linked
    }

    /// Whether the engine knows validators that are no neighbours.
    pub(crate) const fn has_remotes(&self) -> bool {
        self.has_remotes
    }

    /// Whether an id stands for a validator that is no neighbour.
    pub(super) const fn is_remote(peer: PeerId) -> bool {
        peer.0.wrapping_sub(REMOTE_FIRST) < OTHER_VALIDATORS_MAX as u32
    }

    /// Whether the network is so sparse that a validator among the neighbours may have no link to
    /// the leader either.
    pub(super) fn is_sparse(&self) -> bool {
        let linked = self.linked.len() + usize::from(self.me.is_some());
        self.has_remotes || 2 * linked < self.count
    }

    /// The neighbours that pass this validator's messages on.
    pub(super) fn relays(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.heard.iter().filter(|(_, advert)| advert.relays_yours).map(|(peer, _)| *peer)
    }

    /// The neighbours that need a validator's messages passed on.
    pub(super) fn lacking(&self, validator: ValidatorId) -> impl Iterator<Item = PeerId> + '_ {
        let lacking = self.heard.iter().filter(move |(_, advert)| advert.lacks.contains(validator));
        lacking.map(|(peer, _)| *peer)
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.due
    }

    pub(crate) fn on_peer_up(&mut self, now: Time) {
        self.advertise_at(now + SETTLE_TIME);
    }

    pub(crate) fn on_authenticated(&mut self, now: Time, peer: PeerId, validator: ValidatorId) {
        self.reached.insert(peer, validator);
        self.on_links_changed(now);
    }

    pub(crate) fn on_peer_down(&mut self, now: Time, peer: PeerId) {
        self.reached.remove(&peer);
        self.heard.remove(&peer);
        self.told.remove(&peer);
        self.is_relayed &= self.has_relay();
        self.on_links_changed(now);
    }

    pub(crate) fn on_advert(&mut self, now: Time, from: PeerId, advert: Advert) {
        if self.uses_relays && replace(&mut self.heard, from, advert) {
            self.is_relayed |= advert.relays_yours && self.me.is_some();
            self.advertise_at(now + ANSWER_DELAY);
        }
    }

    pub(super) fn on_timer(&mut self, now: Time) {
        self.is_relayed &= now < self.repeat_at || self.has_relay();
    }

    /// Adds or removes one remote validator, if the links demand it. Returns its id, and the
    /// validator if it was added.
    pub(crate) fn update_a_remote(&mut self) -> Option<(PeerId, Option<ValidatorId>)> {
        if !self.is_relayed && !self.has_remotes {
            return None;
        }
        let wanted = if self.is_relayed { self.unlinked() } else { ValidatorSet::default() };
        let validator = self.all().find(|validator| {
            wanted.contains(*validator) != self.reached.contains_key(&remote(*validator))
        })?;
        let peer = remote(validator);
        let is_new = self.reached.remove(&peer).is_none();
        self.reached.extend(is_new.then_some((peer, validator)));
        self.has_remotes = self.reached.keys().any(|peer| Self::is_remote(*peer));
        Some((peer, is_new.then_some(validator)))
    }

    /// Sends the adverts that are due.
    pub(crate) fn advertise(
        &mut self,
        now: Time,
        neighbours: impl Iterator<Item = PeerId>,
        out: &mut Effects,
    ) {
        if self.due.take_if(|due| *due <= now).is_none() {
            return;
        }
        let mut needed = ValidatorSet::default();
        let mut needed_twice = ValidatorSet::default();
        for heard in self.heard.values() {
            needed_twice = needed_twice.union(needed.common(heard.lacks));
            needed = needed.union(heard.lacks);
        }
        let unlinked = self.unlinked();
        let is_repetition = !self.told.is_empty() && self.repeat_at <= now;
        let mut has_news = false;
        for peer in neighbours {
            // A need is not told back, or two followers would keep it alive for each other.
            let own = self.heard.get(&peer).map(|heard| heard.lacks).unwrap_or_default();
            let of_others = needed_twice.union(needed.without(own));
            let lacks = if self.me.is_some() { unlinked } else { unlinked.common(of_others) };
            let relays_yours = self.reached.get(&peer).is_some_and(|it| of_others.contains(*it));
            let advert = Advert { lacks, relays_yours };
            let is_new = replace(&mut self.told, peer, advert);
            if is_new || (is_repetition && self.told.contains_key(&peer)) {
                out.send(peer, Signal::Links(advert).into());
            }
            has_news |= is_new;
        }
        if has_news || is_repetition {
            let doubled = (self.repeat_interval * 2).min(REPEAT_MAX);
            self.repeat_interval = if has_news { REPEAT_MIN } else { doubled };
            self.repeat_at = now + self.repeat_interval;
        }
        self.due = (!self.told.is_empty()).then_some(self.repeat_at);
    }

    fn has_relay(&self) -> bool {
        self.relays().next().is_some()
    }

    fn on_links_changed(&mut self, now: Time) {
        self.linked = self.neighbours().map(|(_, validator)| validator).collect();
        self.advertise_at(now + SETTLE_TIME);
    }

    fn advertise_at(&mut self, at: Time) {
        if self.uses_relays {
            self.due = Some(self.due.map_or(at, |due| due.min(at)));
        }
    }

    fn all(&self) -> impl Iterator<Item = ValidatorId> + use<> {
        (0..self.count as u8).map(ValidatorId)
    }

    /// The other validators that are no neighbours.
    fn unlinked(&self) -> ValidatorSet {
        let others: ValidatorSet = self.all().filter(|other| Some(*other) != self.me).collect();
        others.without(self.linked)
    }
}

/// Keeps a neighbour's advert unless it is empty. Returns whether it differs from the last one.
fn replace(adverts: &mut BTreeMap<PeerId, Advert>, peer: PeerId, advert: Advert) -> bool {
    let last = if advert == Advert::default() {
        adverts.remove(&peer)
    } else {
        adverts.insert(peer, advert)
    };
    last.unwrap_or_default() != advert
}
