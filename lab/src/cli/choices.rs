//! Value parsers for options that accept a fixed set of names.

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use synod_consensus::{PaymentRoute, engine};
use synod_dht::OverlayKind;
use synod_dht::plugin;
use synod_ledger::Lottery;
use synod_localnet::attack::FloodKind;
use synod_localnet::description::pace::Pace;
use synod_localnet::description::settings::{Consensus, Gossip, Transport};
use synod_scenario::config::GossipConfig;
use synod_scenario::swarm::Swarm;

/// A value that an option accepts.
struct Choice<T> {
    value: T,
    /// The name on the command line.
    name: &'static str,
    help: &'static str,
}

fn choice<T: Copy + Send + Sync + 'static>(
    choices: &'static [Choice<T>],
) -> impl TypedValueParser<Value = T> {
    let names = choices.iter().map(|choice| PossibleValue::new(choice.name).help(choice.help));
    PossibleValuesParser::new(names).map(|given| {
        let found = choices.iter().find(|choice| choice.name == given);
        found.expect("the parser accepts only these names").value
    })
}

fn engine_names() -> PossibleValuesParser {
    PossibleValuesParser::new(
        engine::all().map(|about| PossibleValue::new(about.name).help(about.summary)),
    )
}

pub(super) fn consensus() -> impl TypedValueParser<Value = Consensus> {
    engine_names().try_map(|name| Consensus::named(&name))
}

pub(super) fn swarm() -> impl TypedValueParser<Value = Swarm> {
    engine_names()
        .map(|name| Swarm::named(&name).expect("the parser accepts only the program's engines"))
}

pub(super) fn overlay() -> impl TypedValueParser<Value = OverlayKind> {
    let value = |overlay: OverlayKind| {
        // A scenario's name is accepted wherever a scenario is made.
        let value = PossibleValue::new(overlay.label()).alias(overlay.scenario_name());
        match plugin::find(overlay.label()) {
            Some(plugin) => value.help(plugin.about().summary),
            None => value,
        }
    };
    let overlays = OverlayKind::with_plugins(&OverlayKind::SIMULATED);
    PossibleValuesParser::new(overlays.into_iter().map(value))
        .map(|name| OverlayKind::in_scenarios(&name).expect("the parser accepts only these"))
}

pub(super) fn gossip() -> impl TypedValueParser<Value = Gossip> {
    choice(&[
        Choice {
            value: Gossip::Chord,
            name: "chord",
            help: "A broadcast along Chord's fingers, with one message for each node",
        },
        Choice {
            value: Gossip::Flood,
            name: "flood",
            help: "Each node forwards new items to all its neighbours",
        },
        Choice {
            value: Gossip::Gossipsub,
            name: "gossipsub",
            help: "libp2p's gossipsub, compatible with other libp2p programs",
        },
        Choice {
            value: Gossip::Kadcast,
            name: "kadcast",
            help: "A broadcast down Kademlia's buckets, to three nodes of each",
        },
        Choice {
            value: Gossip::Mesh,
            name: "mesh",
            help: "The simulator's mesh protocol, modelled on gossipsub",
        },
        Choice {
            value: Gossip::Plumtree,
            name: "plumtree",
            help: "Plumtree: a spanning tree of the connections, repaired by lazy announcements",
        },
    ])
}

pub(super) fn simulated_gossip() -> PossibleValuesParser {
    PossibleValuesParser::new(GossipConfig::KINDS)
}

pub(super) fn payments() -> impl TypedValueParser<Value = PaymentRoute> {
    choice(&[
        Choice {
            value: PaymentRoute::Announce,
            name: "announce",
            help: "To all nodes, which hear its id and fetch it once",
        },
        Choice {
            value: PaymentRoute::Batches,
            name: "batches",
            help: "To all nodes, many in one message",
        },
        Choice { value: PaymentRoute::Gossip, name: "gossip", help: "To all nodes, one by one" },
        Choice {
            value: PaymentRoute::Leader,
            name: "leader",
            help: "To the leader alone, if the engine has one",
        },
    ])
}

pub(super) fn lottery() -> impl TypedValueParser<Value = Lottery> {
    choice(&[
        Choice {
            value: Lottery::Epoch,
            name: "epoch",
            help: "One seed for 64 blocks, to which each producer adds a bit; new stake counts \
                   after 192 blocks",
        },
        Choice {
            value: Lottery::Parent,
            name: "parent",
            help: "The last block, which its producer can grind; new stake counts after 32 blocks",
        },
    ])
}

pub(super) fn mine() -> impl TypedValueParser<Value = Pace> {
    choice(&[
        Choice {
            value: Pace::Continuous,
            name: "continuous",
            help: "Timed blocks, at the engine's own pace",
        },
        Choice {
            value: Pace::OnDemand,
            name: "on-demand",
            help: "On demand, by `synod mine` or `POST /v1/mine`",
        },
        Choice { value: Pace::Payments, name: "payments", help: "One block for each transaction" },
    ])
}

pub(super) fn transport() -> impl TypedValueParser<Value = Transport> {
    choice(&[
        Choice { value: Transport::Both, name: "both", help: "Nodes connect over TCP or QUIC" },
        Choice {
            value: Transport::Quic,
            name: "quic",
            help: "Only QUIC; link faults do not work with it",
        },
        Choice { value: Transport::Tcp, name: "tcp", help: "Only TCP; all faults work with it" },
    ])
}

pub(super) fn flood_kind() -> impl TypedValueParser<Value = FloodKind> {
    choice(&[
        Choice { value: FloodKind::Connections, name: "connections", help: "Idle TCP connections" },
        Choice {
            value: FloodKind::Messages,
            name: "messages",
            help: "Requests for all headers of the chain, which cost more to answer than to send",
        },
        Choice {
            value: FloodKind::Transactions,
            name: "transactions",
            help: "Valid transactions from the attacker to itself",
        },
    ])
}
