//! What the conflict-free replicated data types share (Shapiro, Preguiça, Baquero and Zawirski, "A
//! comprehensive study of Convergent and Commutative Replicated Data Types", 2011, section 2.3.1):
//! replicas that update without asking anybody, and gossip their states.
//!
//! The judge does not look at states. It knows which updates each update had seen, and computes
//! from the type's definition what all replicas must show in the end.

use std::fmt::Debug;

use synod_machine::Rng;

use crate::prelude::*;

/// The usual fields of such a type.
pub(super) const CRDT: Classic = Classic {
    safety: "each replica has the value of the updates that it has seen",
    progress: "all updates reach all replicas before the run ends",
    promises_progress: false,
    model: Model::HARSH,
    nodes: 3,
    sizes: 2..=20,
    until: ms(6_000),
    quiet: &["gossip"],
    shown: "--partition p0@1ms+300ms",
    broken: "--crash p0@150ms+1ms --wipe",
    broken_by: "a replica forgets its own updates in a crash, and counts from the start again",
    ..Classic::USUAL
};

pub(super) trait Crdt: Clone + Debug + Default + 'static {
    type Update: Copy + Debug;
    type Value: Debug + PartialEq;

    fn any_update(rng: &mut Rng) -> Self::Update;

    fn apply(&mut self, me: Id, update: Self::Update);

    /// It must be commutative, associative and idempotent.
    fn merge(&mut self, other: &Self);

    fn value(&self) -> Self::Value;

    /// The value after these updates, by definition. Each comes with the later ones that had seen
    /// it.
    fn defined(updates: &[(Self::Update, Vec<Self::Update>)]) -> Self::Value;
}

/// For each replica, how many of its updates have been seen.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct VersionVector(BTreeMap<Id, usize>);

/// An update, by its replica and its number there.
pub(super) type Dot = (Id, usize);

impl VersionVector {
    pub(super) fn next(&mut self, me: Id) -> Dot {
        (me, *self.0.entry(me).and_modify(|count| *count += 1).or_insert(1))
    }

    pub(super) fn has(&self, (node, number): Dot) -> bool {
        self.0.get(&node) >= Some(&number)
    }

    pub(super) fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(node, count)| {
            _ = self.0.entry(*node).and_modify(|own| *own = *count.max(own)).or_insert(*count)
        });
    }

    pub(super) fn total(&self) -> usize {
        self.0.values().sum()
    }
}

/// A replica. All of it is on the disk.
#[derive(Clone, Default)]
pub(super) struct Replica<C> {
    state: C,
    /// For the judge alone: the updates that have reached this state, each by a random number.
    seen: BTreeSet<u64>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Timer {
    Gossip,
    Update(usize),
}

/// An update that a replica has made.
pub(super) struct Applied<U> {
    update: U,
    /// The random number by which it is known.
    number: u64,
    /// The numbers of the updates that the replica had seen before.
    seen: BTreeSet<u64>,
}

impl<C: Crdt> Process for Replica<C> {
    type Message = Self;
    type Timer = Timer;
    type Fact = Applied<C::Update>;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        (0..3).for_each(|update| cx.set_within(Timer::Update(update), ms(0), ms(150)));
        cx.set_within(Timer::Gossip, ms(0), ms(80));
        cx.saved().unwrap_or_default()
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        if timer == Timer::Gossip {
            let to = cx.any_other();
            cx.send(to, self.clone());
            return cx.set(Timer::Gossip, ms(80));
        }
        let update = C::any_update(cx.rng);
        let number = cx.rng.next_u64();
        cx.report(Applied { update, number, seen: self.seen.clone() });
        self.state.apply(cx.me, update);
        self.seen.insert(number);
        cx.save(self.clone());
        cx.say(format!(
            "does {}, and has {:?}",
            crate::words::message(&format!("{update:?}")),
            self.state.value()
        ));
    }

    fn on_message(&mut self, from: Id, other: Self, cx: &mut Context<'_, Self>) {
        let before = self.state.value();
        self.state.merge(&other.state);
        self.seen.extend(other.seen);
        cx.save(self.clone());
        if self.state.value() != before {
            cx.say(format!(
                "merges the state of {}, and has {:?}",
                cx.name(from),
                self.state.value()
            ));
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("value", format!("{:?}", self.state.value()));
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut values = Vec::new();
        for (id, replica) in run.correct() {
            let known = || {
                run.facts
                    .iter()
                    .map(|report| &report.fact)
                    .filter(|applied| replica.seen.contains(&applied.number))
            };
            let later = |number| {
                known()
                    .filter(|applied| applied.seen.contains(number))
                    .map(|applied| applied.update)
                    .collect()
            };
            let has = replica.state.value();
            let updates: Vec<_> =
                known().map(|applied| (applied.update, later(&applied.number))).collect();
            let due = C::defined(&updates);
            ensure(has == due, || {
                format!(
                    "{} has {has:?}, but the updates that it has seen make {due:?}",
                    run.name(id)
                )
            })?;
            values.push((has, replica.seen.len()));
        }
        Ok(match values.first().filter(|first| values.iter().all(|value| value == *first)) {
            Some((value, updates)) => Seen::new(format!(
                "all have {value:?}, which is what their {} make",
                count(*updates, "update")
            )),
            None if values.is_empty() => Seen::idle("all have crashed"),
            None => Seen::stuck("some updates have not reached everybody"),
        })
    }
}

impl<C: Crdt> Debug for Replica<C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "gossip({:?})", self.state.value())
    }
}
