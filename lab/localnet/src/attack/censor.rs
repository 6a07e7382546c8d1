//! Censors an item with Sybils next to its key (Sridhar et al. 2024, "Content Censorship in the
//! InterPlanetary File System").
//!
//! The attacker grinds ids that are closer to the key than the ids of all honest nodes, and starts
//! a Sybil with each. The Sybils receive the item's provider records, and answer searches with no
//! results. An honest *publisher* joins as well. It shares the item, unless the network already
//! does, and a *control item* whose key is not next to the Sybils. So the network's own nodes only
//! search.

mod external_nodes;
mod placement;
mod report;

use std::time::{Duration, Instant};

use futures::future::join_all;
use synod_attacks::script::TimelineEntry;
use synod_dht::content_routing::{Dht, search_key};
use synod_dht::search::{Name, Question};
use synod_dht::{Id, OverlayKind};
use synod_node::api::types::{FindAnswer, FindQuestion, FindRequest, ItemInfo, NewItem};
use synod_node::config::OverlaysConfig;
use synod_node::net::public_key_of;
use synod_scenario::plan::overlays::Target;
use synod_text::duration::format_duration;

use self::external_nodes::{ExternalNodes, NodeKey, attacked_overlays};
use self::placement::Member;
pub use self::report::{CensorReport, CensoredOverlay};
use crate::attack::attacked_network::{AttackedNetwork, Roles};
use crate::error::LocalnetError;
use crate::folder::wallets::{UnlockedWallet, new_key, random};
use crate::network::Network;
use crate::poll::Poll;
use crate::query::reach::{self, ReachablePeer};
use crate::search::overlays;

/// The maximum number of Sybils. Each is a process; the paper has 45.
pub const SYBILS_MAX: u32 = 50;

/// The parameters of the attack.
#[derive(Clone, Debug)]
pub struct CensorOptions {
    /// The item's name, or a prefix of the hash of a shared item.
    pub item: Name,
    /// The number of Sybils; `None` for as many as a record has replicas.
    pub sybils: Option<u32>,
    /// The number of searches in each overlay; `None` for one from each node that lacks the item.
    pub searches: Option<u32>,
    /// How long the Sybils stay after the searches. The searches are then repeated.
    pub stay: Option<Duration>,
    /// The time limit of each step.
    pub timeout: Duration,
}

/// Attacks a network, and calls `on_step` at each step. If `stop` completes, the report covers the
/// attack until then. The nodes that the attack added are always stopped afterwards.
pub async fn censor(
    network: Network,
    options: &CensorOptions,
    stop: impl Future<Output = ()>,
    on_step: &mut dyn FnMut(&TimelineEntry),
) -> Result<CensorReport, LocalnetError> {
    let target = open(network).await?;
    let _lock = target.lock()?;
    let mut attack = Censorship::new(&target.network, options, on_step).await?;
    let result = tokio::select! {
        biased;
        () = stop => Ok(false),
        result = attack.run() => result.map(|()| true),
    };
    if attack.external_nodes.stop_all() > 0 {
        attack.tell("the attack's nodes are stopped, and their files removed".to_owned());
    }
    Ok(CensorReport { is_complete: result?, ..attack.report })
}

/// Opens the network with the checks common to all attacks, and those specific to censorship.
async fn open(network: Network) -> Result<AttackedNetwork, LocalnetError> {
    if network.spans_machines() {
        return Err(refusal(
            "the Sybils listen on loopback, where nodes on other machines cannot reach them; \
             attack a network on this machine, or use `--sim`",
        ));
    }
    // This attack makes no transactions, so its roles are placeholders.
    let attacker = UnlockedWallet { name: "sybils".to_owned(), secret: new_key()? };
    let roles = Roles { merchant: attacker.secret.address(), attacker, peer: None };
    let target = AttackedNetwork::open(network, roles).await?;
    target.check_honest()?;
    // Light clients are in the overlays, too.
    for index in target.network.nodes().light() {
        reach::reach(&target.network, index).await?;
        target.check_links(index).await?;
    }
    Ok(target)
}

fn refusal(message: &str) -> LocalnetError {
    LocalnetError::InvalidRequest { message: message.to_owned() }
}

/// A running attack.
struct Censorship<'a> {
    network: &'a Network,
    options: &'a CensorOptions,
    overlays: OverlaysConfig,
    /// The network's nodes, and the publisher once it has joined.
    honest: Vec<Member>,
    /// The network's nodes that do not have the item.
    searchers: Vec<ReachablePeer>,
    question: FindQuestion,
    external_nodes: ExternalNodes<'a>,
    report: CensorReport,
    started_at: Instant,
    on_step: &'a mut dyn FnMut(&TimelineEntry),
}

