//! Asks every command and the explorer about every transaction, and compares their answers with
//! the model.
//!
//! A node may have forgotten a conflicted transaction, or never have seen it. `tx show` says which
//! ones it knows, and all other answers must agree with that.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use synod_localnet::explorer::{self, Query};
use synod_localnet::network::Network;

use super::model::{Engine, Model, Node, NodeIndex, Status, Tx};
use super::{Sequence, digits};
use crate::outside::{list, text};
use crate::support::{program, wait};

/// The commands ask one node, and the explorer asks all.
pub(super) async fn ask_all(sequence: &mut Sequence, node: NodeIndex) {
    // To save starts of the program, one of `tx show` and `wait tx` gets the id, and the other its
    // first digits.
    let shows_by_digits = sequence.one_of(&[false, true]);
    let confirmations = sequence.one_of(&[0, 1, 2, 2]);
    let wallet = sequence.one_of(&["alice", "bob"]);
    let list_options = sequence.one_of(&["", "--wallet alice"]);

    let Sequence { model, net, .. } = &*sequence;
    let network = Network::open(&net.path, program()).expect("the network exists");
    let mut questions = Questions {
        sequence,
        model,
        index: node,
        node: &model.nodes[node],
        peer: sequence.name(node),
        known: BTreeMap::new(),
    };
    for tx in &model.transactions {
        let (shown, awaited) =
            if shows_by_digits { (digits(tx), &*tx.id) } else { (&*tx.id, digits(tx)) };
        questions.tx_show(tx, shown);
        questions.wait_tx(tx, awaited, confirmations);
        questions.explorer_search(&network, tx).await;
        questions.explorer_transaction(&network, tx).await;
    }
    questions.wallet_history(wallet);
    questions.tx_list(list_options);
    questions.mempool(&network).await;
    let summary = format!("  at {}: {:?}", questions.peer, questions.known);
    sequence.log.push(summary);
}

/// The questions to one node.
struct Questions<'a> {
    sequence: &'a Sequence,
    model: &'a Model,
    index: NodeIndex,
    node: &'a Node,
    peer: String,
    /// The model's status of each transaction that the node knows.
    known: BTreeMap<Tx, Status>,
}

