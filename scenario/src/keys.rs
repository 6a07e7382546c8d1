//! The keys and identities of simulated users and nodes. They are the same in every run, or follow
//! from its seed.

use std::sync::OnceLock;

use synod_dht::{Contact, Identity, Node};
use synod_ledger::{Address, Amount, Balance, OTHER_VALIDATORS_MAX, SecretKey};
use synod_machine::{Bytes, PeerId};

/// The number of simulated users.
pub const PEOPLE: u8 = 8;

/// The key of a user, the same on every simulated chain.
pub fn key(user: u8) -> SecretKey {
    static KEYS: [OnceLock<SecretKey>; PEOPLE as usize] = [const { OnceLock::new() }; _];
    derive_once(KEYS.get(usize::from(user)), [user + 1; 32])
}

/// The users' balances in the genesis: `coins` UTXOs of `amount` each.
pub fn balances(coins: u32, amount: Amount) -> Vec<Balance> {
    let balance = |user: u8| {
        let name = format!("person{user}");
        Balance { name, address: key(user).address(), amount, coins, stake: Amount::ZERO }
    };
    (0..PEOPLE).map(balance).collect()
}

/// The key with which a node signs blocks or votes.
pub fn signer(peer: PeerId) -> SecretKey {
    static KEYS: [OnceLock<SecretKey>; OTHER_VALIDATORS_MAX] = [const { OnceLock::new() }; _];
    let mut bytes = [0x5a; 32];
    bytes[..4].copy_from_slice(&peer.0.to_le_bytes());
    derive_once(KEYS.get(peer.0 as usize), bytes)
}

/// The address that receives a node's mining rewards. No simulated user has its key.
pub fn unspendable_reward_address(peer: u32) -> Address {
    let mut bytes = [0xa5; 20];
    bytes[..4].copy_from_slice(&peer.to_le_bytes());
    Address(Bytes(bytes))
}

/// The node of an honest peer. Its id is the hash of its identity, as on real nodes.
pub(crate) fn node_of(seed: u64, peer: PeerId) -> Node {
    Node { id: identity(seed, peer, 0).id(), peer }
}

/// The peer that a provider record names.
pub(crate) fn peer_of(contact: &Contact) -> PeerId {
    let number = contact.identity.0.0.first_chunk().expect("an identity has 32 bytes");
    PeerId(u32::from_le_bytes(*number))
}

/// It begins with the peer's number, which stands for its addresses. Only Sybils have a `nonce`
/// other than 0.
pub(crate) fn identity(seed: u64, peer: PeerId, nonce: u64) -> Identity {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&peer.0.to_le_bytes());
    bytes[4..12].copy_from_slice(&seed.to_le_bytes());
    bytes[12..20].copy_from_slice(&nonce.to_le_bytes());
    Identity(Bytes(bytes))
}

/// Deriving a key takes as long as dozens of events, and a swarm has thousands of short runs.
fn derive_once(known: Option<&OnceLock<SecretKey>>, seed: [u8; 32]) -> SecretKey {
    let derive = || SecretKey::from_bytes(seed);
    known.map_or_else(derive, |known| known.get_or_init(derive).clone())
}
