//! The assumptions and parameters of an experiment, in words.

use std::fmt;

use serde_json::Value;
use synod_consensus::PaymentRoute;
use synod_consensus::engine::{BlockRoute, Faults, Makers};
use synod_scenario::config::{
    Bundle, Certificates, GossipConfig, LoadConfig, PeerSelection, Relay, SignatureScheme,
};
use synod_scenario::metrics::{ChainMetric, SearchMetric};
use synod_scenario::terms::Arrivals;
use synod_scenario::{Scenario, padding};
use synod_sim::model::{Distribution, Processor, Rate, Span, Topology, Transport};
use synod_text::{capitalised, number, percent};

use super::{conditions, engines, leaders};
use crate::Experiment;
use crate::attack::{AttackConfig, AttackKind};
use crate::format::{self, Group, amount};
use crate::grid::{GridCell, Window, Workload, payment_route};
use crate::search::SearchConfig;
use crate::summary::{Platform, Summary};

/// What an assumption is about. Reports and `summary.json` show the names of the variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Topic {
    Attack,
    Attacker,
    Blocks,
    Churn,
    Computers,
    Consensus,
    Costs,
    Energy,
    Faults,
    Floods,
    Leaders,
    Links,
    Load,
    Measured,
    Nodes,
    Overlays,
    Places,
    Searches,
    Signatures,
    Statistics,
    Topology,
    Transactions,
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Topics, and what was assumed about each.
type Topics = Vec<(Topic, String)>;

/// Each topic with its text. Where cells differ, the text says which cells have which.
pub(super) fn of(summary: &Summary, experiment: &Experiment, cells: &[GridCell]) -> Topics {
    let mut by_topic: Vec<(Topic, Vec<_>)> = Vec::new();
    for cell in cells {
        let topics = match &cell.workload {
            Workload::Attack(attack) => of_attack(attack),
            Workload::Chain(scenario) => of_chain(scenario, cell.window, summary.place, experiment),
            Workload::Search(search) => of_search(search, summary),
        };
        for (topic, text) in topics {
            match by_topic.iter_mut().find(|(known, _)| *known == topic) {
                Some((_, texts)) => texts.push((&cell.values[..], text)),
                None => by_topic.push((topic, vec![(&cell.values[..], text)])),
            }
        }
    }
    let sentence = |Group { value: text, place }: Group<String>| {
        capitalised(&if place.is_empty() {
            format!("{text}.")
        } else {
            format!("{place}: {text}.")
        })
    };
    let describe = |(topic, texts): (Topic, Vec<_>)| {
        let groups: Vec<Group<String>> = format::group(&summary.axes, &texts);
        let rest =
            texts.iter().filter(|(_, text)| groups.iter().all(|it| it.value != *text)).count();
        let mut sentences = Vec::from_iter(groups.into_iter().map(sentence));
        sentences.extend(
            (rest > 0).then(|| format!("In {rest} of {} cells: other values.", texts.len())),
        );
        (topic, sentences.join("\n"))
    };
    let peers = conditions::peers(summary, &Vec::from_iter(cells));
    let peers = peers.map(|peers| (Topic::Nodes, format!("{peers}.")));
    let leaders = Some(leaders::sentences(summary, cells).join("\n")).filter(|it| !it.is_empty());
    let leaders = leaders.map(|text| (Topic::Leaders, text));
    let of_cells = by_topic.into_iter().map(describe).chain(leaders);
    peers.into_iter().chain(of_cells).chain(of_experiment(summary, experiment)).collect()
}

