//! Floods a node with transactions, requests or connections, and measures the service that an
//! honest client still gets.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use synod_ledger::Amount;
use synod_machine::MessageCount;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::attack::attacked_network::AttackedNetwork;
use crate::attack::attacker_node::AttackerNode;
use crate::attack::header_requests::{HeaderRequester, RequestCounts};
use crate::description::settings::Transport;
use crate::error::LocalnetError;
use crate::folder::wallets::UnlockedWallet;
use crate::load::{self, LoadPlan, LoadReport, Targets};

/// The kind of a flood.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FloodKind {
    /// TCP connections to the node's listening port that stay open and send nothing.
    Connections,
    /// Requests for all headers of the chain, which cost more to answer than to send.
    Messages,
    /// Valid transactions of the attacker to itself, gossiped by its own node.
    Transactions,
}

impl FloodKind {
    /// The kind's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Connections => "connections",
            Self::Messages => "messages",
            Self::Transactions => "transactions",
        }
    }
}

/// The parameters of a flood.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct FloodParams {
    /// The kind of flood.
    pub kind: FloodKind,
    /// The attacker's transactions, requests or connections per second.
    pub rate: f64,
    /// The honest client's transactions per second.
    pub honest_rate: f64,
    /// The duration of each of the two measurements: without the flood, and during it.
    #[serde(skip)]
    pub duration: Duration,
}

/// The result of a flood.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FloodReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The name of the flooded node.
    pub peer: String,
    /// The parameters.
    #[serde(flatten)]
    pub params: FloodParams,
    /// The honest client's load without the flood.
    pub before: LoadReport,
    /// The honest client's load during the flood; `None` if the attack was stopped before the
    /// flood.
    pub during: Option<LoadReport>,
    /// Whether the attack ran to its end; false if it was stopped.
    pub is_complete: bool,
    /// The number of transactions that the attacker's node accepted, of requests sent, or of
    /// connections opened.
    pub taken: u64,
    /// The number of transactions that the attacker's node refused or for which the attacker had no
    /// UTXO, of requests that could not be sent, or of refused connections.
    pub refused: u64,
    /// The answers to a flood of requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answers: Option<FloodAnswers>,
}

/// The flooded node's answers to a flood of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct FloodAnswers {
    /// The number of messages that the node sent back.
    pub messages: u64,
    /// The size of these messages in bytes.
    pub bytes: u64,
    /// The number of times that the node closed the connection.
    pub hung_up: u64,
}

/// Floods the merchant's node while an honest client submits transactions to it.
pub async fn flood(
    target: AttackedNetwork,
    program: &Path,
    params: FloodParams,
    honest: UnlockedWallet,
    stop: impl Future<Output = ()>,
) -> Result<FloodReport, LocalnetError> {
    let _lock = target.lock()?;
    let (stop_sender, stop_receiver) = watch::channel(false);
    let flooding = flood_until(&target, program, params, honest, stop_receiver);
    tokio::pin!(flooding);
    tokio::select! {
        report = &mut flooding => report,
        () = stop => {
            stop_sender.send_replace(true);
            flooding.await
        }
    }
}

async fn flood_until(
    target: &AttackedNetwork,
    program: &Path,
    params: FloodParams,
    honest: UnlockedWallet,
    stop: watch::Receiver<bool>,
) -> Result<FloodReport, LocalnetError> {
    let before = pay(target, params, honest.clone(), stop.clone()).await?;
    let flooded = if before.interrupted {
        Err(LocalnetError::Interrupted)
    } else {
        pay_in_flood(target, program, params, honest, stop).await
    };
    let (during, (taken, refused), answers) = match flooded {
        Ok((during, counts, answers)) => (Some(during), counts, answers),
        Err(LocalnetError::Interrupted) => (None, (0, 0), None),
        Err(error) => return Err(error),
    };
    Ok(FloodReport {
        attack: "flood",
        dir: target.network.dir().display().to_string(),
        chain_id: target.network.description().chain.id.clone(),
        peer: target.name(target.merchant_peer).to_owned(),
        params,
        is_complete: during.as_ref().is_some_and(|during| !during.interrupted),
        before,
        during,
        taken,
        refused,
        answers,
    })
}

/// Runs the honest client's load during the flood. Returns the load's report, the numbers of the
/// attacker's successes and failures, and the answers to a flood of requests.
async fn pay_in_flood(
    target: &AttackedNetwork,
    program: &Path,
    params: FloodParams,
    honest: UnlockedWallet,
    stop: watch::Receiver<bool>,
) -> Result<(LoadReport, (u64, u64), Option<FloodAnswers>), LocalnetError> {
    let paying = pay(target, params, honest, stop.clone());
    let mut stopped = stop.clone();
    Ok(match params.kind {
        FloodKind::Connections => {
            let address = listen_address(target)?;
            let (during, counts) = tokio::join!(paying, connect(address, params, stop));
            (during?, counts, None)
        }
        FloodKind::Messages => {
            let requester = tokio::select! {
                requester = HeaderRequester::connect(target) => requester?,
                _ = stopped.wait_for(|stop| *stop) => return Err(LocalnetError::Interrupted),
            };
            let (during, counts) =
                tokio::join!(paying, requester.send_requests(params.rate, params.duration, stop));
            let RequestCounts { sent, unsent, answers: MessageCount { messages, bytes }, hung_up } =
                counts;
            (during?, (sent, unsent), Some(FloodAnswers { messages, bytes, hung_up }))
        }
        FloodKind::Transactions => {
            let node = tokio::select! {
                node = AttackerNode::start(target, program, 0.0) => node?,
                _ = stopped.wait_for(|stop| *stop) => return Err(LocalnetError::Interrupted),
            };
            let (during, counts) = tokio::join!(paying, spend(target, &node, params, stop));
            (during?, counts?, None)
        }
    })
}

