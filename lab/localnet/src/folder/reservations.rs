//! Reserves the UTXOs that transactions spend, so that processes that spend from the same wallet at
//! the same time choose different UTXOs.
//!
//! A node cannot report the UTXOs spent by a transaction that has not reached it yet. So the
//! processes that use a network's folder record these UTXOs in a shared file there. Reservations
//! expire, so a killed process blocks its UTXOs for a short time only.
//!
//! A load sends hundreds of transactions a second, which spend the change of its earlier
//! transactions. It does not record these UTXOs one by one. Instead, it claims all of its payers'
//! UTXOs that are newer than the load, except block rewards and the recorded outputs of other
//! transactions.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use synod_ledger::{Address, Height, OutPoint, Tx};
use synod_node::api::types::CoinInfo;

use crate::error::LocalnetError;
use crate::folder::wallets::FOLDER;

/// The reserved UTXOs of a network's wallets.
#[derive(Clone, Debug)]
pub struct Reservations {
    path: PathBuf,
}

/// The reservations at one moment. Each entry has an expiry time, in milliseconds since the Unix
/// epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reserved {
    /// UTXOs that transactions spend.
    coins: BTreeMap<OutPoint, u64>,
    /// The running loads, each with its `since` height and its expiry time. The key is a payer and
    /// the load's first UTXO, which identifies the load.
    loads: BTreeMap<(Address, OutPoint), (Height, u64)>,
    /// UTXOs created by transactions that are not part of a load.
    created: BTreeMap<OutPoint, u64>,
}

/// The UTXOs that a running load spends.
#[derive(Clone, Debug)]
pub(crate) struct LoadClaim {
    /// The UTXOs that the load starts with, at least one.
    pub(crate) coins: Vec<OutPoint>,
    /// The payers. The load also claims their UTXOs that are newer than `since`.
    pub(crate) payers: Vec<Address>,
    /// The load's transactions cannot have created any UTXO at or below this height.
    pub(crate) since: Height,
}

impl Reserved {
    /// Whether a new transaction of `owner` may spend the UTXO.
    pub(crate) fn is_free(&self, owner: &Address, coin: &CoinInfo) -> bool {
        let point = outpoint(coin);
        let mut loads = self.loads.iter().filter(|((payer, _), _)| payer == owner);
        let is_older = |since: Height| coin.height.is_some_and(|height| height <= since);
        let is_known = coin.coinbase || self.created.contains_key(&point);
        !self.coins.contains_key(&point)
            && (is_known || loads.all(|(_, (since, _))| is_older(*since)))
    }

    fn extend(&mut self, coins: &[OutPoint], duration: Duration) {
        let until = unix_ms() + millis(duration);
        self.coins.extend(coins.iter().map(|coin| (*coin, until)));
    }

    fn insert_load(&mut self, claim: &LoadClaim) {
        self.extend(&claim.coins, LOADING);
        let until = unix_ms() + millis(LOADING);
        self.loads.extend(
            claim.payers.iter().map(|payer| ((*payer, claim.coins[0]), (claim.since, until))),
        );
    }

    fn insert_payment(&mut self, tx: &Tx) {
        let spent: Vec<_> = tx.inputs.iter().map(|input| input.coin).collect();
        self.extend(&spent, SENT);
        self.created.retain(|coin, _| !spent.contains(coin));
        let until = unix_ms() + millis(CREATED);
        self.created.extend(tx.created_outputs().map(|(coin, _)| (coin, until)));
        while self.created.len() > CREATED_MAX {
            let first = self.created.iter().min_by_key(|(_, until)| **until).map(|(coin, _)| *coin);
            first.map(|coin| self.created.remove(&coin));
        }
    }
}

impl Reservations {
    /// The reservations of the network in `dir`.
    pub fn of(dir: &Path) -> Self {
        Self { path: dir.join(FOLDER).join(FILE) }
    }

    /// The path of the file with the reservations.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the current reservations.
    pub(crate) async fn current(&self) -> Result<Reserved, LocalnetError> {
        self.change(|reserved| reserved.clone()).await
    }

    /// Passes the current reservations to `choose`, and reserves the UTXOs that `choose` returns
    /// until their transaction is sent.
    pub(crate) async fn reserve<T>(
        &self,
        choose: impl FnOnce(&Reserved) -> Result<(Vec<OutPoint>, T), LocalnetError>,
    ) -> Result<T, LocalnetError> {
        self.change(|reserved| {
            let (coins, result) = choose(reserved)?;
            reserved.extend(&coins, SENDING);
            Ok(result)
        })
        .await?
    }