impl Questions<'_> {
    fn tx_show(&mut self, tx: &Tx, name: &str) {
        let status = self.node.status(tx);
        let mut shown = self.ask(&format!("tx show {name}"));
        if shown["error"]["code"] == "unknown_transaction" {
            assert!(!self.node.must_know(tx), "{} has forgotten {tx:?}", self.peer);
            if self.node.may_call_unknown(tx) {
                return;
            }
            // Given its content, the node must find that it has lost.
            shown = self.ask(&format!("tx show {}", self.sequence.file(tx.number).display()));
        } else {
            assert_ne!(status, Status::Unknown, "`tx show` of {tx:?}: {shown}");
            self.known.insert(tx.clone(), status);
        }
        let context = format!("`tx show` of {tx:?} at {}: {shown}", self.peer);
        assert_eq!(shown["id"], tx.id, "{context}");
        assert_eq!(shown["outcome"], self.outcome(status), "{context}");
        if let (Engine::Work, Status::Confirmed { confirmations }) = (self.model.engine, status) {
            assert_eq!(shown["confirmations"], confirmations, "{context}");
        }
        let conflicts = self.node.conflicts(tx);
        assert_eq!(ids_in(&shown["conflicts"]), ids_of(&conflicts), "{context}");
        let replacement = elements(&shown["conflicts"]).find(|it| it["pays_the_same"] == true);
        let replacement = replacement.map(|it| text(&it["id"]).to_owned());
        assert_eq!(replacement, self.node.replacement(tx).map(|it| it.id.clone()), "{context}");
    }

    fn wait_tx(&self, tx: &Tx, name: &str, confirmations: usize) {
        let command = format!("wait tx {name} --confirmations {confirmations} --timeout 0s");
        let followed = self.node.replacement(tx).unwrap_or_else(|| tx.clone());
        let is_known = self.known.contains_key(tx);
        let is_done = is_known && self.model.is_done(self.index, &followed, confirmations);
        // Without `--peer`, the command waits for all nodes.
        let is_confirmed = matches!(self.node.status(&followed), Status::Confirmed { .. });
        let asks_all = is_done && is_confirmed && self.model.cut_at.is_none();
        let answer = if asks_all { self.sequence.ask(&command) } else { self.ask(&command) };
        let context = format!("`{command}` for {tx:?} at {}: {answer}", self.peer);
        if is_done {
            assert_eq!(answer["id"], followed.id, "{context}");
            assert_eq!(answer["outcome"], self.outcome(self.node.status(&followed)), "{context}");
        } else if is_known && !self.node.has(&followed) {
            assert_eq!(answer["error"]["code"], "payment_conflicted", "{context}");
        } else {
            assert_eq!(answer["error"]["code"], "timed_out", "{context}");
        }
    }

    /// Alice pays all transactions, and bob gets all but the cancellations.
    fn wallet_history(&self, wallet: &str) {
        let history = self.ask(&format!("wallet history {wallet}"));
        let entries = list(&history["entries"]).iter().filter(|entry| entry["kind"] != "genesis");
        let expected = self.statuses(|tx, _| wallet == "alice" || tx.payment.is_some());
        assert_eq!(statuses_in(entries), expected, "the history of {wallet} at {}", self.peer);
    }

    fn tx_list(&self, options: &str) {
        let listed = self.ask(&format!("tx list {options}"));
        let expected = self.statuses(|tx, _| self.node.has(tx));
        assert_eq!(statuses_in(elements(&listed["transactions"])), expected, "{listed}");
        self.check_reversed(&listed);
    }

    async fn mempool(&self, network: &Network) {
        let listed = self.ask("mempool");
        assert_eq!(ids_in(&listed["entries"]), ids_of(&self.node.mempool), "{listed}");
        self.check_reversed(&listed);
        let is_accepted =
            |id: &Value| self.known.keys().any(|it| *id == it.id && self.node.has(it));
        for conflict in elements(&listed["conflicts"]) {
            let is_backwards = is_accepted(&conflict["seen"]) && !is_accepted(&conflict["kept"]);
            assert!(!is_backwards, "`mempool` calls the winner dropped: {listed}");
        }

        let query = Query::Mempool { node: Some(self.peer.clone()), skip: 0, skip_conflicts: 0 };
        let page = explore(network, query).await;
        let pending = ids_in(&page["groups"][0]["transactions"]["rows"]);
        assert_eq!(pending, ids_of(&self.node.mempool), "{page}");
        let sides = elements(&page["conflicts"]["rows"]).map(|conflict| &conflict["sides"]);
        let shown = sides.map(|sides| (&sides[0]["id"], &sides[1]["id"]));
        let printed = elements(&listed["conflicts"]).map(|it| (&it["kept"], &it["seen"]));
        assert!(shown.eq(printed), "the explorer has {page}, but `mempool` has {listed}");
    }

    fn check_reversed(&self, listed: &Value) {
        let expected = self.statuses(|_, status| status == Status::Reversed);
        let named = BTreeSet::from_iter(elements(&listed["reversed"]).map(text));
        assert_eq!(named, expected.iter().map(|(id, _)| *id).collect(), "{listed}");
    }

    async fn explorer_search(&self, network: &Network, tx: &Tx) {
        let found = explore(network, Query::Search(digits(tx).to_owned())).await;
        let id = group_of(&found["transactions"], &self.peer).map(|group| text(&group["id"]));
        let expected = self.known.contains_key(tx).then_some(&*tx.id);
        assert_eq!(id, expected, "the search for {tx:?} at {}: {found}", self.peer);
    }

    async fn explorer_transaction(&self, network: &Network, tx: &Tx) {
        let id = tx.id.parse().expect("an id");
        let page =
            explore(network, Query::Transaction { id, skip_inputs: 0, skip_outputs: 0 }).await;
        let nodes = &self.model.nodes;
        if page["transaction"].is_null() {
            let is_known = self.known.contains_key(tx) || nodes.iter().any(|it| it.must_know(tx));
            assert!(!is_known, "the explorer does not find {tx:?}");
            return;
        }
        let groups = &page["transaction"]["groups"];
        let is_reversed = nodes.iter().any(|node| node.status(tx) == Status::Reversed);
        for (index, node) in nodes.iter().enumerate() {
            let peer = self.sequence.name(index);
            let context = format!("the explorer on {tx:?} at {peer}: {groups}");
            let group = group_of(groups, &peer).expect(&context);
            let is_known = index == self.index && self.known.contains_key(tx);
            if group["status"] == "unknown" && !is_known && node.may_call_unknown(tx) {
                continue;
            }
            // Like `tx show` without `--peer`, it adds what the other node has seen.
            let status = match node.status(tx) {
                Status::Conflicted if is_reversed => Status::Reversed,
                status => status,
            };
            assert_eq!(group["status"], self.outcome(status), "{context}");
            let conflicts = BTreeSet::from_iter(list(&group["rivals"]).iter().map(text));
            assert_eq!(conflicts, ids_of(&node.conflicts(tx)), "{context}");
        }
    }

    /// The ids and statuses of some of the known transactions, sorted.
    fn statuses(&self, is_wanted: impl Fn(&Tx, Status) -> bool) -> Vec<(&str, &str)> {
        let wanted = self.known.iter().filter(|(tx, status)| is_wanted(tx, **status));
        let mut statuses = Vec::from_iter(wanted.map(|(tx, status)| (&*tx.id, word(*status))));
        statuses.sort_unstable();
        statuses
    }

    fn outcome(&self, status: Status) -> &'static str {
        match (self.model.engine, status) {
            (Engine::Pbft, Status::Confirmed { .. }) => "final",
            _ => word(status),
        }
    }

    fn ask(&self, command: &str) -> Value {
        self.sequence.ask(&format!("{command} --peer {}", self.peer))
    }
}

