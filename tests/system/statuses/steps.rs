//! The steps of a sequence. Each acts on the network and on the model, and checks the receipt of a
//! transaction that it submits.

use std::collections::BTreeSet;
use std::rc::Rc;

use serde_json::Value;
use synod_ledger::Amount;
use synod_localnet::pay::transaction_file::TransactionFile;
use synod_node::api::client::Client;

use super::model::{Engine, NodeIndex, Status, Transaction, Tx};
use super::settle::{mempool, settle};
use super::{Sequence, digits};
use crate::outside::{list, text};
use crate::support::wait;

/// An action at one node.
pub(super) struct Step {
    pub(super) node: NodeIndex,
    pub(super) action: Action,
}

#[derive(Clone)]
pub(super) enum Action {
    Bump(Tx),
    Cancel(Tx),
    /// Signs and submits a payment from a transaction's change.
    Child(Tx),
    /// Signs and submits a payment from the UTXOs of a transaction.
    DoubleSpend(Tx),
    Heal,
    Mine,
    Partition,
    Restart,
    Send,
    /// Signs a file from one or two of the UTXOs that `tx send` takes first.
    Sign,
    /// Submits the file of any transaction, perhaps again.
    Submit(Tx),
}

impl Step {
    /// Returns the node at which it has acted.
    pub(super) async fn take(self, sequence: &mut Sequence) -> NodeIndex {
        let Self { node, action } = self;
        match action {
            Action::Bump(tx) => {
                create(sequence, node, &format!("tx bump {}", digits(&tx)), tx.payment).await;
            }
            Action::Cancel(tx) => {
                create(sequence, node, &format!("tx cancel {}", tx.id), None).await;
            }
            Action::Child(parent) => {
                let change = format!("{}:{}", parent.id, usize::from(parent.payment.is_some()));
                let child = sign(sequence, node, &[change]);
                submit(sequence, node, &child).await;
            }
            Action::DoubleSpend(tx) => {
                let other = sign(sequence, node, &tx.spends);
                submit(sequence, node, &other).await;
            }
            Action::Heal => heal(sequence, node),
            Action::Mine => mine(sequence, node),
            Action::Partition => {
                sequence.must(&format!("fault partition {}|rest", sequence.name(1)));
                sequence.model.cut_at = Some(sequence.model.nodes[0].blocks.len());
            }
            Action::Restart => {
                sequence.must(&format!("fault restart {}", sequence.name(node)));
                sequence.model.nodes[node].restart();
            }
            Action::Send => {
                let number = sequence.model.transactions.len();
                let command = format!("tx send {}", payment_options(number));
                create(sequence, node, &command, Some(number)).await;
            }
            Action::Sign => {
                let utxos = first_utxos(sequence, node);
                let spends = sequence.one_of(&[&utxos[..1], &utxos[1..], &utxos, &utxos]);
                sign(sequence, node, spends);
            }
            Action::Submit(tx) => submit(sequence, node, &tx).await,
        }
        settle(sequence).await;
        node
    }
}

/// Every payment has another amount, so that only a bump pays the same.
fn payment_options(number: usize) -> String {
    format!("--from alice --to bob --amount 1.{number}")
}

/// Each fee is three times the last. So it exceeds all earlier ones together, and also for each
/// byte.
fn fee(number: usize) -> Amount {
    Amount(10_000 * 3_u64.pow(number as u32))
}

/// Two UTXOs of the genesis that no block of this node spends.
fn first_utxos(sequence: &Sequence, node: NodeIndex) -> Vec<String> {
    let listed = sequence.net.run(&format!("wallet utxos alice --peer {}", sequence.name(node)));
    let of_genesis = list(&listed["utxos"]).iter().filter(|utxo| utxo["height"] == 0);
    let unspent = of_genesis.filter(|utxo| utxo["pending"] == false).take(2);
    unspent.map(|utxo| format!("{}:{}", text(&utxo["tx"]), utxo["index"])).collect()
}

fn sign(sequence: &mut Sequence, node: NodeIndex, spends: &[String]) -> Tx {
    let number = sequence.model.transactions.len();
    sequence.must(&format!(
        "tx sign {} --fee {} --peer {} --out {} --spend {}",
        payment_options(number),
        fee(number),
        sequence.name(node),
        sequence.file(number).display(),
        spends.join(" --spend "),
    ));
    add_to_model(sequence, Some(number))
}