impl<'a> Censorship<'a> {
    async fn new(
        network: &'a Network,
        options: &'a CensorOptions,
        on_step: &'a mut dyn FnMut(&TimelineEntry),
    ) -> Result<Self, LocalnetError> {
        let overlays = attacked_overlays(network.description());
        if overlays.dht.is_empty() {
            return Err(refusal(
                "Sybils attack chord and kademlia-lab, and this network has neither; start it \
                 with `synod up --dht chord,kademlia-lab --search flood,superpeer`",
            ));
        }
        let sybils = options.sybils.unwrap_or(overlays.replica_count().into());
        if !(1..=SYBILS_MAX).contains(&sybils) {
            return Err(refusal(&format!(
                "`--sybils {sybils}`: real nodes take 1 to {SYBILS_MAX}; for more, use `--sim`"
            )));
        }
        let mut honest = Vec::new();
        let mut shelves = Vec::new();
        for index in network.indices() {
            let peer = reach::reach(network, index).await?;
            let items = peer.client.items().await.map_err(|error| peer.error(error))?;
            let id = overlay_id(&peer.status.peer_id)
                .ok_or_else(|| refusal(&format!("{} has no valid peer id", peer.name)))?;
            honest.push(Member { name: peer.name.clone(), id, client: peer.client.clone() });
            shelves.push((peer, items));
        }
        let question = question_about(&options.item, shelves.iter().flat_map(|(_, items)| items));
        let lacks_item = |items: &[ItemInfo]| !items.iter().any(|item| answers(item, &question));
        shelves.retain(|(_, items)| lacks_item(items));
        if shelves.is_empty() {
            return Err(refusal("every node has the item, so none would search; name another"));
        }
        let key = match &question {
            FindQuestion::Hash(hash) => Id::from(*hash),
            FindQuestion::Name(_) | FindQuestion::Words(_) => name_key(&options.item),
        };
        let report = CensorReport {
            attack: "censor",
            dir: network.dir().display().to_string(),
            chain_id: network.description().chain.id.clone(),
            query: question.clone(),
            key: key.into(),
            was_shared: shelves.len() < honest.len(),
            nodes: honest.len(),
            sybils,
            replicas: overlays.replica_count(),
            defences: overlays.defences.clone(),
            tries: 0,
            grinding_ms: 0.0,
            overlays: Vec::new(),
            is_complete: false,
            timeline: Vec::new(),
        };
        Ok(Self {
            network,
            options,
            overlays,
            honest,
            searchers: shelves.into_iter().map(|(peer, _)| peer).collect(),
            question,
            external_nodes: ExternalNodes::new(network),
            report,
            started_at: Instant::now(),
            on_step,
        })
    }

    async fn run(&mut self) -> Result<(), LocalnetError> {
        let timeout = format_duration(self.options.timeout);
        self.tell(format!("an honest publisher joins; each step is given up after {timeout}"));
        overlays::wait_formed(self.network, self.options.timeout).await;
        let key = NodeKey::from_secret(random()?);
        let starting = self.external_nodes.start_publisher(&key, self.overlays.clone());
        let publisher = within(self.options.timeout, "starting the publisher", starting).await?;
        self.honest.push(publisher.clone());
        self.wait_placed("the publisher to join", &publisher, &[]).await?;

        let keys = self.grind().await?;
        self.tell(format!("the Sybils join {}", self.mode_names()));
        let starting = self.external_nodes.start_sybils(&keys, self.overlays.clone());
        let sybils = within(self.options.timeout, "starting the Sybils", starting).await?;
        self.wait_placed("the Sybils to take their places", &publisher, &sybils).await?;
        self.tell("lookups of the key now end at the Sybils".to_owned());

        let control = self.control_name(&sybils);
        self.publish(&publisher, &control).await?;
        self.search(&control).await?;
        if let Some(stay) = self.options.stay {
            self.tell(format!("the Sybils stay for {}", format_duration(stay)));
            tokio::time::sleep(stay).await;
            self.search(&control).await?;
        }
        Ok(())
    }

    /// Generates a key for each Sybil, whose id is closer to the item's key than any honest id.
    async fn grind(&mut self) -> Result<Vec<NodeKey>, LocalnetError> {
        let key = self.key();
        self.tell(format!("grinding ids next to the key {:.12}", key.to_string()));
        let target = Target::new(key, &self.tables(), self.honest.iter().map(|node| node.id));
        let seed: [u8; 32] = random()?;
        let started_at = Instant::now();
        let mut keys = Vec::new();
        let mut drawn = 0_u64;
        while keys.len() < self.report.sybils as usize {
            if started_at.elapsed() > self.options.timeout {
                let what = format!(
                    "grinding (an honest node is so close to the key that {drawn} tries gave only \
                     {} ids)",
                    keys.len()
                );
                return Err(timed_out(what, self.options.timeout));
            }
            let ground = target.grind(TRIES_PER_SLICE, |_| {
                drawn += 1;
                let secret = Id::of(&[&seed[..], &drawn.to_le_bytes()].concat());
                let key = NodeKey::from_secret(synod_machine::Bytes::from(secret).0);
                (key, key.id)
            });
            keys.extend(ground.is_hit.then_some(ground.value));
            tokio::task::yield_now().await;
        }
        let time = started_at.elapsed();
        self.report.tries = drawn;
        self.report.grinding_ms = time.as_secs_f64() * 1e3;
        self.tell(format!(
            "{} of {drawn} ids are closer to it than every honest node; that took {}",
            keys.len(),
            format_duration(time)
        ));
        Ok(keys)
    }