/// Submits the honest client's transactions to the flooded node.
async fn pay(
    target: &AttackedNetwork,
    params: FloodParams,
    payer: UnlockedWallet,
    stop: watch::Receiver<bool>,
) -> Result<LoadReport, LocalnetError> {
    let fee = target.status(target.merchant_peer).await?.chain.fee_min;
    // An honest client raises its fee above that of a flood.
    let fee = Amount(fee.0.saturating_mul(HONEST_FEE_FACTOR));
    let plan = LoadPlan {
        rate: Some(params.honest_rate),
        batch_max: 1,
        coins: 1,
        duration: params.duration,
        clients: 1,
        payers: None,
        amount: load::AMOUNT_DEFAULT,
        fee,
        transaction_bytes: None,
        settle: CONFIRMATION_TIMEOUT,
        patience: None,
        waits_for_finality: false,
        has_timeline: false,
        backlog_max: None,
        warm_up: Duration::ZERO,
    };
    let peer = Targets::one(&target.network, target.index(target.merchant_peer));
    load::run(plan, peer, vec![payer], target.network.dir(), None, stop, |_| {}).await
}

/// Submits the attacker's transactions to the attacker's own node. Returns the numbers of accepted
/// and refused transactions.
async fn spend(
    target: &AttackedNetwork,
    node: &AttackerNode,
    params: FloodParams,
    stop: watch::Receiver<bool>,
) -> Result<(u64, u64), LocalnetError> {
    let fee = target.status(target.merchant_peer).await?.chain.fee_min;
    let plan = LoadPlan {
        rate: Some(params.rate),
        batch_max: 1,
        coins: CLIENTS,
        duration: params.duration,
        clients: CLIENTS,
        payers: None,
        amount: load::AMOUNT_DEFAULT,
        fee,
        transaction_bytes: None,
        settle: Duration::ZERO,
        patience: None,
        waits_for_finality: false,
        has_timeline: false,
        backlog_max: None,
        warm_up: Duration::ZERO,
    };
    let own_node = Targets::at("the attacker's node", node.client().base());
    let wallet = target.attacker_wallet().clone();
    let report =
        load::run(plan, own_node, vec![wallet], target.network.dir(), None, stop, |_| {}).await?;
    Ok((report.accepted, report.scheduled - report.accepted))
}

/// The address at which the flooded node listens for its peers.
fn listen_address(target: &AttackedNetwork) -> Result<SocketAddr, LocalnetError> {
    let peer = target.node(target.merchant_peer);
    if target.network.description().deployment.transport == Transport::Quic {
        let message =
            "a flood of connections needs TCP; create a network with `synod up --transport tcp`"
                .to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    Ok(SocketAddr::new(peer.ip(), peer.port))
}

/// Opens connections that send nothing, at the given rate, and closes the oldest when there are too
/// many. Returns the numbers of opened and refused connections.
async fn connect(
    address: SocketAddr,
    params: FloodParams,
    mut stop: watch::Receiver<bool>,
) -> (u64, u64) {
    let mut opened = 0;
    let mut refused = 0;
    let mut connections = VecDeque::new();
    let mut ticks = tokio::time::interval(Duration::from_secs_f64(1.0 / params.rate));
    let end = Instant::now() + params.duration;
    loop {
        let connecting = async {
            ticks.tick().await;
            TcpStream::connect(address).await
        };
        let connected = tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => break,
            () = tokio::time::sleep_until(end) => break,
            connected = connecting => connected,
        };
        match connected {
            Ok(connection) => {
                opened += 1;
                connections.push_back(connection);
            }
            Err(_) => refused += 1,
        }
        if connections.len() > CONNECTIONS_MAX {
            connections.pop_front();
        }
    }
    (opened, refused)
}

/// The honest client's fee, as a multiple of the minimum fee.
const HONEST_FEE_FACTOR: u64 = 10;
/// The maximum time to wait for the honest client's last confirmations.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(30);
/// The number of concurrent clients that submit the attacker's transactions.
const CLIENTS: usize = 8;
/// The maximum number of connections that the attacker keeps open.
const CONNECTIONS_MAX: usize = 400;

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_slow_flood_of_connections_stops_before_its_next_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("the listener has an address");
        let duration = Duration::from_secs(86_400);
        let params =
            FloodParams { kind: FloodKind::Connections, rate: 1e-4, honest_rate: 1.0, duration };
        let (stop_sender, stop) = watch::channel(false);
        let flooding = tokio::spawn(connect(address, params, stop));
        let _first = listener.accept().await.expect("the first connection comes at once");
        stop_sender.send_replace(true);
        let ended = tokio::time::timeout(Duration::from_secs(60), flooding).await;
        let (opened, refused) = ended.expect("the flood must stop").expect("it does not panic");
        assert!(opened <= 1 && refused == 0, "{opened} opened, {refused} refused");
    }
}