    /// Passes the current reservations to `choose`, and reserves the claim that `choose` returns
    /// for a load. The claim expires unless [`renew`](Self::renew) keeps it alive.
    pub(crate) async fn reserve_for_load<T>(
        &self,
        choose: impl FnOnce(&Reserved) -> Result<(LoadClaim, T), LocalnetError>,
    ) -> Result<(LoadClaim, T), LocalnetError> {
        self.change(|reserved| {
            let (claim, result) = choose(reserved)?;
            reserved.insert_load(&claim);
            Ok((claim, result))
        })
        .await?
    }

    /// Extends the reservations of an accepted transaction's UTXOs until all nodes know the
    /// transaction.
    pub(crate) async fn keep(&self, tx: &Tx) -> Result<(), LocalnetError> {
        self.change(|reserved| reserved.insert_payment(tx)).await
    }

    /// Keeps a load's claim for as long as this future is polled.
    pub(crate) async fn renew(&self, claim: &LoadClaim) -> Infallible {
        loop {
            tokio::time::sleep(LOADING / 3).await;
            // If this fails, another process may choose the same UTXOs, and one of the two
            // transactions is refused.
            let _ = self.change(|reserved| reserved.insert_load(claim)).await;
        }
    }

    /// Ends a load's claim.
    pub(crate) async fn end_load(&self, claim: &LoadClaim) -> Result<(), LocalnetError> {
        self.change(|reserved| {
            for coin in &claim.coins {
                reserved.coins.remove(coin);
            }
            reserved.loads.retain(|(_, first), _| *first != claim.coins[0]);
        })
        .await
    }

    /// Frees UTXOs whose transaction was refused.
    pub(crate) async fn release(&self, coins: &[OutPoint]) -> Result<(), LocalnetError> {
        self.change(|reserved| reserved.coins.retain(|coin, _| !coins.contains(coin))).await
    }

    /// Reads the reservations, applies `change`, and writes them back if they differ. The file is
    /// locked meanwhile.
    async fn change<T>(&self, change: impl FnOnce(&mut Reserved) -> T) -> Result<T, LocalnetError> {
        let failed = |error| LocalnetError::io(&self.path, error);
        let file = match File::options()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(&self.path)
        {
            Ok(file) => file,
            // A user without write access to the folder can still spend from its wallets, but
            // cannot reserve UTXOs.
            Err(error) if is_read_only(&error) => return Ok(change(&mut Reserved::default())),
            Err(error) => return Err(failed(error)),
        };
        let mut file = lock(file).await.map_err(failed)?;
        let mut text = String::new();
        file.read_to_string(&mut text).map_err(failed)?;
        let mut reserved = parse(&text, unix_ms());
        let result = change(&mut reserved);
        let new_text = to_text(&reserved);
        if new_text != text {
            file.set_len(0).and_then(|()| file.rewind()).map_err(failed)?;
            file.write_all(new_text.as_bytes()).map_err(failed)?;
        }
        Ok(result)
    }
}

/// Locks the file until it is closed. Each process holds the lock for milliseconds, so this times
/// out only if a process was paused while holding it. Callers must not continue without the lock:
/// two processes could choose the same UTXO and build the same transaction.
async fn lock(file: File) -> io::Result<File> {
    // Block rather than poll: the operating system wakes the waiting processes one after the other.
    // If hundreds of processes polled, some would starve.
    let locking = tokio::task::spawn_blocking(move || file.lock().map(|()| file));
    match tokio::time::timeout(LOCK_TIMEOUT, locking).await {
        Ok(locked) => locked.map_err(io::Error::other)?,
        Err(_) => {
            Err(io::Error::new(io::ErrorKind::TimedOut, "another process keeps this file locked"))
        }
    }
}

fn to_text(reserved: &Reserved) -> String {
    let coins = reserved.coins.iter().map(|(coin, until)| format!("spent {coin} {until}\n"));
    let created = reserved.created.iter().map(|(coin, until)| format!("created {coin} {until}\n"));
    let loads = reserved.loads.iter();
    let loads = loads
        .map(|((payer, first), (since, until))| format!("load {payer} {first} {since} {until}\n"));
    coins.chain(created).chain(loads).collect()
}