fn of_experiment(summary: &Summary, experiment: &Experiment) -> Topics {
    let mut topics = Topics::new();
    if summary.has(ChainMetric::SafetyTime) {
        let share = percent(experiment.attacker.share);
        let risk = percent(experiment.attacker.risk);
        let text = format!(
            "The runs have no attacker. The time until safe is calculated for one with {share} of \
             the hash rate, stake or validators, who may succeed with a probability of {risk}."
        );
        topics.push((Topic::Attacker, text));
    }
    // Records without processor time are from a version without this model.
    if summary.has(ChainMetric::CpuSecondsPerPayment) {
        let describe = |(_, _, text, source): (&str, f64, String, Option<&str>)| {
            source.map(|source| format!("{text} ({source})")).unwrap_or(text)
        };
        let parts = experiment.energy.assumptions().map(describe).join("; ");
        topics.push((
            Topic::Energy,
            format!(
                "Mining, processor time and traffic count, and idle computers do not: {parts}."
            ),
        ));
    }
    let costs = match summary.place {
        Platform::Real => {
            "costs.csv has the duration of each run, and the processor time of the nodes' \
             processes on this computer."
        }
        Platform::Simulated => {
            "costs.csv has the processor time of the simulator itself, and the energy of that \
             time. It says what a run cost the computer that simulated it, not what the protocol \
             costs. The metrics say that."
        }
    };
    topics.push((Topic::Costs, costs.to_owned()));
    let place = match summary.place {
        Platform::Real => "with real processes on one computer",
        Platform::Simulated => "in the simulator",
    };
    let more = experiment.precision.map(|precision| {
        format!(
            ", and then as often as the headline metrics need for ± {precision} (Stein's two \
             stages)"
        )
    });
    let text = format!(
        "Each cell ran {} {place}, with seeds from {}{}. ± is the {} interval of the mean over \
         runs. Rivals have the same seeds and are compared run by run; all these comparisons hold \
         together at that level (Holm).",
        summary.times_run(),
        experiment.first_seed,
        more.unwrap_or_default(),
        percent(1.0 - summary.doubt),
    );
    topics.push((Topic::Statistics, text));
    topics
}

fn of_chain(
    scenario: &Scenario,
    window: Window,
    platform: Platform,
    experiment: &Experiment,
) -> Topics {
    let mut topics =
        vec![(Topic::Consensus, consensus(scenario)), (Topic::Blocks, blocks(scenario))];
    topics.push((Topic::Topology, topology(&scenario.topology)));
    topics.push((Topic::Links, links(scenario)));
    let processor = |it: &Processor| processor(&scenario.chain.signatures.price(*it));
    if platform == Platform::Simulated {
        let disk = Some(scenario.disk.sync)
            .filter(|sync| *sync > Span::ZERO)
            .map_or("no time".to_owned(), time);
        let processor = scenario.processor.as_ref().map_or(
            "computing takes no time, so processor use is an estimate from the counted work"
                .to_owned(),
            processor,
        );
        topics.push((Topic::Computers, format!("{processor}; writing to disk takes {disk}")));
    }
    if !scenario.places.is_empty() {
        let describe = |place: &synod_scenario::config::PlaceConfig| {
            let parts = [
                place.region.as_ref().map(|region| format!("in {region}")),
                place.upload.map(|rate| format!("{} up", bandwidth(rate))),
                place.download.map(|rate| format!("{} down", bandwidth(rate))),
                (place.links > 0).then(|| format!("{} further links each", place.links)),
                place.complete.then(|| "linked to each other".to_owned()),
                place.processor.as_ref().map(processor),
            ];
            format!(
                "{} ({})",
                place.name,
                parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
            )
        };
        topics.push((
            Topic::Places,
            scenario.places.iter().map(describe).collect::<Vec<_>>().join("; "),
        ));
    }
    topics.push((Topic::Load, load(scenario, experiment) + route(scenario)));
    topics.extend(scenario.load.as_ref().map(|load| (Topic::Transactions, transactions(load))));
    topics.extend(signatures(scenario).map(|text| (Topic::Signatures, text)));
    topics.push((Topic::Faults, faults(scenario).unwrap_or_else(|| "none".to_owned())));
    let ramp = if experiment.ramp { ", in which the load rises" } else { "" };
    topics.push((
        Topic::Measured,
        format!("{}, after a warm-up of {}{ramp}", time(window.duration), time(window.warm_up)),
    ));
    if !scenario.chain.enabled {
        topics.retain(|(topic, _)| ![Topic::Blocks, Topic::Consensus, Topic::Load].contains(topic));
    }
    topics.extend(crate::search::describe(scenario).map(|text| (Topic::Searches, text)));
    topics
}

