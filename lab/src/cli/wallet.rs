//! `synod wallet`: creates, lists, imports and exports wallets, and shows their balances,
//! UTXOs and histories.

mod history;

use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use serde::Serialize;
use serde_json::json;
use synod_ledger::{Address, OutputKind, SecretKey};
use synod_localnet::LocalnetError;
use synod_localnet::folder::wallets::{Named, is_test, new_key, new_key_file, parse_key_file};
use synod_localnet::query::balances::{BalanceAnswer, balances};
use synod_localnet::query::fork::Fork;
use synod_localnet::query::utxos::UtxoList;
use synod_machine::{Bytes, text};
use synod_node::api::types::CoinInfo;
use synod_scenario::input;
use synod_text::{counted, escape};
use zeroize::Zeroizing;

use super::context::{Context, PeerArg};
use super::violation;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::passphrase::PassphraseArg;
use crate::shell::{render, short, write_remark};

/// `synod wallet`.
#[derive(Debug, Subcommand)]
pub(super) enum WalletCommand {
    /// Create a wallet with a new key, which a passphrase encrypts
    #[command(after_help = "\
Example:
  synod wallet new frank
  synod wallet new frank --test
  SYNOD_PASSPHRASE=secret synod wallet new frank")]
    New {
        /// The wallet's name
        name: String,
        /// Make a test wallet like alice's, which needs no passphrase; anyone who can read the
        /// network's directory can spend its coins
        #[arg(long, conflicts_with = "passphrase_file")]
        test: bool,
        #[command(flatten)]
        passphrase: PassphraseArg,
    },
    /// List the wallets
    #[command(after_help = "Example:\n  synod wallet list")]
    List,
    /// Show a wallet's address and public key
    #[command(after_help = "Example:\n  synod wallet show alice")]
    Show {
        /// The wallet's name
        name: String,
    },
    /// Show the balance of wallets or an address, as reported by one node or all nodes
    #[command(after_help = "\
Example:
  synod wallet balance                    # all wallets
  synod wallet balance bob --all          # as reported by every node
  synod wallet balance syn1... --peer peer2 --json")]
    Balance {
        /// A wallet's name or an address [default: all wallets]
        name: Option<String>,
        #[command(flatten)]
        peer: PeerArg,
        /// Query every node
        #[arg(long, conflicts_with = "peer")]
        all: bool,
    },
    /// List the unspent outputs (UTXOs) of a wallet or an address, largest first
    #[command(after_help = "\
Example:
  synod wallet utxos alice
  synod wallet utxos bob --peer peer2 --limit 100

A UTXO is named by the transaction that created it and the index of the output. Pass that name to
`--spend` of `synod tx send` or `sign`.")]
    Utxos {
        /// A wallet's name or an address
        name: String,
        /// The largest number of UTXOs to show
        #[arg(long, default_value_t = 20, value_name = "N")]
        limit: usize,
        #[command(flatten)]
        peer: PeerArg,
    },
    /// Show all changes of a balance, or write them as CSV
    #[command(after_help = "\
Example:
  synod wallet history alice
  synod wallet history alice --csv alice.csv

The amounts add up to the confirmed balance. Transactions that are pending, conflicted or reversed
come last, and have their amount in the column `unconfirmed_amount`.")]
    History(history::HistoryArgs),
    /// Import a wallet from an encrypted key file or an unencrypted secret key
    #[command(after_help = "\
Example:
  synod wallet import frank --key-file frank.json
  synod wallet import frank --secret-file -     # 64 hexadecimal digits on standard input")]
    Import {
        /// The name of the new wallet
        name: String,
        /// An encrypted key file; its passphrase stays the same
        #[arg(
            long,
            value_name = "FILE",
            required_unless_present = "secret_file",
            conflicts_with = "secret_file"
        )]
        key_file: Option<PathBuf>,
        /// A file with the secret key as 64 hexadecimal digits; - reads standard input
        #[arg(long, value_name = "FILE")]
        secret_file: Option<PathBuf>,
        #[command(flatten)]
        passphrase: PassphraseArg,
    },
    /// Print a wallet's encrypted key file or its secret key
    #[command(after_help = "\
