//! Proofs that a light client accepts or refuses: that a block or transaction is in the best chain.

use std::format;
use std::string::ToString;
use std::vec;
use std::vec::Vec;

use synod_ledger::{
    Amount, Block, BlockId, Certificate, Coinbase, Height, Output, Payment, Signature, Tx, TxInput,
    merkle,
};

use crate::light::{HeaderInfo, Inclusion, LightError};
use crate::pbft::tests::validators;
use crate::testing::test_peer::{P1, TestLight};
use crate::testing::{Branch, address, chain, coin, hash, pay};

/// A light client, three blocks of its best chain, and a sibling of the third block. The second
/// block has five transactions.
fn light_with_three_blocks() -> (TestLight, Vec<Block>, Block) {
    let chain = chain();
    let payments: Vec<Tx> =
        (0..5).map(|index| pay(&chain, 1, coin(chain.state(), 1, index), 2, 10)).collect();
    let mut branch = Branch::new(&chain);
    let mut blocks = vec![branch.append(&[]), branch.append(&payments)];
    let sibling = branch.fork(1).append(&[]);
    blocks.push(branch.append(&[]));
    let mut node = TestLight::on(&chain);
    for block in blocks.iter().chain([&sibling]) {
        node.gossip_block(P1, block);
    }
    (node, blocks, sibling)
}

/// The Merkle proof of a block's transaction. The coinbase is the first leaf, before the
/// transactions.
fn proof(block: &Block, index: usize) -> merkle::Proof {
    merkle::Proof::new(&block.leaves(), index + 1)
}

#[test]
fn headers_are_found_by_id_and_by_height() {
    let (node, blocks, sibling) = light_with_three_blocks();
    for (index, block) in blocks.iter().enumerate() {
        let info = HeaderInfo { header: block.shared_header(), confirmations: 3 - index as u64 };
        assert_eq!(node.peer.header(&block.id()), Some(info));
        assert_eq!(node.peer.header_at(block.height()), Some(block.shared_header()));
    }
    let info = HeaderInfo { header: sibling.shared_header(), confirmations: 0 };
    assert_eq!(
        node.peer.header(&sibling.id()),
        Some(info),
        "a side block must have no confirmations"
    );
    assert_eq!(node.peer.header(&BlockId(hash(1))), None);
    assert_eq!(node.peer.header_at(Height(4)), None);
    assert_eq!(node.peer.header_at(Height::GENESIS).map(|header| header.id()), Some(chain().id()));
}

#[test]
fn a_block_and_each_of_its_payments_can_be_proven() {
    let (node, blocks, _) = light_with_three_blocks();
    let inclusion = Inclusion { height: Height(2), confirmations: 2 };
    for (index, tx) in blocks[1].payments().iter().enumerate() {
        assert_eq!(
            node.peer.check_payment(&blocks[1].id(), tx, &proof(&blocks[1], index)),
            Ok(inclusion)
        );
    }
    assert_eq!(node.peer.check_block(&blocks[1]), Ok(inclusion));
    let genesis = chain();
    assert_eq!(
        node.peer.check_block(genesis.block()),
        Ok(Inclusion { height: Height(0), confirmations: 4 })
    );
}

#[test]
fn a_forged_proof_is_refused() {
    let (node, blocks, _) = light_with_three_blocks();
    let id = blocks[1].id();
    let root = blocks[1].header().root;
    let valid = proof(&blocks[1], 0);
    let tx = &blocks[1].payments()[0];
    let refused = Err(LightError::Proof { expected: root });
    let mut wrong_sibling = valid.clone();
    wrong_sibling.siblings[0].0[31] ^= 1;
    let mut too_short = valid.clone();
    too_short.siblings.pop();
    let forged = [
        wrong_sibling,
        too_short,
        merkle::Proof { index: 2, ..valid.clone() },
        merkle::Proof { leaves: 7, ..valid.clone() },
        proof(&blocks[1], 1),
        merkle::Proof { index: 0, leaves: 0, siblings: vec![] },
    ];
    for proof in forged {
        assert_eq!(node.peer.check_payment(&id, tx, &proof), refused, "{proof:?}");
    }
    // Another amount changes the transaction's id; another signature does not. The proof covers
    // both.
    let mut other =
        Payment { chain: tx.chain, inputs: tx.inputs.clone(), outputs: tx.outputs.clone() };
    other.outputs[0].amount = Amount(11);
    assert_eq!(node.peer.check_payment(&id, &Tx::from(other), &valid), refused);
    let mut unsigned =
        Payment { chain: tx.chain, inputs: tx.inputs.clone(), outputs: tx.outputs.clone() };
    unsigned.inputs[0].signature = Signature::NONE;
    assert_eq!(node.peer.check_payment(&id, &Tx::from(unsigned), &valid), refused);
    // The proof is valid, but for another block.
    let refused = Err(LightError::Proof { expected: blocks[2].header().root });
    assert_eq!(node.peer.check_payment(&blocks[2].id(), tx, &valid), refused);
}