fn consensus(scenario: &Scenario) -> String {
    let about = scenario.chain.engine.about();
    let percent_max = about.faulty_max(100);
    let own_limit = format!("known validators vote, and up to {percent_max} % may be faulty");
    let makers = match (about.makers(), about.faults) {
        (_, faults) if percent_max < faults.faulty_max(100) => own_limit.as_str(),
        (Makers::Miners, _) => "anybody may mine, and most of the hash rate must be honest",
        (Makers::Stakers, _) => "owners of stake take part, and most of the stake must be honest",
        (_, Faults::Byzantine) => "known validators vote, and fewer than a third may be faulty",
        (_, Faults::Crashes) => {
            "known validators take part, and fewer than half may crash, but none may lie (crash \
             faults only)"
        }
        (_, Faults::Minority) => "known validators take part, and most of them must be honest",
    };
    let mut parts = vec![makers.to_owned(), when_payments_count(scenario)];
    if about.makers() == Makers::Validators {
        parts.extend(parameters(scenario));
        let validators = scenario.chain.engine.validator_count(scenario.peers);
        if validators < scenario.peers {
            parts.push(format!("only {validators} of the nodes are validators"));
        }
    }
    if scenario.chain.certificates == Certificates::Aggregate {
        parts.push("certificates have the size and price of aggregate signatures".to_owned());
    }
    if !about.votes_formula.is_empty() {
        parts.push(format!("in theory, the votes of n validators are {}", about.votes_formula));
    }
    parts.join("; ")
}

/// What a signature scheme other than that of real nodes changes.
fn signatures(scenario: &Scenario) -> Option<String> {
    let scheme = Some(scenario.chain.signatures).filter(|it| *it != SignatureScheme::Ed25519)?;
    let costs = scheme.costs();
    let [key, signature] =
        [costs.key_bytes, costs.signature_bytes].map(|it| amount(it.into(), "B"));
    let times = match scenario.processor.map(|it| scheme.price(it)) {
        Some(it) => format!(
            "{} to sign, and {} to check a vote, which validators do one by one on one core",
            time(it.signing()),
            time(it.single_verification())
        ),
        None => "its times are counted, but delay nothing without `processor`".to_owned(),
    };
    let lists = if scenario.chain.aggregates_certificates() { "aggregated" } else { "lists" };
    Some(format!(
        "a key of {key} and a signature of {signature}, in place of 32 B and 64 B; {times}; \
         certificates are {lists}"
    ))
}

/// When blocks come, and when their transactions count.
pub(super) fn when_payments_count(scenario: &Scenario) -> String {
    if scenario.chain.engine.about().is_final() {
        return "a transaction counts once it is committed".to_owned();
    }
    let interval = time(scenario.chain.block_time);
    if engines::has_delayed_finality(scenario) {
        return format!("a block every {interval}, and a transaction counts when it is final");
    }
    let depth = scenario.confirmations;
    format!("a block every {interval}, and a transaction counts when it is {depth} deep")
}

/// The parameters of the engine in words, with the defaults of its own.
fn parameters(scenario: &Scenario) -> Vec<String> {
    let Ok(chain) = scenario.chain.with_params_in_place() else { return Vec::new() };
    let mut fields = serde_json::Map::new();
    if let Some(given) = chain.engine.added_params() {
        fields
            .extend(chain.engine.about().complete_params(given).unwrap_or_else(|_| given.clone()));
    } else if let Ok(Value::Object(built_in)) = serde_json::to_value(&chain.engine) {
        fields = built_in;
    }
    fields.extend(chain.params);
    let has_leaders = leaders::settings(scenario).is_some();
    let is_told_elsewhere = |name: &str| {
        matches!(name, "kind" | "validators")
            || has_leaders && leaders::PARAMETERS.contains(&&*name.replace('-', "_"))
    };
    let fields = fields.iter().filter(|(name, _)| !is_told_elsewhere(name));
    fields.filter_map(|(name, value)| parameter(name, value)).collect()
}