Example:
  synod wallet export alice > alice.json
  synod wallet export alice --passphrase-file own.txt > alice.json     # a test wallet gets this \
                            passphrase
  synod wallet export alice --secret")]
    Export {
        /// The wallet's name
        name: String,
        /// Print the unencrypted secret key, with which anyone can spend the wallet's coins
        #[arg(long)]
        secret: bool,
        #[command(flatten)]
        passphrase: PassphraseArg,
    },
}

/// The balances of a wallet or an address.
#[derive(Debug, Serialize)]
struct Balances {
    #[serde(skip_serializing_if = "Option::is_none")]
    wallet: Option<String>,
    address: Address,
    peers: Vec<BalanceAnswer>,
}

pub(super) async fn run(context: &Context, command: WalletCommand) -> Result<Exit, CommandError> {
    let result = match command {
        // These two can print partial results. Their exit codes tell whether something is missing.
        WalletCommand::List => return list(context),
        WalletCommand::Balance { name, peer, all } => {
            return balance(context, name.as_deref(), &peer, all).await;
        }
        WalletCommand::New { name, test, passphrase } => new(context, &name, test, &passphrase),
        WalletCommand::Show { name } => show(context, &name),
        WalletCommand::Utxos { name, limit, peer } => utxos(context, &name, limit, &peer).await,
        WalletCommand::History(args) => history::run(context, args).await,
        WalletCommand::Import { name, key_file, secret_file, passphrase } => {
            import(context, &name, key_file.as_deref(), secret_file.as_deref(), &passphrase)
        }
        WalletCommand::Export { name, secret, passphrase } => {
            export(context, &name, secret, &passphrase)
        }
    };
    result.map(|()| Exit::Ok)
}

fn new(
    context: &Context,
    name: &str,
    is_test: bool,
    passphrase: &PassphraseArg,
) -> Result<(), CommandError> {
    let wallets = context.wallets();
    wallets.check_new(name)?;
    let file = if is_test {
        wallets.add_shared(name, &new_key()?)?
    } else {
        let passphrase = passphrase.read_new(name).map_err(|error| match error {
            CommandError::NoPassphrase { wallet, .. } => {
                CommandError::NoPassphrase { wallet, may_be_test: true }
            }
            other => other,
        })?;
        wallets.add(name, &new_key()?, passphrase.as_bytes())?
    };
    print_wallet(context, name, file.address, "created");
    Ok(())
}

fn list(context: &Context) -> Result<Exit, CommandError> {
    let wallets = context.wallets();
    let mut entries = Vec::new();
    let mut table = context.shell.table(&["WALLET", "ADDRESS"]);
    let mut exit = Exit::Ok;
    for name in wallets.names()? {
        match wallets.load(&name) {
            Ok(file) => {
                let address = file.address;
                entries.push(
                    json!({ "wallet": name, "address": address, "public_key": file.public_key }),
                );
                table.add_row([name, address.to_string()]);
            }
            // A damaged file must not hide the other wallets.
            Err(error) => {
                exit = Exit::User;
                entries.push(json!({ "wallet": name, "error": error.to_string() }));
                table.add_row([name, error.to_string()]);
            }
        }
    }
    context.shell.result(&json!({ "wallets": entries }), || render(&table));
    Ok(exit)
}

fn show(context: &Context, name: &str) -> Result<(), CommandError> {
    let wallets = context.wallets();
    let file = wallets.load(name)?;
    let path = wallets.path(name);
    let value = json!({
        "wallet": name,
        "address": file.address,
        "public_key": file.public_key,
        "file": path.display().to_string(),
    });
    context.shell.result(&value, || {
        format!(
            "wallet      {name}\naddress     {}\npublic key  {}\nfile        {}",
            file.address,
            file.public_key.0,
            escape::line(&path.to_string_lossy())
        )
    });
    Ok(())
}