#[test]
fn a_block_with_another_blocks_body_is_refused() {
    let (node, blocks, _) = light_with_three_blocks();
    let body = &blocks[1];
    let mixed = Block::new(
        blocks[2].shared_header().clone(),
        body.coinbase().clone(),
        body.payments().to_vec(),
    );
    let expected = blocks[2].header().root;
    let got = body.header().root;
    assert_eq!(node.peer.check_block(&mixed), Err(LightError::Root { expected, got }));
    let fewer = Block::new(
        body.shared_header().clone(),
        body.coinbase().clone(),
        body.payments()[1..].to_vec(),
    );
    assert!(matches!(node.peer.check_block(&fewer), Err(LightError::Root { .. })));
    // If the header has the root of the other body, the block has an unknown id.
    let mut header = blocks[2].header().clone();
    header.root = body.header().root;
    let unknown = Block::new(header, body.coinbase().clone(), body.payments().to_vec());
    assert_eq!(node.peer.check_block(&unknown), Err(LightError::Unknown { id: unknown.id() }));
}

#[test]
fn a_block_is_refused_until_its_branch_is_the_best() {
    let (mut node, blocks, sibling) = light_with_three_blocks();
    let refused = LightError::Branch { id: sibling.id(), height: Height(3) };
    assert_eq!(node.peer.check_block(&sibling), Err(refused));
    assert_eq!(
        refused.to_string(),
        format!("block {} at height 3 is not on the best chain", sibling.id())
    );
    // Repeat the sibling's branch, and extend it by a block.
    let chain = chain();
    let mut branch = Branch::new(&chain);
    branch.append(&[]);
    branch.append(blocks[1].payments());
    let mut branch = branch.fork(1);
    branch.append(&[]);
    node.gossip_block(P1, &branch.append(&[]));
    assert_eq!(
        node.peer.check_block(&sibling),
        Ok(Inclusion { height: Height(3), confirmations: 2 })
    );
    assert!(matches!(node.peer.check_block(&blocks[2]), Err(LightError::Branch { .. })));
    assert_eq!(
        node.peer.check_block(&blocks[1]),
        Ok(Inclusion { height: Height(2), confirmations: 3 })
    );
}

#[test]
fn with_pbft_only_blocks_below_a_safety_violation_can_be_proven() {
    let chain = validators::chain();
    let mut branch = Branch::new(&chain);
    let mut blocks = branch.append_empty(1);
    let sibling = branch.fork(1).append(&[]);
    blocks.push(branch.append(&[]));
    let mut node = TestLight::on(&chain);
    blocks.iter().for_each(|block| {
        node.gossip_block(P1, block);
    });
    let inclusion = Inclusion { height: Height(1), confirmations: 2 };
    // The certificate must not be compared.
    assert_eq!(
        node.peer.check_block(&blocks[0].with_certificate(Certificate::none())),
        Ok(inclusion)
    );
    node.gossip_block(P1, &sibling);
    assert_eq!(
        node.peer.check_block(&blocks[0]),
        Ok(inclusion),
        "a block below the violation must be accepted"
    );
    let refused = LightError::Halted { expected: Height(2), got: Height(2) };
    assert_eq!(node.peer.check_block(&blocks[1]), Err(refused));
}

/// The leaves of coinbases and other transactions are hashed differently, so the proof of a
/// coinbase proves no other transaction.
#[test]
fn a_coinbase_cannot_be_proven_as_a_payment() {
    let (node, blocks, _) = light_with_three_blocks();
    let coinbase: &Coinbase = blocks[1].coinbase();
    let outputs: Vec<Output> = coinbase.outputs.clone();
    let disguised =
        Tx::from(Payment { chain: coinbase.chain, inputs: vec![TxInput::default()], outputs });
    let proof = merkle::Proof::new(&blocks[1].leaves(), 0);
    assert!(proof.verify(&coinbase.leaf(), &blocks[1].header().root));
    let refused = Err(LightError::Proof { expected: blocks[1].header().root });
    assert_eq!(node.peer.check_payment(&blocks[1].id(), &disguised, &proof), refused);
    assert_eq!(coinbase.outputs[0].to, address(9));
}
