//! Consistent hashing (Karger et al., "Consistent Hashing and Random Trees", 1997, section 4), with
//! the virtual nodes of Dynamo.
//!
//! Servers and keys are hashed onto one circle, and a key belongs to the next server on it. A new
//! server takes some keys from others, its fair share on average, and no key moves between old
//! servers. With the hash modulo the number of servers, nearly all would. One point for each server
//! gives very uneven arcs, so each has v points: the loads then deviate by about 1/√v of their
//! mean.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "consistent-hashing",
    source: "Karger et al. 1997, section 4",
    file: file!(),
    claim: "when a server joins, keys move only to it, and virtual nodes even out the load",
    excluded: |setup| setup.is("placement", "modulo").then_some("other placements"),
    params: &[
        Param {
            name: "v",
            about: "the points of each server on the circle; 16",
            values: Values::Numbers(1..=1_000),
        },
        Param {
            name: "placement",
            about: "circle, or modulo",
            values: Values::Words(&["circle", "modulo"]),
        },
        Param {
            name: "servers",
            about: "the point of each server, the newcomer's first, such as 60,10,80",
            values: Values::List(List::OF_NODES),
        },
        Param {
            name: "keys",
            about: "the points of the keys, such as 5,42,77; they go with `servers`",
            values: Values::List(List::USUAL),
        },
    ],
    check: |setup| {
        let has_servers = !points("servers", setup)?.is_empty();
        let has_keys = !points("keys", setup)?.is_empty();
        setup.require("servers", has_keys || !has_servers, || "also a list of `keys`".into())?;
        setup.require("keys", has_servers || !has_keys, || "also a list of `servers`".into())?;
        setup.require("v", !has_servers || setup.number("v").is_none_or(|v| v == 1), || {
            "1, because `servers` gives each server one point".into()
        })
    },
    roles: &["newcomer"],
    nodes: 5,
    sizes: 3..=64,
    broken: "--set placement=modulo",
    broken_by: "keys are placed by their hash modulo the number of servers",
    cure: "--set placement=circle",
    costs: &[
        Cost {
            figure: "share of keys that move",
            formula: "1/n",
            theory: |n| 1.0 / n,
            bound: Bound::About(0.0),
            seeds: 50,
            ..Cost::EXACT
        },
        Cost {
            figure: "deviation of a load, over its mean",
            formula: "√((n − 1)/(nv + 1)), with 16 servers",
            theory: |v| (15.0 / (16.0 * v + 1.0)).sqrt(),
            bound: Bound::About(0.15),
            axis: Axis::Param("v"),
            values: &[1, 4, 16, 64],
            options: "--nodes 16",
            seeds: 50,
            ..Cost::EXACT
        },
    ],
    run: simulate::<Server>,
    ..Classic::USUAL
};

const NEWCOMER: Id = 0;
const KEYS: u64 = 4_000;

struct Server {
    keys: Vec<u64>,
}

#[derive(Clone)]
enum Message {
    Join,
    Take(Vec<u64>),
}

/// Who has which key, among the servers from `first` on.
struct Placement {
    first: Id,
    circle: Vec<(u64, Id)>,
}

/// SplitMix64's finaliser.
const fn hash(value: u64) -> u64 {
    let value = (value ^ value >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ value >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ value >> 31
}

/// The points that the user has chosen for servers or keys.
fn points(param: &'static str, setup: &Setup) -> Result<Vec<u64>, Mistake> {
    let mut taken = BTreeSet::new();
    setup.items(param, |item| {
        let point = list::number(item, 1_000_000_000)?;
        ensure(taken.insert(point), || "each point once".into())?;
        Ok(point as u64)
    })
}

/// The keys, by their points on the circle.
fn keys(setup: &Setup) -> Vec<u64> {
    let listed = points("keys", setup).expect("the list was checked");
    if listed.is_empty() { (0..KEYS).map(hash).collect() } else { listed }
}

impl Placement {
    fn new(first: Id, setup: &Setup) -> Self {
        let listed = points("servers", setup).expect("the list was checked");
        let point = |server: Id, point: usize| {
            let hashed = hash(hash(hash(!setup.seed) ^ server as u64) ^ point as u64);
            (listed.get(server).copied().unwrap_or(hashed), server)
        };
        let v = setup.number("v").unwrap_or(if listed.is_empty() { 16 } else { 1 });
        let points =
            (first..setup.nodes).flat_map(|server| (0..v).map(move |it| point(server, it)));
        let mut circle: Vec<_> = points.filter(|_| !setup.is("placement", "modulo")).collect();
        circle.sort_unstable();
        Self { first, circle }
    }

    fn owner(&self, key: u64, nodes: usize) -> Id {
        let next = self
            .circle
            .get(self.circle.partition_point(|(point, _)| *point < key))
            .or(self.circle.first());
        next.map_or(self.first + (key % (nodes - self.first) as u64) as usize, |(_, server)| {
            *server
        })
    }
}

impl Process for Server {
    type Message = Message;
    type Timer = ();
    /// The server has received so many keys.
    type Fact = usize;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let before = Placement::new(NEWCOMER + 1, cx.setup);
        let mut keys = keys(cx.setup);
        keys.retain(|key| before.owner(*key, cx.n) == cx.me);
        cx.say(format!("has {}", in_words(&keys)));
        if cx.me == NEWCOMER {
            cx.broadcast(Message::Join);
        }
        Self { keys }
    }

    fn on_message(&mut self, _: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Join => {
                let after = Placement::new(NEWCOMER, cx.setup);
                let mut shares = BTreeMap::<Id, Vec<u64>>::new();
                self.keys
                    .drain(..)
                    .for_each(|key| shares.entry(after.owner(key, cx.n)).or_default().push(key));
                self.keys = shares.remove(&cx.me).unwrap_or_default();
                shares.into_iter().for_each(|(owner, keys)| cx.send(owner, Message::Take(keys)));
            }
            Message::Take(keys) => {
                cx.report(keys.len());
                self.keys.extend(keys);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("keys", self.keys.len());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let keys = keys(&run.setup).len();
        let moved: usize = run.facts.iter().map(|report| report.fact).sum();
        let needless: usize =
            run.facts.iter().filter(|report| report.by != NEWCOMER).map(|report| report.fact).sum();
        ensure(needless == 0, || {
            format!("{moved} of {keys} keys move, {needless} of them between old servers")
        })?;
        let loads: Vec<f64> = run.correct().map(|(_, server)| server.keys.len() as f64).collect();
        ensure(loads.iter().sum::<f64>() == keys as f64, || "keys are lost".into())?;
        let mean = keys as f64 / run.n as f64;
        let deviation =
            (loads.iter().map(|load| (load - mean).powi(2)).sum::<f64>() / run.n as f64).sqrt()
                / mean;
        let seen = Seen::new(format!(
            "{moved} of {keys} keys move, all to the newcomer; the loads deviate by {:.0} %",
            100.0 * deviation
        ));
        Ok(seen
            .with(CLASSIC.costs[0].figure, moved as f64 / keys as f64)
            .with(CLASSIC.costs[1].figure, deviation))
    }
}

/// A few keys with short points are named, and others are counted.
fn in_words(keys: &[u64]) -> String {
    if (1..=12).contains(&keys.len()) && keys.iter().all(|key| *key <= u32::MAX.into()) {
        format!("the keys {keys:?}")
    } else {
        count(keys.len(), "key")
    }
}

impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Self::Take(keys) = self {
            write!(f, "take({})", in_words(keys))
        } else {
            f.write_str("join")
        }
    }
}