async fn balance(
    context: &Context,
    name: Option<&str>,
    peer: &PeerArg,
    all: bool,
) -> Result<Exit, CommandError> {
    let named = context.wallets().resolve_or_all(name)?;
    let mut wallets = Vec::new();
    if all {
        let mut peers = context.reach_all().await?;
        violation::warn(Fork::among(&Vec::from_iter(peers.iter().flatten())).await.as_ref());
        // Light clients have no balances.
        peers.retain(|peer| peer.as_ref().map_or(true, |peer| !peer.status.light));
        for Named { wallet, address } in named {
            wallets.push(Balances { wallet, address, peers: balances(&peers, address).await });
        }
    } else {
        let peer = context.reach(peer).await?;
        for Named { wallet, address } in named {
            let balance = peer.balance(address).await?;
            wallets.push(Balances { wallet, address, peers: vec![BalanceAnswer::Known(balance)] });
        }
    }
    let text = || balance_table(context, &wallets);
    match (name, wallets.as_slice()) {
        (Some(_), [wallet]) => context.shell.result(wallet, text),
        _ => context.shell.result(&json!({ "wallets": wallets }), text),
    }
    let mut answers = wallets.iter().flat_map(|wallet| &wallet.peers);
    let is_complete = answers.all(|answer| matches!(answer, BalanceAnswer::Known(_)));
    Ok(if is_complete { Exit::Ok } else { Exit::Network })
}

fn balance_table(context: &Context, wallets: &[Balances]) -> String {
    let answers = || wallets.iter().flat_map(|wallet| &wallet.peers);
    let has_stakes = answers()
        .any(|answer| matches!(answer, BalanceAnswer::Known(known) if known.staked.is_some()));
    let mut header = vec!["WALLET", "NODE", "#HEIGHT", "#BALANCE", "#SPENDABLE"];
    if has_stakes {
        header.extend(["#STAKED", "#UNLOCKING"]);
    }
    header.extend(["#IMMATURE", "#PENDING IN", "#PENDING OUT"]);
    let number_columns = header.len() - 2;
    if answers().any(|answer| matches!(answer, BalanceAnswer::Missing(_))) {
        header.push("ERROR");
    }
    let mut table = context.shell.table(&header);
    for balances in wallets {
        let name = balances.wallet.clone().unwrap_or_else(|| balances.address.to_string());
        for answer in &balances.peers {
            table.add_row(match answer {
                BalanceAnswer::Known(known) => {
                    let mut row = vec![name.clone(), known.peer.clone(), known.height.to_string()];
                    let mut amounts = vec![known.balance, known.spendable];
                    if has_stakes {
                        amounts
                            .extend([known.staked, known.unlocking].map(Option::unwrap_or_default));
                    }
                    amounts.extend([known.immature_rewards(), known.pending_in, known.pending_out]);
                    row.extend(amounts.iter().map(ToString::to_string));
                    row
                }
                BalanceAnswer::Missing(missing) => {
                    let mut row = vec![name.clone(), missing.peer.clone()];
                    row.extend(std::iter::repeat_n("-".to_owned(), number_columns));
                    row.push(missing.error.clone());
                    row
                }
            });
        }
    }
    render(&table)
}

async fn utxos(
    context: &Context,
    name: &str,
    limit: usize,
    peer: &PeerArg,
) -> Result<(), CommandError> {
    let Named { wallet, address } = context.wallets().resolve(name)?;
    let peer = context.reach(peer).await?;
    let UtxoList { utxos, total, .. } = peer.utxos(address, limit).await?;
    let mut value =
        json!({ "address": address, "peer": peer.name, "utxos": utxos, "total": total });
    if let Some(wallet) = wallet {
        value["wallet"] = json!(wallet);
    }
    context.shell.result(&value, || {
        let mut summary = format!("{name} has {} at {}", counted(total, "UTXO"), peer.name);
        if total > utxos.len() as u64 {
            summary += "; raise --limit to see more";
        }
        if utxos.is_empty() {
            return summary;
        }
        let mut table = context.shell.table(&["UTXO", "#AMOUNT", "#HEIGHT", "STATE"]);
        for utxo in &utxos {
            table.add_row([
                format!("{}:{}", short(utxo.tx), utxo.index),
                utxo.amount.to_string(),
                utxo.height.map_or("-".to_owned(), |height| height.to_string()),
                utxo_state(utxo).to_owned(),
            ]);
        }
        format!("{}\n{summary}", render(&table))
    });
    Ok(())
}