const fn word(status: Status) -> &'static str {
    match status {
        Status::Confirmed { .. } => "confirmed",
        Status::Conflicted => "conflicted",
        Status::Pending => "pending",
        Status::Reversed => "reversed",
        Status::Unknown => "unknown",
    }
}

/// The explorer's answer, once no node is too busy for it.
async fn explore(network: &Network, query: Query) -> Value {
    let mut answer = Value::Null;
    wait("the nodes to have time", async || {
        answer = explorer::answer(network, query.clone()).await.expect("the query is valid");
        !elements(&answer["absent"]).any(|it| matches!(text(&it["reason"]), "busy" | "indexing"))
    })
    .await;
    answer
}

/// The explorer's group of equal answers to which a node belongs.
fn group_of<'a>(groups: &'a Value, peer: &str) -> Option<&'a Value> {
    elements(groups).find(|group| elements(&group["nodes"]).any(|name| name == peer))
}

/// The ids and statuses of rows, sorted.
fn statuses_in<'a>(rows: impl Iterator<Item = &'a Value>) -> Vec<(&'a str, &'a str)> {
    let mut statuses = Vec::from_iter(rows.map(|row| (text(&row["id"]), text(&row["status"]))));
    statuses.sort_unstable();
    statuses
}

fn ids_in(rows: &Value) -> BTreeSet<&str> {
    elements(rows).map(|row| text(&row["id"])).collect()
}

fn ids_of<'a>(transactions: impl IntoIterator<Item = &'a Tx>) -> BTreeSet<&'a str> {
    transactions.into_iter().map(|tx| &*tx.id).collect()
}

/// The elements of a list, which JSON may leave out if it is empty.
fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