/// A parameter of an engine in words. `None` if it is empty.
fn parameter(name: &str, value: &Value) -> Option<String> {
    let words = |name: &str| name.replace(['_', '-'], " ");
    if let Some((name, millis)) = name.strip_suffix("_ms").zip(value.as_f64()) {
        return Some(format!("{}: {}", words(name), amount(millis / 1e3, "s")));
    }
    Some(format!("{}: {}", words(name), parameter_value(value)?))
}

fn parameter_value(value: &Value) -> Option<String> {
    let text = match value {
        Value::Array(items) => {
            items.iter().filter_map(parameter_value).collect::<Vec<_>>().join(", ")
        }
        Value::Bool(is_on) => String::from(if *is_on { "yes" } else { "no" }),
        Value::Null => String::new(),
        Value::Number(number) => number.to_string(),
        Value::Object(fields) => {
            let fields: Vec<String> =
                fields.iter().filter_map(|(name, value)| parameter(name, value)).collect();
            if fields.is_empty() { String::new() } else { format!("({})", fields.join("; ")) }
        }
        Value::String(text) => text.clone(),
    };
    (!text.is_empty()).then_some(text)
}

/// How transactions travel, as the end of a sentence.
fn route(scenario: &Scenario) -> &'static str {
    let is_derived = scenario.chain.engine.about().block_route() == BlockRoute::Derived;
    match payment_route(scenario) {
        _ if scenario.load.is_none() => "",
        PaymentRoute::Announce => "; they are announced, and fetched once",
        PaymentRoute::Batches => "; they travel in batches",
        PaymentRoute::Leader if is_derived => {
            "; each validator sends those of its clients to the others"
        }
        PaymentRoute::Leader => "; they are sent to the leader",
        _ => "; they are gossiped",
    }
}

fn blocks(scenario: &Scenario) -> String {
    let size = |bytes: u32| amount(bytes.into(), "B");
    let sizes = match scenario.chain.block_bytes_min {
        0 => format!("at most {}", size(scenario.chain.block_bytes_max)),
        padded => format!("padded to {}", size(padded)),
    };
    let all_vote = scenario.chain.engine.validator_count(scenario.peers) >= scenario.peers;
    let among_validators = match scenario.chain.engine.about().block_route() {
        BlockRoute::Derived => Some("derived by each validator from the ordered transactions"),
        BlockRoute::Leader => Some("sent by the leader to all validators"),
        _ => None,
    };
    if let Some(route) = among_validators.filter(|_| all_vote) {
        return format!("at most {}, {route}", size(scenario.chain.block_bytes_max));
    }
    let relay = match scenario.chain.relay {
        Relay::Announce => "announced by id and sent on request",
        Relay::Compact => "sent as compact blocks",
        Relay::Headers => "announced by header and sent on request",
        Relay::Push => "pushed whole",
    };
    let gossip = match &scenario.gossip {
        GossipConfig::Chord {} => "along Chord's fingers".to_owned(),
        GossipConfig::Flood(_) => "over every link".to_owned(),
        GossipConfig::Kadcast(it) => {
            format!("down Kademlia's buckets, to {} nodes of each", it.beta)
        }
        GossipConfig::Plumtree(_) => "on a spanning tree of the links".to_owned(),
        GossipConfig::Mesh(mesh) => format!("over a mesh of about {} links a node", mesh.degree),
        GossipConfig::Rumour(rumour) => format!("as rumours, in rounds of {}", time(rumour.period)),
    };
    format!("{sizes}, {relay} {gossip}")
}

fn topology(topology: &Topology) -> String {
    match topology {
        Topology::Complete {} => "every node is linked to all others".to_owned(),
        Topology::File { path } => format!("the links of {path}"),
        Topology::RandomRegular { degree } => format!("each node has {degree} random neighbours"),
        Topology::Ring { neighbours } => {
            format!("a ring with {neighbours} neighbours on each side")
        }
        Topology::ScaleFree { links } => {
            format!("a scale-free graph in which each new node made {links} links")
        }
    }
}