fn utxo_state(utxo: &CoinInfo) -> &'static str {
    match utxo.kind {
        _ if utxo.spent_by_pending => "spent by a pending transaction",
        OutputKind::Stake => "staked",
        OutputKind::Unbonding if !utxo.mature => "unlocking",
        OutputKind::Plain if utxo.pending => "pending",
        OutputKind::Plain if !utxo.mature => "immature",
        OutputKind::Plain | OutputKind::Unbonding => "spendable",
    }
}

fn import(
    context: &Context,
    name: &str,
    key_file: Option<&Path>,
    secret_file: Option<&Path>,
    passphrase: &PassphraseArg,
) -> Result<(), CommandError> {
    let wallets = context.wallets();
    wallets.check_new(name)?;
    let address = match (key_file, secret_file) {
        (Some(path), _) => {
            let file = parse_key_file(path, &read_key(path)?)?;
            wallets.adopt(name, &file)?;
            if is_test(&file) && wallets.unlock_test(name)?.is_none() {
                note(
                    context,
                    "the passphrase of this test wallet is in its network's wallets/passphrase",
                );
            }
            file.address
        }
        (None, Some(path)) => {
            let secret = read_secret(path)?;
            wallets.add(name, &secret, passphrase.read_new(name)?.as_bytes())?.address
        }
        (None, None) => {
            return Err(CommandError::usage("missing option: --key-file or --secret-file"));
        }
    };
    print_wallet(context, name, address, "imported");
    Ok(())
}

fn export(
    context: &Context,
    name: &str,
    unencrypted: bool,
    passphrase: &PassphraseArg,
) -> Result<(), CommandError> {
    let wallets = context.wallets();
    if unencrypted {
        let key = context.unlock(name, passphrase)?.secret;
        let text = Zeroizing::new(Bytes(*key.to_bytes()).to_string());
        let value = json!({ "wallet": name, "address": key.address(), "secret_key": *text });
        context.shell.result(&value, || text.to_string());
        return Ok(());
    }
    let mut file = wallets.load(name)?;
    if let Some(test_wallet) = wallets.unlock_test(name)? {
        if let Some(passphrase) = passphrase.read_new_from_file()? {
            file = new_key_file(name, &test_wallet.secret, passphrase.as_bytes())?;
        } else {
            let path = wallets.passphrase_path();
            note(context, &format!("the passphrase of this test wallet is in {}", path.display()));
        }
    } else if let Some(given) = passphrase.read_new_from_file()?
        && wallets.unlock(name, given.as_bytes()).is_err()
    {
        let message = format!(
            "{name} keeps its passphrase; only a test wallet gets another one when it is exported"
        );
        return Err(CommandError::usage(message));
    }
    let text = serde_json::to_string_pretty(&file).expect("a key file can be written as JSON");
    context.shell.print_verbatim(&text);
    Ok(())
}

fn read_secret(path: &Path) -> Result<SecretKey, LocalnetError> {
    let bytes = if path == Path::new("-") {
        let mut bytes = Zeroizing::new(Vec::new());
        // A key has 64 digits. The limit leaves room for whitespace around them, and for UTF-16.
        let read = std::io::stdin().take(512).read_to_end(&mut bytes);
        read.map_err(|error| LocalnetError::io(path, error))?;
        bytes
    } else {
        read_key(path)?
    };
    let invalid = |reason| LocalnetError::KeyFormat { path: path.to_owned(), reason };
    let text = Zeroizing::new(text::decode(&bytes).map_err(|error| invalid(error.to_string()))?);
    let key: Bytes<32> =
        text.trim().parse().map_err(|error| invalid(format!("not a secret key: {error}")))?;
    Ok(SecretKey::from_bytes(key.0))
}

