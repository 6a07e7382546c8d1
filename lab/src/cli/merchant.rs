//! `synod merchant`: watches payments to an address, delivers after enough confirmations, and
//! reports double spends.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use synod_localnet::description::settings::Consensus;
use synod_localnet::pay::merchant::{Change, Merchant, MerchantEvent, Notice, is_peer_away};
use synod_localnet::query::reach::ReachablePeer;
use synod_localnet::query::witness::CATCH_UP_TIME;
use synod_node::api::types::TransactionStatus;
use synod_scenario::theory::{self, Wait};
use synod_text::counted;

use super::context::{Context, PeerArg};
use super::signals::wait_for_signal;
use crate::error::CommandError;
use crate::shell::{Shell, short, write_remark};
use crate::units;

/// `synod merchant`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod merchant --address bob --confirmations 2
  synod merchant --address bob --confirmations 0 --peer peer5 --json
  synod merchant --address bob --confirmations auto --share 0.2 --risk 0.001

While the node is away, for example because it restarts, the merchant waits for it. Without
--peer, it changes to another node if that has a better chain. It always does if its node is
removed, and it ends at a reset. With --json each line is a JSON value: first the events, then
the totals.")]
pub(super) struct MerchantArgs {
    /// The merchant's wallet or address
    #[arg(long, value_name = "WALLET|ADDRESS")]
    address: String,
    /// Deliver after N confirmations or when the payment is final, and at once if N is 0; `auto`
    /// computes N from --share and --risk
    #[arg(long, value_name = "N|auto", default_value = "6", value_parser = parse_confirmations)]
    confirmations: Confirmations,
    /// With --confirmations auto: the attacker's assumed share of the hash rate, from 0 to 1
    #[arg(long, value_name = "SHARE", default_value = "0.1")]
    #[arg(value_parser = units::share)]
    share: f64,
    /// With --confirmations auto: the highest acceptable probability of a successful double spend
    #[arg(long, value_name = "SHARE", default_value = "0.001", value_parser = units::share)]
    risk: f64,
    /// Stop after this time [default: at Ctrl-C]
    #[arg(long = "for", value_name = "TIME", value_parser = units::positive_duration)]
    open_for: Option<Duration>,
    #[command(flatten)]
    peer: PeerArg,
}

/// The number of confirmations before a delivery.
#[derive(Clone, Copy, Debug)]
enum Confirmations {
    Auto,
    Count(u64),
}

fn parse_confirmations(text: &str) -> Result<Confirmations, String> {
    match text {
        "auto" => Ok(Confirmations::Auto),
        count => count
            .parse()
            .map(Confirmations::Count)
            .map_err(|_| "expected a number or auto".to_owned()),
    }
}

impl MerchantArgs {
    /// The number of confirmations. For `auto`, it follows from Rosenfeld 2014, section 4.
    fn confirmation_count(&self) -> Result<u64, CommandError> {
        match self.confirmations {
            Confirmations::Count(count) => Ok(count),
            Confirmations::Auto => {
                let share = self.share;
                let risk = self.risk;
                theory::confirmations(Wait::Raced, share, risk).ok_or_else(|| CommandError::Usage {
                    message: format!(
                        "`--risk {risk}`: no number of confirmations is enough for \
                         `--share {share}`"
                    ),
                })
            }
        }
    }
}

pub(super) async fn run(context: &Context, args: MerchantArgs) -> Result<(), CommandError> {
    let peer = context.reach(&args.peer).await?;
    let address = context.wallets().resolve(&args.address)?.address;
    let engine = &peer.status.chain.engine;
    let is_final = Consensus::named(engine).is_ok_and(|consensus| consensus.about().is_final());
    let count = args.confirmation_count()?;
    let mut merchant = Merchant::open(peer.clone(), address, count).await?;
    let condition = if is_final && count > 0 {
        format!("when a payment is final, as the blocks of {engine} are at once")
    } else {
        format!("after {}", counted(count, "confirmation"))
    };
    let opening_message = format!(
        "Watching payments to {address} at {}; delivering {condition}. Ctrl-C stops.",
        peer.name
    );
    let signal = wait_for_signal();
    context.shell.print_text(&opening_message);
    let closing = async {
        match args.open_for {
            Some(span) => tokio::time::sleep(span).await,
            None => std::future::pending().await,
        }
    };
    let trading = trade(context.shell, peer, &mut merchant);
    let done: Result<(), CommandError> = tokio::select! {
        done = trading => done,
        () = closing => Ok(()),
        () = signal => Ok(()),
    };
    print_events(context.shell, &merchant.take_notices(), &merchant);
    // The totals are printed even after an error.
    let totals = merchant.book.totals();
    match context.shell.json {
        true => context.shell.json_line(&json!({ "event": "closed", "tally": totals })),
        false => context.shell.print(&format!(
            "{} received, {} delivered, {} of them reversed by a double spend ({} lost)",
            counted(totals.seen, "payment"),
            totals.delivered,
            totals.undone,
            counted(totals.lost, "coin")
        )),
    }
    done
}

