//! The Byzantine generals with oral messages, OM(m) (Lamport, Shostak and Pease 1982, section 3).
//!
//! A commander sends an order to its lieutenants. Nobody can prove what it has heard, so each
//! lieutenant tells the others, then tells them what the others have said, m times over, and takes
//! majorities from the inside out. A message names the path on which it came. The case of `--break`
//! is figure 1 of the paper: with three generals, a loyal lieutenant cannot tell whether the
//! commander or the other lieutenant lies.

use super::generals::{self, COMMANDER, GENERALS, LIES, ORDER, Order, ROUND};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "oral-messages",
    source: "Lamport, Shostak and Pease 1982, theorem 1",
    file: file!(),
    claim: "with more than 3m generals, m traitors cannot split the loyal lieutenants, or turn \
            them against a loyal commander",
    model: Model { failures: Failures::Lie(Tolerated::Third), ..Model::SYNCHRONOUS },
    params: &[ORDER, LIES],
    sizes: 3..=10,
    shown: "--byzantine last",
    broken: "--nodes 3 --byzantine p2",
    broken_by: "one traitor among three generals, so n = 3m",
    cure: "--nodes 4",
    costs: &[Cost {
        formula: "(n − 1) + (n − 1)(n − 2) + …, with m + 1 terms",
        theory: |n| {
            (1..=(n as i32 + 2) / 3)
                .map(|terms| (1..=terms).map(|k| n - f64::from(k)).product::<f64>())
                .sum()
        },
        values: &[4, 7, 10],
        ..Cost::EXACT
    }],
    run: simulate::<General>,
    ..GENERALS
};

#[derive(Default)]
struct General {
    /// The orders that have arrived, by their path: the commander first, the sender last.
    heard: BTreeMap<Vec<Id>, Order>,
}

#[derive(Clone, Debug)]
struct Says {
    order: Order,
    via: Vec<Id>,
}

/// The number of traitors for which the algorithm is run. The messages grow as nᵐ, so more than
/// three are not prepared for.
fn m(setup: &Setup) -> usize {
    ((setup.nodes - 1) / 3).max(setup.faults.traitors.len()).min(3).min(setup.nodes - 2)
}

impl Process for General {
    type Message = Says;
    /// The round that ends.
    type Timer = usize;
    type Fact = Order;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == COMMANDER {
            let order = Order::of_commander(cx.setup);
            cx.say(if cx.is_traitor() {
                "is a traitor".into()
            } else {
                format!("orders {}", order.word())
            });
            tell(order, vec![COMMANDER], cx);
        } else {
            cx.set(1, ROUND);
        }
        Self::default()
    }

    fn on_message(&mut self, _: Id, Says { order, via }: Says, _: &mut Context<'_, Self>) {
        self.heard.insert(via, order);
    }

    fn on_timer(&mut self, round: usize, cx: &mut Context<'_, Self>) {
        if round <= m(cx.setup) {
            // Step 2: the lieutenant acts as the commander of OM(m − 1), for each order that it
            // should have heard.
            let paths = (1..round).fold(vec![vec![COMMANDER]], |paths, _| {
                paths.iter().flat_map(|it| longer(it, cx)).collect()
            });
            paths
                .into_iter()
                .for_each(|path| tell(self.value(&path), [path, vec![cx.me]].concat(), cx));
            return cx.set(round + 1, ROUND);
        }
        let tally = self.tally(&[COMMANDER], cx);
        let order = tally.order();
        cx.say(if cx.is_traitor() {
            "is a traitor".into()
        } else if tally.attacks == tally.retreats {
            format!(
                "has a tie, {0} to {0}, and obeys the default, {1}",
                tally.attacks,
                order.word()
            )
        } else {
            format!("takes the majority, and obeys {}", order.word())
        });
        cx.report(order);
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me != COMMANDER {
            card.list("heard", self.heard.values().map(|order| order.word()));
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        generals::judge(run, m(&run.setup) + 1)
    }
}

impl General {
    fn value(&self, path: &[Id]) -> Order {
        self.heard.get(path).copied().unwrap_or(Order::Retreat)
    }

    /// Step 3: counts what this lieutenant has heard itself, and what it concludes that the others
    /// have heard.
    fn tally(&self, path: &[Id], cx: &Context<'_, Self>) -> Tally {
        let mut values = vec![self.value(path)];
        if path.len() <= m(cx.setup) {
            values.extend(longer(path, cx).iter().map(|path| self.tally(path, cx).order()));
        }
        let attacks = values.iter().filter(|value| **value == Order::Attack).count();
        Tally { attacks, retreats: values.len() - attacks }
    }
}

struct Tally {
    attacks: usize,
    retreats: usize,
}

impl Tally {
    /// The paper's `majority`, which is retreat if there is none.
    const fn order(&self) -> Order {
        if self.attacks > self.retreats { Order::Attack } else { Order::Retreat }
    }
}

/// The paths that continue this one through one more lieutenant.
fn longer(path: &[Id], cx: &Context<'_, General>) -> Vec<Vec<Id>> {
    cx.others().filter(|node| !path.contains(node)).map(|node| [path, &[node]].concat()).collect()
}

/// Step 1. A traitor tells each receiver what it likes, or nothing.
fn tell(order: Order, via: Vec<Id>, cx: &mut Context<'_, General>) {
    let lies = generals::lies(cx.setup).expect("the list was checked");
    for to in cx.others().filter(|node| !via.contains(node)) {
        let opposite = if order == Order::Attack { Order::Retreat } else { Order::Attack };
        let told = if cx.is_traitor() && lies.is_empty() {
            [Some(opposite), Some(opposite), Some(order), None][cx.below(4)]
        } else {
            let lie = lies.iter().find(|lie| (lie.from, lie.to) == (cx.me, to));
            lie.map_or(Some(order), |lie| lie.order)
        };
        told.into_iter().for_each(|order| cx.send(to, Says { order, via: via.clone() }));
    }
}