fn links(scenario: &Scenario) -> String {
    let mut scenario = scenario.clone();
    scenario.name_transport(Transport::default());
    let links = &scenario.links;
    let mut parts = Vec::from_iter(
        links.delay.as_ref().map(|delay| format!("a delay of {} one way", spread(delay))),
    );
    parts.extend(
        links
            .regions
            .as_ref()
            .map(|name| format!("the delays and bandwidths of the regions `{name}`")),
    );
    parts.extend(links.jitter.as_ref().map(|jitter| format!("jitter of {}", spread(jitter))));
    parts.extend(links.upload.map(|rate| format!("{} up for each node", bandwidth(rate))));
    parts.extend(links.download.map(|rate| format!("{} down for each node", bandwidth(rate))));
    if links.regions.is_none() && links.upload.or(links.download).is_none() {
        parts.push("unlimited bandwidth".to_owned());
    }
    if let Some(tcp) = links.tcp() {
        let window = amount(tcp.window_max as f64, "B");
        parts.push(format!("connections with the windows of TCP, of up to {window}"));
        parts.extend(tcp.nagle.then(|| "Nagle's algorithm".to_owned()));
        let count = tcp.lanes.len() + 1;
        parts.extend((count > 1).then(|| format!("{count} connections between two nodes")));
    }
    parts.extend(
        (links.loss > 0.0).then(|| format!("{} of the messages lost", percent(links.loss))),
    );
    parts.join("; ")
}

fn processor(processor: &Processor) -> String {
    let owner = if processor.shared { "the nodes share" } else { "each node has" };
    let cores = processor.cores;
    let verify = time(processor.batch_verification());
    let message = time(processor.message);
    let worker = processor.worker.map(|worker| {
        let [transaction, kilobyte] = [worker.transaction, worker.kilobyte].map(time);
        format!("; a worker needs {transaction} for a transaction and {kilobyte} for a kilobyte")
    });
    format!(
        "{owner} {cores} cores, which need {verify} for a signature and {message} for a message{}",
        worker.unwrap_or_default()
    )
}

fn load(scenario: &Scenario, experiment: &Experiment) -> String {
    let Some(load) = &scenario.load else { return "no transactions".to_owned() };
    if let Some(path) = &load.times {
        return format!("transactions, sent to random nodes at the times or rates of {path}");
    }
    let is_axis =
        experiment.axes.iter().any(|axis| axis.fields == ["load.rate"] && axis.values.len() > 1);
    let amount = match (&experiment.knee, load.clients, load.rate) {
        (Some(knee), ..) => format!(
            "transactions at {} of the capacity, which is the highest rate {}",
            percent(knee.share),
            match (knee.committed, knee.wait_max) {
                (Some(share), _) => format!("of which {} are committed in time", percent(share)),
                (None, Some(wait)) => format!("with a steady wait of at most {}", time(wait)),
                (None, None) =>
                    "with a steady wait of at most five times that at a low load".into(),
            }
        ),
        (None, Some(clients), _) => {
            format!("{} clients that each wait for their last transaction", clients.count)
        }
        (None, None, _) if !load.changes.is_empty() => "transactions at a changing rate".to_owned(),
        (None, None, Some(rate)) if !is_axis => format!("{} tx/s", number(rate)),
        (None, None, _) => "transactions".to_owned(),
    };
    let arrivals = match load.arrivals {
        Arrivals::Constant => "at even intervals",
        Arrivals::Poisson => "at random times",
    };
    format!("{amount}, sent to random nodes {arrivals}")
}

/// The size of transactions, and how many are simulated as one.
fn transactions(load: &LoadConfig) -> String {
    let size = transaction_size(load);
    let bundles = match load.bundle {
        None | Some(Bundle::Size(1)) => return format!("{size} each"),
        Some(Bundle::Size(count)) => format!("of {count}"),
        Some(_) => "that grow with the rate".to_owned(),
    };
    format!("{size} each, which arrive and travel in bundles {bundles} (`load.bundle`)")
}

fn transaction_size(load: &LoadConfig) -> String {
    if let Some(bytes) = load.transaction_bytes {
        return amount(bytes.into(), "B");
    }
    let longest = *padding::sizes(load.inputs as usize, load.outputs as usize).start();
    format!("at most {}", amount(longest.into(), "B"))
}