/// Runs a command that signs and submits a transaction, and saves that as a file.
async fn create(sequence: &mut Sequence, node: NodeIndex, command: &str, payment: Option<usize>) {
    let number = sequence.model.transactions.len();
    let receipt =
        sequence.must(&format!("{command} --fee {} --peer {}", fee(number), sequence.name(node)));
    let client = Client::new(sequence.api(node));
    let chain = client.status().await.expect("the node answers").chain.id;
    let info = client.transaction(text(&receipt["id"]).parse().expect("an id")).await;
    let content = info.expect("the node has it").payment.expect("it is no reward");
    TransactionFile::create(&sequence.file(number), &content.to_tx(chain)).expect("a new file");
    let tx = add_to_model(sequence, payment);
    check_receipt(sequence, node, &tx, &receipt).await;
}

/// Adds the transaction of the newest file.
fn add_to_model(sequence: &mut Sequence, payment: Option<usize>) -> Tx {
    let number = sequence.model.transactions.len();
    let file = TransactionFile::read(&sequence.file(number)).expect("the file is valid");
    let utxos = Vec::from_iter(file.transaction().inputs.iter().map(|input| input.coin));
    let is_parent = |tx: &&Tx| utxos.iter().any(|utxo| utxo.tx.to_string() == tx.id);
    let tx = Rc::new(Transaction {
        number,
        id: file.transaction().id().to_string(),
        spends: utxos.iter().map(|utxo| format!("{}:{}", utxo.tx, utxo.index)).collect(),
        parents: sequence.model.transactions.iter().filter(is_parent).cloned().collect(),
        fee: fee(number).0,
        payment,
    });
    sequence.log.push(format!("  {tx:?} is {}, and spends {:?}", tx.id, tx.spends));
    sequence.model.transactions.push(tx.clone());
    tx
}

async fn submit(sequence: &mut Sequence, node: NodeIndex, tx: &Tx) {
    let file = sequence.file(tx.number);
    let command = format!("tx submit {} --peer {}", file.display(), sequence.name(node));
    sequence.log.push(format!("synod {command}"));
    let receipt = sequence.ask(&command);
    check_receipt(sequence, node, tx, &receipt).await;
}

/// Submits a transaction in the model, and compares the result with the command's.
async fn check_receipt(sequence: &mut Sequence, node: NodeIndex, tx: &Tx, receipt: &Value) {
    let model = &mut sequence.model;
    let was_known = model.nodes[node].has(tx);
    let is_confirmed = matches!(model.nodes[node].status(tx), Status::Confirmed { .. });
    model.submitted.insert(tx.clone());
    let Some(displaced) = model.nodes[node].submit(tx) else {
        let code = receipt["error"]["code"].as_str();
        let is_refused = matches!(code, Some("tx_conflict" | "tx_missing_coin"));
        assert!(is_refused, "{tx:?} must be refused: {receipt}");
        return;
    };
    assert_eq!(receipt["status"], if is_confirmed { "confirmed" } else { "accepted" }, "{receipt}");
    assert_eq!(receipt["known"], was_known, "{receipt}");
    let dropped = receipt["dropped"].as_array().into_iter().flatten();
    let named = BTreeSet::from_iter(dropped.chain(receipt.get("replaces")).map(text));
    assert_eq!(named, BTreeSet::from_iter(displaced.iter().map(|it| &*it.id)), "{receipt}");

    if model.has_gossip() && !was_known {
        model.nodes[1 - node].receive(tx);
        if model.nodes[1 - node].has(tx) {
            wait("the gossip", async || mempool(sequence.api(1 - node)).contains(&tx.id)).await;
        }
    }
}

fn mine(sequence: &mut Sequence, node: NodeIndex) {
    match sequence.model.engine {
        Engine::Pbft => {
            sequence.must("mine");
            for voter in sequence.model.voters() {
                sequence.model.mine(voter);
            }
        }
        Engine::Work => {
            sequence.must(&format!("mine --peer {}", sequence.name(node)));
            sequence.model.mine(node);
        }
    }
}

/// If the branches tie, `node` first extends its own.
fn heal(sequence: &mut Sequence, node: NodeIndex) {
    let [first, last] = sequence.model.nodes.each_ref().map(|node| node.blocks.len());
    if sequence.model.engine == Engine::Work && first == last && Some(last) > sequence.model.cut_at
    {
        mine(sequence, node);
    }
    sequence.must("fault heal");
    sequence.model.heal();
}
