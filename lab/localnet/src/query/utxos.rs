//! Lists the unspent outputs (UTXOs) of an address, and finds those that a user names.

use std::fmt;
use std::str::FromStr;

use synod_ledger::{Address, OutputKind};
use synod_node::api::types::{CoinInfo, CoinPage, IdBeginning};

use crate::error::LocalnetError;
use crate::folder::reservations::outpoint;
use crate::query::reach::ReachablePeer;

/// The largest UTXOs of an address.
#[derive(Clone, Debug)]
pub struct UtxoList {
    /// The UTXOs, largest first, including UTXOs that pending transactions create or spend.
    pub utxos: Vec<CoinInfo>,
    /// The address's total number of UTXOs.
    pub total: u64,
}

/// A UTXO as a user names it: `ID:INDEX`, where the id of the transaction may be abbreviated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UtxoName {
    tx: IdBeginning,
    index: u32,
}

/// A text that is not the name of a UTXO.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected ID:INDEX, such as 3fa1:0; `synod wallet utxos` lists a wallet's UTXOs")]
pub struct ParseUtxoNameError;

impl ReachablePeer {
    /// Lists up to `limit` UTXOs of an address.
    pub async fn utxos(&self, address: Address, limit: usize) -> Result<UtxoList, LocalnetError> {
        let mut utxos = Vec::new();
        loop {
            let count = (limit - utxos.len()).min(COINS_MAX as usize);
            let page = CoinPage {
                coins: Some(count as u32),
                skip: Some(utxos.len() as u64),
                spendable: None,
            };
            let info = self.client.coins(address, page).await.map_err(|error| self.error(error))?;
            let is_last = info.coins.len() < COINS_MAX as usize;
            utxos.extend(info.coins.into_iter().take(count));
            if is_last || utxos.len() == limit {
                return Ok(UtxoList { utxos, total: info.coins_total });
            }
        }
    }
}

impl fmt::Display for UtxoName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.tx, self.index)
    }
}

impl FromStr for UtxoName {
    type Err = ParseUtxoNameError;

    fn from_str(text: &str) -> Result<Self, ParseUtxoNameError> {
        let (tx, index) = text.split_once(':').ok_or(ParseUtxoNameError)?;
        match (tx.parse(), index.parse()) {
            (Ok(tx), Ok(index)) => Ok(Self { tx, index }),
            _ => Err(ParseUtxoNameError),
        }
    }
}

/// Looks up `names` among the `utxos` of `wallet`. A UTXO that a pending transaction spends also
/// matches, because naming such a UTXO is how a user makes a double spend.
pub(crate) fn find_named<'a>(
    wallet: &str,
    utxos: &'a [CoinInfo],
    names: &[UtxoName],
) -> Result<Vec<&'a CoinInfo>, LocalnetError> {
    let mut found: Vec<&CoinInfo> = Vec::new();
    for name in names {
        let (first, last) = name.tx.range();
        let mut matches = utxos
            .iter()
            .filter(|utxo| utxo.index == name.index && (first..=last).contains(&utxo.tx.0));
        let unavailable = |reason| LocalnetError::Utxo { wallet: wallet.to_owned(), reason };
        let Some(utxo) = matches.next() else {
            return Err(unavailable(format!("has no UTXO {name}; it may be spent already")));
        };
        if let Some(other) = matches.find(|other| other.tx != utxo.tx) {
            let message = format!(
                "{name} can be {} or {}; give more digits",
                outpoint(utxo),
                outpoint(other)
            );
            return Err(LocalnetError::InvalidRequest { message });
        }
        if found.contains(&utxo) {
            let message = format!("UTXO {name} is named twice; a transaction can spend it once");
            return Err(LocalnetError::InvalidRequest { message });
        }
        if utxo.kind == OutputKind::Stake {
            return Err(unavailable(format!("cannot spend UTXO {name}, which is locked as stake")));
        }
        found.push(utxo);
    }
    Ok(found)
}

/// The maximum number of UTXOs that the API lists.
pub(crate) const COINS_MAX: u32 = 10_000;

#[cfg(test)]
mod tests {
    use synod_ledger::{Amount, TxId};
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_name_stands_for_exactly_one_utxo_of_the_wallet() {
        let utxo = |byte, index, amount| CoinInfo {
            tx: TxId(Bytes([byte; 32])),
            index,
            amount: Amount(amount),
            height: None,
            coinbase: false,
            mature: true,
            kind: OutputKind::Plain,
            pending: false,
            spent_by_pending: false,
        };
        let utxos = [
            utxo(0x3a, 0, 1),
            CoinInfo { spent_by_pending: true, ..utxo(0x3a, 1, 2) },
            utxo(0x3b, 0, 3),
            CoinInfo { kind: OutputKind::Stake, ..utxo(0x4c, 0, 4) },
        ];
        let find = |names: &str| {
            let names: Vec<UtxoName> =
                names.split(' ').map(|name| name.parse().expect("a name")).collect();
            match find_named("alice", &utxos, &names) {
                Ok(found) => Ok(found.iter().map(|utxo| utxo.amount.0).collect::<Vec<_>>()),
                Err(error) => Err(error.to_string()),
            }
        };
        assert_eq!(find("3B:0 3a3a:0"), Ok(vec![3, 1]));
        assert_eq!(find("3:1"), Ok(vec![2]), "a pending transaction is no obstacle");
        for (names, expected) in [
            ("3:0", "give more digits"),
            ("3a:2", "alice has no UTXO 3a:2"),
            ("3a:0 3a3:0", "named twice"),
            ("4:0", "locked as stake"),
        ] {
            let error = find(names).expect_err(names);
            assert!(error.contains(expected), "{names}: {error}");
        }
    }

    #[test]
    fn a_name_needs_an_id_and_an_index() {
        for text in ["", "3fa1", "3fa1:", ":0", "xyz:0", "3fa1:-1", "3fa1:0:0", "3fa1:4294967296"] {
            assert_eq!(text.parse::<UtxoName>(), Err(ParseUtxoNameError), "{text:?}");
        }
    }
}