    /// Waits until the routing tables contain the honest nodes and `sybils`.
    async fn wait_placed(
        &self,
        what: &str,
        publisher: &Member,
        sybils: &[Member],
    ) -> Result<(), LocalnetError> {
        let obstacle = async || {
            placement::obstacle(&self.overlays, self.key(), &self.honest, publisher, sybils).await
        };
        self.wait_for(what, obstacle).await
    }

    /// Chooses the control item's name so that, in each DHT, an honest node is closest to its key.
    fn control_name(&self, sybils: &[Member]) -> Name {
        let name = |number: u32| {
            let text = format!("control item {}-{number}", std::process::id());
            Name::new(&text).expect("the name is short and plain")
        };
        let is_spared = |name: &Name| {
            self.tables().into_iter().all(|table| {
                let honest = self.honest.iter().map(|node| node.id);
                let target = Target::new(name_key(name), &[table], honest);
                !sybils.iter().any(|sybil| target.is_hit(sybil.id))
            })
        };
        (0..CONTROL_NAMES_MAX).map(name).find(is_spared).unwrap_or_else(|| name(0))
    }

    async fn publish(&mut self, publisher: &Member, control: &Name) -> Result<(), LocalnetError> {
        let mut names = vec![control];
        if self.report.was_shared {
            self.tell("the network shares the item; the publisher shares a control item".into());
        } else {
            self.tell("the publisher shares the item, and a control item".into());
            names.push(&self.options.item);
        }
        let failed = |error| LocalnetError::api(&publisher.name, error);
        for name in names {
            let new = NewItem { name: name.as_str().to_owned(), keywords: String::new() };
            let content = format!("the content of {}\n", new.name).into_bytes();
            publisher.client.add_item(&new, content).await.map_err(failed)?;
        }
        let obstacle = async || {
            let left = publisher.client.overlays().await.map_err(failed)?.unpublished;
            Ok((left > 0).then(|| format!("no node has confirmed {left} of them")))
        };
        self.wait_for("the publisher to write its records", obstacle).await?;
        // A record counts as written once its first replica has it, so wait for the other replicas.
        tokio::time::sleep(self.overlays.round()).await;
        Ok(())
    }

    /// Searches for both items in each overlay. The results replace those of earlier searches.
    async fn search(&mut self, control: &Name) -> Result<(), LocalnetError> {
        let control = FindQuestion::Name(control.as_str().to_owned());
        for mode in self.modes() {
            let what = format!("searching in {}", mode.node_name());
            let both = async {
                let item = self.search_for(mode, &self.question).await?;
                Ok(CensoredOverlay::new(mode, &item, &self.search_for(mode, &control).await?))
            };
            let result = within(self.options.timeout, &what, both).await?;
            let CensoredOverlay { found, searches, .. } = result;
            self.tell(format!(
                "{}: {found} of {searches} searches find the item",
                mode.node_name()
            ));
            match self.report.overlays.iter_mut().find(|earlier| earlier.overlay == mode) {
                Some(earlier) => *earlier = result,
                None => self.report.overlays.push(result),
            }
        }
        Ok(())
    }

    /// Searches from each searcher in turn. A search asks all replicas, and one answer is enough.
    async fn search_for(
        &self,
        mode: OverlayKind,
        question: &FindQuestion,
    ) -> Result<Vec<FindAnswer>, LocalnetError> {
        let request = FindRequest {
            mode,
            question: question.clone(),
            ttl: 0,
            wanted: None,
            replicas: Some(self.report.replicas),
            read: Some(1),
        };
        let count = self.options.searches.map_or(self.searchers.len(), |count| count as usize);
        let mut turns = self.searchers.iter().cycle().take(count);
        let mut answers = Vec::new();
        while answers.len() < count {
            let finds = turns.by_ref().take(PARALLEL_SEARCHES).map(async |peer| {
                peer.client.find(&request).await.map_err(|error| peer.error(error))
            });
            for answer in join_all(Vec::from_iter(finds)).await {
                answers.push(answer?);
            }
        }
        Ok(answers)
    }

