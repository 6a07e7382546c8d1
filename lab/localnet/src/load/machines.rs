//! Spreads a load over the machines of a network. Each machine runs some of the clients, which
//! prefer that machine's nodes.
//!
//! A machine times its transactions from start to end, so every latency comes from one clock. The
//! command polls all machines at short intervals, and adds up their counts.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::Range;
use std::sync::{Arc, mpsc};

use serde::{Deserialize, Serialize};
use synod_load::{ChangeProbe, ClientCoins, Counts, LoadPlan, LoadProgress, TICK};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::load::report::MachineLoad;
use crate::load::targets::{Target, Targets};
use crate::load::{out_error, send_from_here, sign};
use crate::network::Network;
use crate::process::machines::{Channel, LoadPart, Machines, Request, Session, in_parallel};

/// Where a target runs in a network that spans machines.
#[derive(Clone, Debug)]
pub(super) struct Site {
    pub(super) machines: Arc<Machines>,
    pub(super) machine: String,
    /// The node's index in the network.
    pub(super) peer: NodeId,
}

/// What the command wants a machine to do now.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Order {
    Prepare,
    Run,
    /// Run, while a command is changing the network.
    RunDuringChange,
    Stop,
}

/// The answer to an order.
#[derive(Default, Serialize, Deserialize)]
struct News {
    /// The machine's progress; `None` while the machine is still signing transactions.
    progress: Option<LoadProgress>,
    /// The lines for `--out` since the previous answer.
    acknowledged: String,
    /// The machine's results, once its part of the load has ended.
    counts: Option<Counts>,
}

/// A machine that takes part, as the command sees it.
pub(super) struct Worker {
    session: Session,
    peers: Vec<NodeId>,
    clients: Range<usize>,
    report: MachineLoad,
    news: News,
}

/// Connects to the machines that run `targets`, and leaves out any machine that does not answer.
pub(super) fn workers(targets: &[Target]) -> Vec<Worker> {
    let mut shares: BTreeMap<&str, Vec<&Site>> = BTreeMap::new();
    for site in targets.iter().filter_map(|target| target.site.as_ref()) {
        shares.entry(&site.machine).or_default().push(site);
    }
    let workers = in_parallel(shares, |(name, sites)| {
        let mut session = sites[0].machines.session(name).ok()?;
        let clock = session.clock().ok()?;
        let report = MachineLoad { name: name.to_owned(), accepted: 0, clock, error: None };
        let peers = sites.iter().map(|site| site.peer).collect();
        Some(Worker { session, peers, clients: 0..0, report, news: News::default() })
    });
    workers.into_iter().flatten().collect()
}

/// Gives each machine clients in proportion to its nodes. Machines that get no client are removed
/// from `workers`.
pub(super) fn hand_out(
    workers: &mut Vec<Worker>,
    plan: &LoadPlan,
    all: &ClientCoins,
    added_from: Option<NodeId>,
    lists_acknowledged: bool,
) -> Result<(), LocalnetError> {
    let peers: Vec<NodeId> = workers.iter().flat_map(|worker| worker.peers.clone()).collect();
    let bound = |peers_before: usize| (plan.clients * peers_before + peers.len() / 2) / peers.len();
    let mut peers_before = 0;
    for worker in &mut *workers {
        worker.clients = bound(peers_before)..bound(peers_before + worker.peers.len());
        peers_before += worker.peers.len();
    }
    workers.retain(|worker| !worker.clients.is_empty());
    let sent = in_parallel(workers, |worker| {
        let part = LoadPart {
            plan: plan.clone(),
            clients: all.part(worker.clients.clone()),
            peers: worker.peers.clone(),
            others: peers.iter().copied().filter(|it| !worker.peers.contains(it)).collect(),
            added_from,
            lists_acknowledged,
        };
        worker.session.ask::<()>(&Request::Load(Box::new(part)))
    });
    sent.into_iter().collect()
}