/// Prints the merchant's events until an error occurs. Leaves a node that is removed, and a witness
/// that falls behind.
async fn trade(
    shell: Shell,
    mut peer: ReachablePeer,
    merchant: &mut Merchant,
) -> Result<(), CommandError> {
    loop {
        let witness = peer.clone();
        // It runs beside the polls, so that each poll is completed at one node.
        let successor = tokio::spawn(async move { witness.successor(CATCH_UP_TIME).await });
        trade_at(shell, &peer.name, merchant, || successor.is_finished()).await?;
        let next = successor.await.expect("the task neither panics nor is aborted")?;
        let reason = if peer.was_removed() { "was removed" } else { "is behind" };
        write_remark("note", &format!("{} {reason}; watching at {}", peer.name, next.name));
        merchant.change_peer(next.clone());
        peer = next;
    }
}

/// Prints the events at one node until it is replaced. Waits while the node is away.
async fn trade_at(
    shell: Shell,
    peer: &str,
    merchant: &mut Merchant,
    is_replaced: impl Fn() -> bool,
) -> Result<(), CommandError> {
    let mut is_away = false;
    while !is_replaced() {
        let events = match merchant.poll().await {
            Ok(events) => events,
            Err(error) if is_peer_away(&error) => {
                if !std::mem::replace(&mut is_away, true) {
                    match shell.json {
                        true => shell.json_line(
                            &json!({ "event": "away", "peer": peer, "error": error.to_string() }),
                        ),
                        false => {
                            shell.print(&format!("{peer} does not answer; waiting until it does"))
                        }
                    }
                }
                tokio::time::sleep(AWAY_INTERVAL).await;
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        if std::mem::take(&mut is_away) {
            match shell.json {
                true => shell.json_line(&json!({ "event": "back", "peer": peer })),
                false => shell.print(&format!("{peer} answers again")),
            }
        }
        print_events(shell, &events, merchant);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

fn print_events(shell: Shell, events: &[Notice], merchant: &Merchant) {
    for event in events {
        match shell.json {
            true => shell.json_line(event),
            false => shell.print(&text(event, merchant)),
        }
    }
}

fn text(notice: &Notice, merchant: &Merchant) -> String {
    match notice {
        Notice::Change(Change::Confirmed { id, confirmations }) => {
            format!("confirmed  {}  {}", short(id), counted(*confirmations, "confirmation"))
        }
        Notice::Change(Change::Foiled { id, amount }) => {
            let amount = counted(amount, "coin");
            format!("foiled     {}  {amount} double-spent before the delivery", short(id))
        }
        Notice::Change(Change::Pending { id }) => {
            format!("pending    {}  it waits for a block again", short(id))
        }
        Notice::Event(event) => event_text(event, merchant),
    }
}

fn event_text(event: &MerchantEvent, merchant: &Merchant) -> String {
    match event {
        MerchantEvent::Delivered { id, amount, confirmations } => {
            let confirmations = counted(*confirmations, "confirmation");
            format!("delivered  {}  {} at {confirmations}", short(id), counted(amount, "coin"))
        }
        MerchantEvent::Seen { id, amount, confirmations } => {
            let confirmations = counted(*confirmations, "confirmation");
            format!("seen       {}  {}, {confirmations}", short(id), counted(amount, "coin"))
        }
        MerchantEvent::Shaken { id } => {
            format!(
                "shaken     {}  a reorganisation has dropped its block; waiting again",
                short(id)
            )
        }
        MerchantEvent::Undone { id, amount } => {
            let amount = counted(amount, "coin");
            let cause = match merchant.winner_against(*id) {
                Some(winner) if winner.status == TransactionStatus::Pending => {
                    format!(" to {}, which is still pending", short(winner.id))
                }
                Some(winner) => format!(" to {}, which is confirmed", short(winner.id)),
                None => ": the node no longer has it, or what it spends".to_owned(),
            };
            format!("reversed   {}  {amount} lost{cause}", short(id))
        }
        MerchantEvent::Warned { id, rival } => {
            format!("warning    {}  transaction {} spends the same UTXO", short(id), short(rival))
        }
    }
}

/// The interval between queries to the node.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The interval between queries to a node that does not answer.
const AWAY_INTERVAL: Duration = Duration::from_secs(1);