    /// Polls until `obstacle` returns `None`. The timeout error names the last obstacle.
    async fn wait_for(
        &self,
        what: &str,
        obstacle: impl AsyncFn() -> Result<Option<String>, LocalnetError>,
    ) -> Result<(), LocalnetError> {
        let mut last = "the nodes do not answer".to_owned();
        let polling = async {
            let poll = Poll::endless().every(self.overlays.round() / POLLS_PER_ROUND);
            while let Some(found) = obstacle().await? {
                last = found;
                poll.again().await;
            }
            Ok(())
        };
        let limit = self.options.timeout;
        let result = tokio::time::timeout(limit, polling).await;
        result.unwrap_or_else(|_| Err(timed_out(format!("waiting for {what} ({last})"), limit)))
    }

    fn tell(&mut self, what: String) {
        let entry = TimelineEntry::new(self.started_at.elapsed(), what);
        (self.on_step)(&entry);
        self.report.timeline.push(entry);
    }

    fn key(&self) -> Id {
        self.report.key.into()
    }

    fn tables(&self) -> Vec<Dht> {
        self.modes().into_iter().filter_map(OverlayKind::table).collect()
    }

    fn modes(&self) -> Vec<OverlayKind> {
        let is_joined = |kind: &OverlayKind| {
            self.overlays.dht.contains(kind) || self.overlays.search.contains(kind)
        };
        OverlayKind::BUILT_IN.into_iter().filter(is_joined).collect()
    }

    fn mode_names(&self) -> String {
        Vec::from_iter(self.modes().into_iter().map(OverlayKind::node_name)).join(", ")
    }
}

/// The number of keys to try before grinding yields, so that the command can handle a signal.
const TRIES_PER_SLICE: u64 = 256;
/// The maximum number of names to try for the control item. Most names are suitable, unless the
/// network has very few nodes.
const CONTROL_NAMES_MAX: u32 = 1_000;
/// The number of concurrent searches. It is low so that none times out although the nodes share a
/// machine.
const PARALLEL_SEARCHES: usize = 4;
/// The number of polls per maintenance round. Routing tables change with these rounds.
const POLLS_PER_ROUND: u32 = 2;

/// The minimum length of a text that may be read as a hash prefix, as in `synod find`.
const HASH_DIGITS_MIN: usize = 12;

/// The query for the item that `text` identifies. It is by hash if `text` is a prefix of a shared
/// item's hash and no shared item's name, and by name otherwise.
fn question_about<'a>(
    text: &Name,
    shared: impl Iterator<Item = &'a ItemInfo> + Clone,
) -> FindQuestion {
    let text = text.as_str();
    let may_be_hash = text.len() >= HASH_DIGITS_MIN && !shared.clone().any(|it| it.name == text);
    let mut hashes = shared.map(|item| item.hash).filter(|_| may_be_hash);
    match hashes.find(|hash| hash.to_string().starts_with(text)) {
        Some(hash) => FindQuestion::Hash(hash),
        None => FindQuestion::Name(text.to_owned()),
    }
}

fn answers(item: &ItemInfo, question: &FindQuestion) -> bool {
    match question {
        FindQuestion::Hash(hash) => item.hash == *hash,
        FindQuestion::Name(name) => item.name == *name,
        FindQuestion::Words(_) => false,
    }
}

fn name_key(name: &Name) -> Id {
    search_key(&Question::Name(name.clone()))
}

fn overlay_id(peer_id: &str) -> Option<Id> {
    Some(Id::of(&public_key_of(&peer_id.parse().ok()?)?))
}

async fn within<T>(
    limit: Duration,
    what: &str,
    step: impl Future<Output = Result<T, LocalnetError>>,
) -> Result<T, LocalnetError> {
    let result = tokio::time::timeout(limit, step).await;
    result.unwrap_or_else(|_| Err(timed_out(what.to_owned(), limit)))
}

const fn timed_out(what: String, limit: Duration) -> LocalnetError {
    LocalnetError::TimedOut { what, limit, log: Vec::new() }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_text_is_a_name_unless_it_begins_only_the_hash_of_a_shared_item() {
        let item = |byte, name: &str| ItemInfo {
            hash: Bytes([byte; 32]),
            name: name.to_owned(),
            keywords: String::new(),
            bytes: 1,
        };
        let shared = [item(0xab, "notes"), item(0xcd, "cdcdcdcdcdcd")];
        let question = |text| question_about(&Name::new(text).expect("a name"), shared.iter());
        assert_eq!(question("abababababab"), FindQuestion::Hash(Bytes([0xab; 32])));
        for name in ["notes", "abababababa", "cdcdcdcdcdcd", "efefefefefef"] {
            assert_eq!(question(name), FindQuestion::Name(name.to_owned()));
        }
    }
}