/// The scenario's faults in words, if it has any.
pub(super) fn faults(scenario: &Scenario) -> Option<String> {
    let action = |action| {
        let table = toml::Table::try_from(action).unwrap_or_default();
        let field = |name: &str| table.get(name).map(crate::config::label);
        let peers = table.get("peers").and_then(|it| it.clone().try_into().ok());
        let peers = peers.map(|peers| format!(" of {}", selection(&peers, "nodes")));
        let engine = field("engine").map(|engine| format!(" to {engine}"));
        format!(
            "{}{} at {}",
            field("do").unwrap_or_default(),
            peers.or(engine).unwrap_or_default(),
            field("at").unwrap_or_default()
        )
    };
    let mut parts: Vec<String> = scenario.actions.iter().map(action).collect();
    let is_nobody = matches!(scenario.absent, PeerSelection::Count { count: 0, .. });
    if scenario.absent != PeerSelection::of([]) && !is_nobody {
        parts.insert(0, format!("{} down from the start", selection(&scenario.absent, "nodes")));
    }
    parts.extend(scenario.churn.as_ref().map(|churn| churn_text(&churn.sessions, &churn.gaps)));
    for adversary in &scenario.adversaries {
        let table = toml::Table::try_from(adversary).unwrap_or_default();
        let behaviour = table.get("behaviour").map(crate::config::label).unwrap_or_default();
        parts.push(format!("{behaviour}: {}", selection(&adversary.peers, "validators")));
    }
    parts.extend(scenario.schedule.iter().map(|it| it.to_string().trim_end_matches('.').into()));
    (!parts.is_empty()).then(|| parts.join("; "))
}

/// Some nodes in words. `noun` says what they are chosen from.
fn selection(peers: &PeerSelection, noun: &str) -> String {
    let drawn = |amount: String| format!("{amount} of the {noun} (drawn anew for each seed)");
    match peers {
        PeerSelection::All => format!("all {noun}"),
        PeerSelection::Count { count, .. } => drawn(count.to_string()),
        PeerSelection::Listed(ranges) => {
            let is_one = matches!(ranges[..], [range] if range.first == range.last);
            let noun = if is_one { noun.trim_end_matches('s') } else { noun };
            format!("{noun} {}", Vec::from_iter(ranges.iter().map(ToString::to_string)).join(", "))
        }
        PeerSelection::Share { share, .. } => drawn(percent(*share)),
    }
}

fn of_search(search: &SearchConfig, summary: &Summary) -> Topics {
    let content = format!(
        "{} searches for items by name, whose popularity follows Zipf's law with exponent {}; {} \
         of the nodes share nothing",
        search.queries,
        number(search.popularity),
        percent(search.free_riders)
    );
    let is_real = summary.place == Platform::Real;
    // Earlier releases gave real nodes none of the settings.
    if is_real && !summary.has(SearchMetric::SuccessSimulated) {
        return vec![
            (Topic::Searches, content),
            (Topic::Overlays, "the settings of real nodes, on loopback".to_owned()),
        ];
    }
    let settings = search.settings();
    let pace = if is_real {
        " or more; a round of maintenance takes 1 s with up to 20 nodes, and 50 ms longer for each \
         further node, so larger networks have less maintenance traffic, and suffer more from churn"
    } else {
        ""
    };
    let timeout = amount(settings.timeout.as_secs_f64(), "s");
    let replicas = if search.is_plugin() {
        "the plugin decides how many nodes know of an item".to_owned()
    } else {
        format!(
            "{} replicas or index servers know of each item, and {} of the superpeers",
            settings.replicas,
            settings.redundancy.unwrap_or(settings.replicas)
        )
    };
    let reach = match search.flood_reach() {
        reach if reach < 10.0 * f64::from(search.peers) => {
            format!("at most {} nodes", number(reach))
        }
        _ => "every node".to_owned(),
    };
    let floods = format!(
        "each node has four neighbours, and a flood ends after {} hops, which reach {reach}; \
         superpeers have up to {} leaves, and flood among themselves to {} neighbours each",
        settings.ttl, settings.leaves, settings.superpeer_degree
    );
    let churn = search.churn.as_ref().map_or("none".to_owned(), |churn| {
        let servers =
            if settings.stable_servers { "index servers stay" } else { "index servers too" };
        let neighbours =
            if settings.replace_neighbours { "are replaced" } else { "are not replaced" };
        format!(
            "{}, {servers}; lost neighbours {neighbours}",
            churn_text(&churn.sessions, &churn.gaps)
        )
    });
    vec![
        (Topic::Searches, format!("{content}; requests and answers both count as messages")),
        (Topic::Overlays, format!("{replicas}; requests time out after {timeout}{pace}")),
        (Topic::Floods, floods),
        (Topic::Links, "a delay of 10 to 90 ms one way; unlimited bandwidth".to_owned()),
        (Topic::Churn, churn),
    ]
}

