//! Protocols for mutual exclusion, and what they share: nodes that want to enter, and the judge.

mod central_mutex;
mod judge;
mod lamport_mutex;
mod ricart_agrawala;
mod token_ring;

pub use self::judge::judge;
use crate::prelude::*;

pub(crate) const ALL: &[&Classic] = &[
    &central_mutex::CLASSIC,
    &token_ring::CLASSIC,
    &lamport_mutex::CLASSIC,
    &ricart_agrawala::CLASSIC,
];

/// The usual fields of such a protocol.
pub(crate) const EXCLUSION: Classic = Classic {
    claim: "never two inside, and everybody gets in, in turn",
    safety: "never two inside, and nobody enters out of turn",
    progress: "everybody that wants to enter gets in",
    params: &[WANTS],
    ..Classic::USUAL
};

const WANTS: Param = Param {
    name: "wants",
    about: "who wants to enter after how many milliseconds, such as p2:0,p1:5; by default, all",
    values: Values::List(List { read: |setup| wants(setup).map(drop), ..List::USUAL }),
};
const PER_ENTRY: Cost = Cost { figure: "messages an entry", ..Cost::EXACT };
/// The time that a node spends inside.
const STAY: Duration = ms(20);

/// The timers of a node that wants to enter once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    /// The node wants to enter now.
    Want,
    /// Its time inside is over.
    Leave,
}

/// What the functions of this module tell the judge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact {
    /// See [`want`].
    Wants,
    /// See [`hear`].
    Hears(Id),
    /// See [`enter`].
    Enters,
    /// See [`leave`].
    Leaves,
}

/// Whose turn it is, if several wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fairness {
    /// Anybody's.
    Any,
    /// A request that has [arrived](hear) at all its receivers comes before any that is made later.
    /// Lamport calls this "first come, first served" in his bakery algorithm of 1974.
    FirstCome,
    /// The turn goes round the ring, and passes nobody who waits.
    Ring,
}

/// Sets [`Timer::Want`]: to the time that the user has chosen, or else so that some requests are
/// concurrent and others come while nodes wait.
pub fn want_soon<P: Process<Timer = Timer>>(cx: &mut Context<'_, P>) {
    let wants = wants(cx.setup).expect("the list was checked");
    if wants.is_empty() {
        let latest = if cx.below(2) == 0 { ms(15) } else { STAY * cx.n as u32 };
        cx.set_within(Timer::Want, ms(0), latest);
    } else if let Some((_, after)) = wants.iter().find(|(node, _)| *node == cx.me) {
        cx.set(Timer::Want, *after);
    }
}

/// Tells the judge that this node wants to enter.
pub fn want<P: Process<Fact = Fact>>(cx: &mut Context<'_, P>) {
    cx.say("wants to enter");
    cx.report(Fact::Wants);
}

/// Tells the judge that the request of a node has arrived here.
pub fn hear<P: Process<Fact = Fact>>(of: Id, cx: &mut Context<'_, P>) {
    cx.report(Fact::Hears(of));
}

/// Enters the critical section, and sets [`Timer::Leave`].
pub fn enter<P: Process<Timer = Timer, Fact = Fact>>(cx: &mut Context<'_, P>) {
    cx.say("enters the critical section");
    cx.report(Fact::Enters);
    cx.set(Timer::Leave, STAY);
}

/// Leaves the critical section.
pub fn leave<P: Process<Fact = Fact>>(cx: &mut Context<'_, P>) {
    cx.say("leaves");
    cx.report(Fact::Leaves);
}

fn wants(setup: &Setup) -> Result<Vec<(Id, Duration)>, Mistake> {
    let mut named = BTreeSet::new();
    setup.items("wants", |item| {
        let (name, millis) = item.split_once(':').unwrap_or((item, "0"));
        let node = setup.node(name)?;
        ensure(node >= setup.classic.roles.len(), || format!("another node than the {name}"))?;
        ensure(named.insert(node), || "each node once".into())?;
        Ok((node, ms(list::number(millis.trim_end_matches("ms"), 100_000)? as u64)))
    })
}
