//! Value parsers for options that accept a fixed set of names.

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use synod_consensus::engine;
use synod_dht::added;
use synod_ledger::Lottery;
use synod_localnet::attack::FloodKind;
use synod_localnet::settings::{Consensus, Gossip, Transport};
use synod_node::config::MineWhen;
use synod_scenario::overlay::Overlay;
use synod_scenario::swarm::Swarm;

/// A value, its name on the command line, and its help text.
type Choice<T> = (T, &'static str, &'static str);

fn choice<T: Copy + Send + Sync + 'static>(
    choices: &'static [Choice<T>],
) -> impl TypedValueParser<Value = T> {
    let names = choices.iter().map(|(_, name, help)| PossibleValue::new(*name).help(*help));
    PossibleValuesParser::new(names).map(|given| {
        let found = choices.iter().find(|(_, name, _)| *name == given);
        found.expect("the parser accepts only these names").0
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

pub(super) fn overlay() -> impl TypedValueParser<Value = Overlay> {
    let summary = |name| added::find(name).map(|overlay| overlay.about().summary);
    let value =
        |name| summary(name).into_iter().fold(PossibleValue::new(name), PossibleValue::help);
    PossibleValuesParser::new(Overlay::all().map(Overlay::name).map(value))
        .try_map(|name| name.parse::<Overlay>())
}

pub(super) fn gossip() -> impl TypedValueParser<Value = Gossip> {
    choice(&[
        (Gossip::Flood, "flood", "Each peer forwards new items to all its neighbours"),
        (
            Gossip::Gossipsub,
            "gossipsub",
            "libp2p's gossipsub, compatible with other libp2p programs",
        ),
        (Gossip::Mesh, "mesh", "The simulator's mesh protocol, modelled on gossipsub"),
    ])
}

pub(super) fn lottery() -> impl TypedValueParser<Value = Lottery> {
    choice(&[
        (
            Lottery::Epoch,
            "epoch",
            "From one seed for 64 blocks, to which each producer adds one bit; new stake counts \
             after 192 blocks",
        ),
        (
            Lottery::Parent,
            "parent",
            "From the last block, whose producer can grind it; new stake counts after 32 blocks",
        ),
    ])
}

pub(super) fn mine() -> impl TypedValueParser<Value = MineWhen> {
    choice(&[
        (MineWhen::OnDemand, "on-demand", "When `synod mine` or `POST /v1/mine` asks for them"),
        (MineWhen::Payments, "payments", "For each payment, at once"),
    ])
}

pub(super) fn transport() -> impl TypedValueParser<Value = Transport> {
    choice(&[
        (Transport::Both, "both", "Peers connect over TCP or QUIC"),
        (Transport::Quic, "quic", "Only QUIC; link faults do not work with it"),
        (Transport::Tcp, "tcp", "Only TCP; all faults work with it"),
    ])
}

pub(super) fn flood_kind() -> impl TypedValueParser<Value = FloodKind> {
    choice(&[
        (FloodKind::Connections, "connections", "Idle TCP connections"),
        (
            FloodKind::Messages,
            "messages",
            "Requests for all headers of the chain, which cost more to answer than to send",
        ),
        (
            FloodKind::Transactions,
            "transactions",
            "Valid payments between the attacker's own coins",
        ),
    ])
}