/// Reads a file that should contain a key. If it cannot be read, the error is
/// [`LocalnetError::KeyFormat`], as for an invalid key.
fn read_key(path: &Path) -> Result<Zeroizing<Vec<u8>>, LocalnetError> {
    let bytes = input::read(path, input::SETTINGS_BYTES_MAX).map(Zeroizing::new);
    bytes.map_err(|error| LocalnetError::KeyFormat {
        path: path.to_owned(),
        reason: format!("cannot be read: {error}"),
    })
}

/// Prints a note for people on standard error.
fn note(context: &Context, text: &str) {
    if !context.shell.json {
        write_remark("note", text);
    }
}

fn print_wallet(context: &Context, name: &str, address: Address, action: &str) {
    let value = json!({ "wallet": name, "address": address });
    context.shell.result(&value, || format!("{action} wallet {name} with address {address}"));
}

#[cfg(test)]
mod tests {
    use synod_localnet::query::reach::UnreachablePeer;

    use super::*;
    use crate::shell::Shell;

    fn context(dir: &Path) -> Context {
        Context {
            shell: Shell { json: true, terminal: false, color: false },
            dir: dir.to_owned(),
            outputs: Default::default(),
        }
    }

    #[test]
    fn an_exported_key_file_can_be_imported_under_another_name() {
        let base = tempfile::tempdir().expect("a temporary directory can be created");
        let context = context(base.path());
        let key = new_key().expect("a key can be generated");
        context.wallets().add_shared("alice", &key).expect("the wallet can be added");
        let source = context.wallets().path("alice");
        let no_passphrase = PassphraseArg::default();
        import(&context, "ally", Some(&source), None, &no_passphrase)
            .expect("the wallet can be imported");
        assert_eq!(
            context.wallets().resolve("ally").expect("the wallet exists").address,
            key.address()
        );
        let again = import(&context, "ally", Some(&source), None, &no_passphrase);
        assert_eq!(again.expect_err("the name is taken").code(), "wallet_exists");
    }

    #[test]
    fn wallets_are_listed_despite_a_damaged_key_file() {
        let base = tempfile::tempdir().expect("a temporary directory can be created");
        let context = context(base.path());
        context
            .wallets()
            .add_shared("alice", &new_key().expect("a key can be generated"))
            .expect("the wallet can be added");
        assert_eq!(list(&context).expect("the wallets can be listed"), Exit::Ok);
        std::fs::write(context.wallets().path("bob"), "{").expect("the file can be written");
        assert_eq!(list(&context).expect("the wallets can be listed"), Exit::User);
    }

    #[test]
    fn a_missing_key_file_is_a_key_error() {
        let error: CommandError =
            read_key(Path::new("/nonexistent")).expect_err("the file does not exist").into();
        assert_eq!(error.exit(), Exit::User);
        assert!(error.hint().is_some());
    }

    #[test]
    fn an_unreachable_peer_is_listed_with_its_error() {
        let base = tempfile::tempdir().expect("a temporary directory can be created");
        let missing = UnreachablePeer { peer: "peer2".into(), error: "peer2 is paused".into() };
        let address = new_key().expect("a key can be generated").address();
        let wallets = [Balances {
            wallet: Some("bob".into()),
            address,
            peers: vec![BalanceAnswer::Missing(missing)],
        }];
        let text = balance_table(&context(base.path()), &wallets);
        let row = text.lines().nth(1).expect("the table has a row");
        assert!(row.starts_with("bob     peer2 ") && row.ends_with("  peer2 is paused"), "{text}");
        let value = serde_json::to_value(&wallets[0]).expect("the value can be serialised");
        assert_eq!(value["peers"][0], json!({ "peer": "peer2", "error": "peer2 is paused" }));
    }

    #[test]
    fn a_secret_key_has_64_hexadecimal_digits() {
        let base = tempfile::tempdir().expect("a temporary directory can be created");
        let path = base.path().join("secret");
        std::fs::write(&path, format!("{}\n", "07".repeat(32))).expect("the file can be written");
        assert_eq!(*read_secret(&path).expect("the file can be read").to_bytes(), [7; 32]);
        std::fs::write(&path, "07").expect("the file can be written");
        assert_eq!(read_secret(&path).expect_err("the key is too short").code(), "key_format");
    }
}