fn of_attack(attack: &AttackConfig) -> Topics {
    let AttackConfig { give_up, delay, span, .. } = *attack;
    let ties = format!(
        "{} of the honest miners join it in a tie",
        percent(attack.gamma.unwrap_or_default())
    );
    let text = match attack.kind {
        AttackKind::Eclipse => {
            format!("the merchant is cut off from the honest miners for {span} block times")
        }
        AttackKind::Grinding => {
            format!(
                "a staker extends all its branches and tries {} variants of a block",
                attack.variants
            )
        }
        AttackKind::Majority => format!(
            "a secret branch, begun with one block in hand and given up {give_up} blocks behind; \
             honest blocks are delayed by {delay} block times"
        ),
        AttackKind::Partition => format!("two sides mine apart for {span} block times"),
        AttackKind::Race => {
            format!("two conflicting transactions race; blocks are delayed by {delay} block times")
        }
        AttackKind::LongRange => "keys that have sold their stake sign another history".to_owned(),
        AttackKind::OptimalSelfishMining => format!("a pool follows the best policy; {ties}"),
        AttackKind::PreMining => {
            format!("a secret branch, begun long before the transaction; {ties}")
        }
        AttackKind::SelfishMining => format!("a pool withholds its blocks; {ties}"),
        AttackKind::Validators => {
            "a partition of validators that are 50 ms apart; where blocks are final at once, the \
             attacker's run on both sides"
                .to_owned()
        }
        AttackKind::Stake => format!("a secret branch of stake, given up {give_up} blocks behind"),
        AttackKind::Vector76 => "a block that only the merchant sees".to_owned(),
    };
    vec![
        (Topic::Attack, text),
        (Topic::Measured, format!("{} in each run, with real replicas", attack.tries_text())),
    ]
}

fn churn_text(sessions: &Distribution, gaps: &Distribution) -> String {
    format!("nodes stay for {} and leave for {}", spread(sessions), spread(gaps))
}

fn spread(distribution: &Distribution) -> String {
    match distribution {
        Distribution::Constant { value } => time(*value),
        Distribution::LogNormal { median, sigma } => {
            format!("{} (median; log-normal with σ = {sigma})", time(*median))
        }
        Distribution::Uniform { least, most } => format!("{} to {}", time(*least), time(*most)),
        Distribution::Exponential { .. }
        | Distribution::Pareto { .. }
        | Distribution::Weibull { .. } => {
            format!("{} on average", amount(distribution.mean_secs(), "s"))
        }
    }
}

pub(super) fn time(span: Span) -> String {
    amount(span.secs(), "s")
}

pub(super) fn bandwidth(rate: Rate) -> String {
    amount(rate.bytes_per_sec() as f64 * 8.0, "bit/s")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parameters_of_added_engines_are_words_and_empty_ones_are_left_out() {
        let told = |name, value| parameter(name, &value);
        assert_eq!(told("changes", json!([])), None);
        assert_eq!(
            told("election_timeout_ms", json!(1_000)).as_deref(),
            Some("election timeout: 1 s")
        );
        assert_eq!(
            told("changes", json!([{ "height": 5, "members": [0, 1] }])).as_deref(),
            Some("changes: (height: 5; members: 0, 1)")
        );
    }
}