/// Parses the file. Skips expired entries, entries that expire impossibly late (made before the
/// clock was set back), and malformed lines (left by an interrupted write).
fn parse(text: &str, now_ms: u64) -> Reserved {
    let mut reserved = Reserved::default();
    for line in text.lines() {
        let _ = parse_line(line, now_ms, &mut reserved);
    }
    reserved
}

fn parse_line(line: &str, now_ms: u64, reserved: &mut Reserved) -> Option<()> {
    let point = |text: &str| {
        let (tx, index) = text.split_once(':')?;
        Some(OutPoint { tx: tx.parse().ok()?, index: index.parse().ok()? })
    };
    let end = |text: &str, longest| {
        let until = text.parse().ok()?;
        (until > now_ms && until <= now_ms + millis(longest)).then_some(until)
    };
    let fields: Vec<&str> = line.split(' ').collect();
    match fields[..] {
        ["spent", coin, until] => {
            reserved.coins.insert(point(coin)?, end(until, SENT)?);
        }
        ["created", coin, until] => {
            reserved.created.insert(point(coin)?, end(until, CREATED)?);
        }
        ["load", payer, first, since, until] => {
            let since = Height(since.parse().ok()?);
            reserved
                .loads
                .insert((payer.parse().ok()?, point(first)?), (since, end(until, LOADING)?));
        }
        _ => {}
    }
    Some(())
}

fn is_read_only(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem)
}

