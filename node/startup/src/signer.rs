//! The key with which a node signs blocks and votes: its own, or under proof of stake a wallet's.

use synod_consensus::Chain;
use synod_consensus::engine::Makers;
use synod_ledger::{Address, Height, SecretKey};
use synod_node::config::{Config, stake_key};
use synod_node::driver::MintingHold;
use synod_node::net::Identity;

use super::StartError;

pub(super) struct Signer {
    pub(super) key: SecretKey,
    /// The key's address, under proof of stake.
    pub(super) mints_for: Option<Address>,
    /// Set if another node may have minted with the key.
    pub(super) hold: Option<MintingHold>,
}

impl Signer {
    pub(super) fn load(
        config: &Config,
        chain: &Chain,
        identity: &Identity,
    ) -> Result<Self, StartError> {
        let own = SecretKey::from_bytes(*identity.secret());
        if chain.about().makers() != Makers::Stakers {
            return Ok(Self { key: own, mints_for: None, hold: None });
        }
        let wallet_key = wallet_key(config, own.address())?;
        let goal = stake_key::read_height(&config.data, &chain.genesis().chain_id().to_string());
        // With blocks on demand no node mints by itself.
        let is_held = !chain.genesis().is_on_demand()
            && goal.map_or_else(|| wallet_key.is_some(), |goal| goal > Height::GENESIS);
        let hold = is_held.then(|| MintingHold::new(goal, chain.block_time()));
        let key = wallet_key.unwrap_or(own);
        Ok(Self { mints_for: Some(key.address()), key, hold })
    }
}

/// The key of the address in `[mining]`, unless that is the node's `own`.
fn wallet_key(config: &Config, own: Address) -> Result<Option<SecretKey>, StartError> {
    let address = config.mining.as_ref().map_or(own, |mining| mining.address);
    if address == own {
        return Ok(None);
    }
    let path = config.data.join(stake_key::file_name(&address));
    let key = stake_key::read(&config.data, &address)
        .map_err(|source| StartError::StakeKey { path, source })?;
    if key.is_none() {
        tracing::warn!(
            %address,
            "the node does not mint for the address in [mining], because it lacks the key; \
             `--miner WALLET` of `synod node init` or `synod node set` gives a node that key"
        );
    }
    Ok(key)
}
