//! Floods of blocks that cost their sender nothing, on chains whose seals are signatures.
//!
//! Nodes must neither keep nor forward these blocks. The oracles therefore limit how many of them a
//! node may have.

use synod_consensus::Replica;
use synod_ledger::{
    Block, BlockNode, Certificate, Coinbase, Header, Seal, SecretKey, Signature, commit_digest,
};
use synod_machine::{PeerId, Time};

use super::Forgery;
use crate::keys::signer;

/// The number of blocks of a flood.
const BLOCKS: u64 = 20;

/// A flood of blocks.
pub(crate) struct Flood {
    pub(crate) blocks: Vec<Block>,
    /// The node that signed different blocks for one win, and is therefore Byzantine.
    pub(crate) double_signer: Option<PeerId>,
}

/// Makes the blocks of a flood. `now` is the receiver's time, and `peers` the number of nodes.
///
/// With validators, the blocks have the vote of one validator. With stake, [`Forgery::Twice`] makes
/// variants of the receiver's tip, signed by the node that won it. All other forgeries make blocks
/// without stake on random parents.
pub(crate) fn flood(
    replica: &Replica,
    peers: u32,
    now: Time,
    forgery: Forgery,
    draw: u64,
) -> Flood {
    let tip = replica.tree().get(&replica.tip()).expect("the tip is in the tree");
    if let Some(pos) = replica.chain().pos() {
        if forgery == Forgery::Twice {
            return variants(replica, peers, tip.header(), draw);
        }
        let parents: Vec<&BlockNode> =
            replica.tree().iter().filter(|it| !replica.chain().is_past(it.header())).collect();
        let block = |number: u64| {
            let parent = parents[(draw.wrapping_add(number * 7) % parents.len() as u64) as usize];
            let stranger = stranger(draw.wrapping_add(number));
            let difficulty = pos.difficulty_after(replica.tree(), &parent.id());
            let second =
                (parent.header().time.as_secs() + 1).max(now.as_secs().saturating_sub(number));
            let seal =
                Seal::Stake { key: stranger.public(), difficulty, signature: Signature::NONE };
            empty_block(
                replica,
                parent.header(),
                Time::from_secs(second),
                seal,
                number,
                Some(&stranger),
            )
        };
        return Flood { blocks: (0..BLOCKS).map(block).collect(), double_signer: None };
    }
    let block = |number: u64| {
        let proposal = |certificate| {
            let seal = match &tip.header().seal {
                Seal::Other { data, .. } => Seal::Other { data: data.clone(), certificate },
                _ => Seal::Agreed { certificate },
            };
            empty_block(
                replica,
                tip.header(),
                now.max(tip.header().time),
                seal,
                draw.wrapping_add(number),
                None,
            )
        };
        let block = proposal(Certificate::none());
        let message = commit_digest(block.header().chain, 0, block.height(), block.id());
        // One validator's word may be enough for an added engine.
        let key =
            if replica.chain().engine().is_plugin() { stranger(draw) } else { signer(PeerId(0)) };
        let vote = (0, key.sign(message.as_slice()));
        proposal(Certificate::new(0, vec![vote]))
    };
    Flood { blocks: (0..BLOCKS).map(block).collect(), double_signer: None }
}

/// Blocks with the same parent, time and signer as `header`.
fn variants(replica: &Replica, peers: u32, header: &Header, draw: u64) -> Flood {
    let double_signer = header
        .seal
        .staker()
        .and_then(|key| (0..peers).map(PeerId).find(|peer| signer(*peer).public() == key));
    let (Some(by), Some(parent)) = (double_signer, replica.tree().get(&header.parent)) else {
        return Flood { blocks: Vec::new(), double_signer: None };
    };
    let variant = |number: u64| {
        let extra = draw.wrapping_add(number);
        empty_block(
            replica,
            parent.header(),
            header.time,
            header.seal.clone(),
            extra,
            Some(&signer(by)),
        )
    };
    Flood { blocks: (0..BLOCKS).map(variant).collect(), double_signer }
}

/// A key that no node has.
fn stranger(number: u64) -> SecretKey {
    let mut bytes = [0xa5; 32];
    bytes[..8].copy_from_slice(&number.to_le_bytes());
    SecretKey::from_bytes(bytes)
}

/// A block without transactions and reward. `extra` makes it unique.
fn empty_block(
    replica: &Replica,
    parent: &Header,
    time: Time,
    seal: Seal,
    extra: u64,
    secret: Option<&SecretKey>,
) -> Block {
    let chain = replica.chain().rules().chain;
    let height = parent.height.next();
    let coinbase = Coinbase { chain, height, extra, outputs: Vec::new() };
    let root = Block::root_of(&coinbase, &[]);
    let header = Header { chain: parent.chain, parent: parent.id(), height, time, root, seal };
    let header = secret.map_or(header.clone(), |secret| header.signed(secret));
    Block::new(header, coinbase, Vec::new())
}