fn unix_ms() -> u64 {
    millis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The name of the file in the folder of wallets.
const FILE: &str = "reserved-coins";
/// The duration of a reservation while its transaction is built and sent: longer than a request to
/// a node can take.
const SENDING: Duration = Duration::from_secs(60);
/// The duration of a load's claim, unless the load renews it.
const LOADING: Duration = Duration::from_secs(15);
/// The duration of a reservation once a node has accepted the transaction. Other nodes receive the
/// transaction within seconds, or when they reconnect.
const SENT: Duration = Duration::from_secs(600);
/// How long the UTXOs that a transaction creates stay recorded. At most `CREATED_MAX` are kept, and
/// the oldest are dropped first.
const CREATED: Duration = Duration::from_secs(86_400);
const CREATED_MAX: usize = 1_000;
/// How long to wait for the lock.
const LOCK_TIMEOUT: Duration = Duration::from_secs(60);

/// The outpoint of a listed UTXO.
pub(crate) const fn outpoint(coin: &CoinInfo) -> OutPoint {
    OutPoint { tx: coin.tx, index: coin.index }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use synod_ledger::{Amount, OutputKind, PaymentBuilder, SecretKey, TxId};
    use synod_machine::Bytes;

    use super::*;
    use crate::pay::spending::to_coin;

    fn coin(number: u8) -> OutPoint {
        OutPoint { tx: TxId(Bytes([number; 32])), index: 1 }
    }

    fn listed(point: OutPoint, height: u64) -> CoinInfo {
        CoinInfo {
            tx: point.tx,
            index: point.index,
            amount: Amount(100),
            height: Some(Height(height)),
            coinbase: false,
            mature: true,
            kind: OutputKind::Plain,
            pending: false,
            spent_by_pending: false,
        }
    }

    fn reservations(dir: &Path) -> Reservations {
        std::fs::create_dir(dir.join(FOLDER)).expect("the folder is new");
        Reservations::of(dir)
    }

    async fn seen(reservations: &Reservations) -> Reserved {
        reservations.current().await.expect("a writable folder")
    }

    #[tokio::test]
    async fn a_coin_is_reserved_until_its_payment_is_refused() {
        let dir = tempfile::tempdir().expect("a directory");
        let first = reservations(dir.path());
        let second = Reservations::of(dir.path());
        first.reserve(|_| Ok((vec![coin(1), coin(2)], ()))).await.expect("a writable folder");
        assert_eq!(seen(&second).await.coins.into_keys().collect::<Vec<_>>(), [coin(1), coin(2)]);
        second.release(&[coin(1)]).await.expect("a writable folder");
        assert_eq!(seen(&first).await.coins.into_keys().collect::<Vec<_>>(), [coin(2)]);
        let failed = first.reserve::<()>(|_| Err(LocalnetError::Interrupted)).await;
        assert!(matches!(failed, Err(LocalnetError::Interrupted)));
    }

    #[tokio::test]
    async fn a_load_owns_all_newer_coins_but_those_of_other_payments() {
        let dir = tempfile::tempdir().expect("a directory");
        let reservations = reservations(dir.path());
        let payer = SecretKey::from_bytes([7; 32]);
        let owner = payer.address();
        let claim = |first, since| LoadClaim {
            coins: vec![first],
            payers: vec![owner],
            since: Height(since),
        };
        let (first, _) =
            reservations.reserve_for_load(|_| Ok((claim(coin(1), 5), ()))).await.expect("writable");
        let (second, _) =
            reservations.reserve_for_load(|_| Ok((claim(coin(2), 8), ()))).await.expect("writable");
        // Somebody else spends an old UTXO.
        let spent = listed(coin(3), 5);
        let builder =
            PaymentBuilder::new(Default::default()).spend(coin(3), to_coin(&spent, owner), &payer);
        let tx =
            builder.pay(owner, Amount(60)).fee(Amount(1)).build(owner).expect("a valid payment");
        reservations.keep(&tx).await.expect("writable");
        let change = tx.created_outputs().next().expect("an output").0;
        let old = listed(coin(4), 5);
        let new = listed(coin(5), 6);
        let newest = listed(coin(6), 9);
        let pending = CoinInfo { height: None, pending: true, ..newest };
        let is_free = async |coins: [&CoinInfo; 7]| {
            let reserved = seen(&reservations).await;
            coins.map(|coin| reserved.is_free(&owner, coin))
        };
        let mined = CoinInfo { coinbase: true, ..newest };
        let coins = [&spent, &old, &new, &newest, &pending, &mined, &listed(change, 9)];
        assert_eq!(is_free(coins).await, [false, true, false, false, false, true, true]);
        assert!(
            seen(&reservations).await.is_free(&Address(Bytes([1; 20])), &newest),
            "other wallets do not pay"
        );
        reservations.end_load(&first).await.expect("writable");
        assert_eq!(is_free(coins).await, [false, true, true, false, false, true, true]);
        reservations.end_load(&second).await.expect("writable");
        assert_eq!(is_free(coins).await, [false, true, true, true, true, true, true]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn concurrent_payers_choose_different_coins() {
        let dir = tempfile::tempdir().expect("a directory");
        let reservations = reservations(dir.path());
        let choose = |reserved: &Reserved| {
            let free = (0..100).map(coin).find(|coin| !reserved.coins.contains_key(coin));
            let free = free.expect("there are enough coins");
            Ok((vec![free], free))
        };
        let payers: Vec<_> = (0..100)
            .map(|_| {
                let reservations = reservations.clone();
                tokio::spawn(async move {
                    reservations.reserve(choose).await.expect("a writable folder")
                })
            })
            .collect();
        let mut chosen = BTreeSet::new();
        for payer in payers {
            chosen.insert(payer.await.expect("no payer panics"));
        }
        assert_eq!(chosen.len(), 100, "no two payers must choose the same coin");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_payment_waits_for_the_lock_and_never_goes_on_without_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let reservations = reservations(dir.path());
        let file = File::create(&reservations.path).expect("a writable folder");
        file.lock().expect("nobody else holds the lock");
        let mut reserving = std::pin::pin!(reservations.reserve(|_| Ok((vec![coin(1)], ()))));
        let waited = tokio::time::timeout(Duration::from_millis(100), &mut reserving).await;
        assert!(waited.is_err(), "the lock is taken");
        drop(file);
        reserving.await.expect("the lock is free");
        assert!(seen(&reservations).await.coins.contains_key(&coin(1)));
    }

    #[test]
    fn expired_entries_and_broken_lines_are_ignored() {
        let now = 1_000_000;
        let owner = Address(Bytes([1; 20]));
        let mut reserved = Reserved::default();
        for (number, until) in [(1, 0), (2, 1), (3, millis(SENT)), (4, millis(SENT) + 1)] {
            reserved.coins.insert(coin(number), now + until);
        }
        reserved.created.insert(coin(5), now + millis(CREATED));
        reserved.loads.insert((owner, coin(6)), (Height(7), now + 5));
        let text = to_text(&reserved);
        reserved.coins.retain(|point, _| [coin(2), coin(3)].contains(point));
        assert_eq!(parse(&text, now), reserved);
        assert_eq!(parse(&format!("{text}{}\n7\nx y\nspent x 5\n", &text[..50]), now), reserved);
    }
}