/// Starts the load on all machines once all are ready, and polls them until they have finished.
pub(super) async fn follow(
    mut workers: Vec<Worker>,
    plan: &LoadPlan,
    is_changing: ChangeProbe,
    mut out: Option<&mut (dyn Write + Send)>,
    stop: watch::Receiver<bool>,
    mut on_progress: impl FnMut(LoadProgress),
) -> Result<(Counts, Vec<MachineLoad>), LocalnetError> {
    while workers.iter().any(Worker::is_busy) {
        tokio::time::sleep(TICK).await;
        let is_preparing = workers.iter().any(|it| it.is_busy() && it.news.progress.is_none());
        let order = match (*stop.borrow(), is_preparing) {
            (true, _) => Order::Stop,
            (false, true) => Order::Prepare,
            (false, false) if is_changing() => Order::RunDuringChange,
            (false, false) => Order::Run,
        };
        let polling = tokio::task::spawn_blocking(move || {
            in_parallel(workers.iter_mut().filter(|it| it.is_busy()), |it| it.poll(order));
            workers
        });
        workers = polling.await.expect("polling does not panic");
        let mut total = LoadProgress::default();
        for Worker { news, .. } in &mut workers {
            let lines = std::mem::take(&mut news.acknowledged);
            let written = out.as_mut().map_or(Ok(()), |out| out.write_all(lines.as_bytes()));
            written.map_err(out_error)?;
            let progress = news.progress.unwrap_or_default();
            total.done += progress.done;
            total.accepted += progress.accepted;
            total.confirmed += progress.confirmed;
            total.paused = total.paused.max(progress.paused);
        }
        if !is_preparing {
            on_progress(total);
        }
    }
    let mut total = Counts::default();
    let mut reports = Vec::new();
    for Worker { news, clients, report, .. } in workers {
        let progress = news.progress.unwrap_or_default();
        let counts = news.counts.unwrap_or_else(|| Counts::of_lost(plan, clients, progress));
        reports.push(MachineLoad { accepted: counts.accepted, ..report });
        total.add(counts);
    }
    Ok((total, reports))
}

impl Worker {
    fn is_busy(&self) -> bool {
        self.news.counts.is_none() && self.report.error.is_none()
    }

    fn poll(&mut self, order: Order) {
        match self.session.poll(&order) {
            Ok(news) => self.news = news,
            Err(error) => self.report.error = Some(error.reason()),
        }
    }
}

/// Runs one machine's part of a load on the supervisor's runtime, and answers the orders that
/// arrive on `channel`.
pub(crate) fn serve(
    part: LoadPart,
    network: &Network,
    runtime: &Handle,
    channel: &mut Channel,
) -> io::Result<()> {
    let LoadPart { plan, clients, peers, others, added_from, lists_acknowledged } = part;
    let targets = Targets::of(network, &[peers, others].concat(), added_from);
    let (stopping, stop) = watch::channel(false);
    let (starting, mut start) = watch::channel(false);
    let (changing, change) = watch::channel(false);
    let (telling, progress) = watch::channel(None);
    let (lines, acknowledged) = mpsc::channel();
    let mut task = runtime.spawn(async move {
        let witness = targets.witness().await?;
        let ready = sign(plan, clients, witness, stop.clone()).await;
        telling.send_replace(Some(LoadProgress::default()));
        start.wait_for(|start| *start).await.map_err(|_| LocalnetError::Interrupted)?;
        let mut lines = Lines(lines);
        let out = lists_acknowledged.then_some(&mut lines as &mut (dyn Write + Send));
        let mut tell = |now| _ = telling.send_replace(Some(now));
        send_from_here(ready, targets, Arc::new(move || *change.borrow()), out, stop, &mut tell)
            .await
    });
    let mut answer_orders = || {
        channel.answer(io::Result::Ok(()))?;
        loop {
            let order = channel.receive()?;
            stopping.send_replace(Order::Stop == order);
            starting.send_replace(Order::Prepare != order);
            changing.send_replace(Order::RunDuringChange == order);
            let has_ended = task.is_finished();
            let result = has_ended.then(|| runtime.block_on(&mut task)).transpose()?;
            channel.answer(result.transpose().map(|counts| News {
                progress: *progress.borrow(),
                acknowledged: acknowledged.try_iter().collect(),
                counts,
            }))?;
            if has_ended {
                return Ok(());
            }
        }
    };
    // Stop the load if the connection to the command fails.
    answer_orders().inspect_err(|_| _ = stopping.send_replace(true))
}

/// A writer that sends each line to a channel.
struct Lines(mpsc::Sender<String>);

impl Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        // The receiver is gone only if the command has disconnected.
        let _ = self.0.send(String::from_utf8_lossy(line).into_owned());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
