//! Searches for proofs of work on separate threads, within a budget of hashes per second.
//!
//! A block's id is the SHA-256 of an 80-byte preimage whose last 8 bytes are the nonce. The first
//! 64 bytes do not depend on the nonce, so their *midstate* is computed once and each try is one
//! compression. Jobs come from the replica (`Event::Mine`), and found nonces go back to it
//! (`Command::Mined`).

mod budget;
mod grind;
mod meter;

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use budget::{Budget, Grant};
use grind::Grind;
use meter::Meter;

pub use grind::{BenchRates, bench};

/// A mining job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Job {
    /// The replica's id of the job.
    pub id: u64,
    /// The bytes to hash. The last 8 are replaced by the nonce, little endian.
    pub preimage: [u8; 80],
    /// The highest valid hash, big endian.
    pub target: [u8; 32],
}

impl fmt::Debug for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Job").field("id", &self.id).finish_non_exhaustive()
    }
}

/// A nonce whose hash does not exceed the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Found {
    /// The id of the job.
    pub job: u64,
    /// The nonce.
    pub nonce: u64,
}

/// The miner threads. They stop when this is dropped.
pub struct Miner {
    nonce_first: u64,
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

impl Miner {
    /// Starts `threads` threads, which together compute at most `hash_rate` hashes per second.
    ///
    /// If `hash_rate` is below `threads`, only `hash_rate` threads start. The first thread tries
    /// the nonces from `nonce_first` on. That number should differ between processes. `on_found` is
    /// called on a miner thread and must not block.
    pub fn start(
        threads: usize,
        hash_rate: u64,
        nonce_first: u64,
        on_found: impl Fn(Found) + Send + Sync + 'static,
    ) -> Self {
        let shared = Arc::new(Shared {
            changed: Condvar::new(),
            hashes: AtomicU64::new(0),
            meter: Mutex::new(Meter::new()),
            on_found: Box::new(on_found),
            started: Instant::now(),
            version: AtomicU64::new(0),
            work: Mutex::new(Work { is_paused: false, is_stopped: false, job: None }),
        });
        let mut miner = Self { nonce_first, shared, threads: Vec::new() };
        miner.set_hash_rate(threads, hash_rate);
        miner
    }

    /// Replaces the threads by others with this hash rate. The job and the counters stay.
    pub fn set_hash_rate(&mut self, threads: usize, hash_rate: u64) {
        self.stop_threads();
        self.shared.change(|work| work.is_stopped = false);
        let nonce_first = self.nonce_first.wrapping_add(self.hashes_total());
        for plan in plans(threads, hash_rate, nonce_first) {
            let shared = Arc::clone(&self.shared);
            let thread = thread::Builder::new().name("miner".into());
            let thread = thread.spawn(move || shared.run_thread(plan));
            self.threads.push(thread.expect("the system has threads for the miner"));
        }
    }

    /// Replaces the job. A job ends with its first valid nonce; the threads then wait for the next
    /// one.
    pub fn set_job(&self, job: Option<Job>) {
        self.shared.change(|work| work.job = job);
    }

    /// Pauses the threads, or resumes them with the current job.
    pub(crate) fn set_paused(&self, is_paused: bool) {
        self.shared.change(|work| work.is_paused = is_paused);
    }

    /// The number of hashes since the start.
    pub fn hashes_total(&self) -> u64 {
        self.shared.hashes.load(Ordering::Relaxed)
    }

    /// The hash rate over the last five seconds, in hashes per second.
    pub fn hash_rate(&self) -> u64 {
        self.shared.lock_meter().rate(self.shared.started.elapsed())
    }

    fn stop_threads(&mut self) {
        self.shared.change(|work| work.is_stopped = true);
        for thread in self.threads.drain(..) {
            // A panic has been reported already, and `drop` must not panic again.
            let _ = thread.join();
        }
    }
}

impl Drop for Miner {
    fn drop(&mut self) {
        self.stop_threads();
    }
}

impl fmt::Debug for Miner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Miner").field("threads", &self.threads.len()).finish_non_exhaustive()
    }
}

/// The hash rate of one thread, and the first nonce that it tries.
struct ThreadPlan {
    hash_rate: u64,
    nonce_first: u64,
}

/// Divides the whole hash rate between the threads, and gives every thread its own range of nonces.
fn plans(threads: usize, hash_rate: u64, nonce_first: u64) -> impl Iterator<Item = ThreadPlan> {
    let count = threads as u64;
    let stride = u64::MAX / count.max(1);
    (0..count).filter_map(move |index| {
        let share = hash_rate / count + u64::from(index < hash_rate % count);
        let nonce_first = nonce_first.wrapping_add(stride * index);
        (share > 0).then_some(ThreadPlan { hash_rate: share, nonce_first })
    })
}

struct Shared {
    /// Notified when `work` changes.
    changed: Condvar,
    hashes: AtomicU64,
    meter: Mutex<Meter>,
    on_found: Box<dyn Fn(Found) + Send + Sync>,
    started: Instant,
    /// Incremented with every change of `work`, under its lock. Threads read it without the lock.
    version: AtomicU64,
    work: Mutex<Work>,
}

struct Work {
    is_paused: bool,
    is_stopped: bool,
    job: Option<Job>,
}

impl Shared {
    /// The loop of a thread: waits for a job and works on it in slices, as the budget allows, until
    /// the job changes.
    fn run_thread(&self, plan: ThreadPlan) {
        let mut budget = Budget::new(plan.hash_rate, self.started.elapsed());
        let mut nonce = plan.nonce_first;
        while let Some((version, job)) = self.next_job() {
            let mut grind = Grind::new(&job.preimage, &job.target);
            while self.version.load(Ordering::Acquire) == version {
                let count = match budget.take(self.started.elapsed()) {
                    Grant::Hashes(count) => count,
                    Grant::Wait(duration) => {
                        self.sleep(version, duration);
                        continue;
                    }
                };
                // Nonces continue from job to job, so that no work is repeated if a job is set
                // twice.
                let (tried, found) = grind.run(nonce, count);
                nonce = nonce.wrapping_add(tried);
                budget.refund(count - tried);
                self.count(tried);
                if let Some(found) = found {
                    self.finish(Found { job: job.id, nonce: found });
                }
            }
        }
    }

    /// Waits for a job and returns it with the version of `work`, or returns `None` when the miner
    /// stops.
    fn next_job(&self) -> Option<(u64, Job)> {
        let mut work = self.lock_work();
        loop {
            if work.is_stopped {
                return None;
            }
            if let Some(job) = work.job.filter(|_| !work.is_paused) {
                return Some((self.version.load(Ordering::Acquire), job));
            }
            work = self.changed.wait(work).expect(UNPOISONED);
        }
    }

    /// Sleeps for `duration`, or until `work` is no longer at `version`.
    fn sleep(&self, version: u64, duration: Duration) {
        let work = self.lock_work();
        let is_same = |_: &mut Work| self.version.load(Ordering::Acquire) == version;
        drop(self.changed.wait_timeout_while(work, duration, is_same).expect(UNPOISONED));
    }

    /// Ends the job and reports the nonce, unless the job has ended or was replaced, or the miner
    /// is paused or stopped.
    fn finish(&self, found: Found) {
        {
            let mut work = self.lock_work();
            if work.is_paused || work.is_stopped || work.job.is_none_or(|job| job.id != found.job) {
                return;
            }
            work.job = None;
            self.version.fetch_add(1, Ordering::Release);
        }
        (self.on_found)(found);
    }

    fn change(&self, change: impl FnOnce(&mut Work)) {
        let mut work = self.lock_work();
        change(&mut work);
        self.version.fetch_add(1, Ordering::Release);
        drop(work);
        self.changed.notify_all();
    }

    fn count(&self, hashes: u64) {
        self.hashes.fetch_add(hashes, Ordering::Relaxed);
        self.lock_meter().add(self.started.elapsed(), hashes);
    }

    fn lock_meter(&self) -> MutexGuard<'_, Meter> {
        self.meter.lock().expect(UNPOISONED)
    }

    fn lock_work(&self) -> MutexGuard<'_, Work> {
        self.work.lock().expect(UNPOISONED)
    }
}

const UNPOISONED: &str = "no thread panics while it holds a lock of the miner";

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, channel};

    use sha2::{Digest, Sha256};

    use super::*;

    /// Every hash is valid.
    const EASY: [u8; 32] = [0xff; 32];
    /// No hash is valid.
    const IMPOSSIBLE: [u8; 32] = [0; 32];
    /// Long enough for a busy machine.
    const TIMEOUT: Duration = Duration::from_secs(60);

    fn job(id: u64, target: [u8; 32]) -> Job {
        let mut preimage = [3; 80];
        preimage[0] = id.to_le_bytes()[0];
        Job { id, preimage, target }
    }

    fn miner(threads: usize, hash_rate: u64) -> (Miner, Receiver<Found>) {
        let (sender, found) = channel();
        (Miner::start(threads, hash_rate, 1000, move |found| _ = sender.send(found)), found)
    }

    fn hash(job: &Job, nonce: u64) -> [u8; 32] {
        let mut preimage = job.preimage;
        preimage[72..].copy_from_slice(&nonce.to_le_bytes());
        Sha256::digest(preimage).into()
    }

    #[test]
    fn a_found_nonce_proves_the_work() {
        let (miner, found) = miner(2, 10_000_000);
        // About one hash in 16,384 is valid.
        let mut target = [0xff; 32];
        target[..2].copy_from_slice(&[0, 3]);
        let job = job(1, target);
        miner.set_job(Some(job));
        let found = found.recv_timeout(TIMEOUT).expect("the miner finds a nonce");
        assert_eq!(found.job, 1);
        assert!(hash(&job, found.nonce) <= target);
        assert!(miner.hashes_total() > 0);
    }

    #[test]
    fn a_job_ends_with_its_first_nonce() {
        let (miner, found) = miner(3, 10_000_000);
        miner.set_job(Some(job(7, EASY)));
        assert_eq!(found.recv_timeout(TIMEOUT).expect("the miner finds a nonce").job, 7);
        // This joins the threads, so that the channel has everything that they find.
        drop(miner);
        assert_eq!(found.try_iter().count(), 0);
    }

    #[test]
    fn a_pause_that_has_ended_loses_no_nonce() {
        let (miner, found) = miner(0, 0);
        miner.set_job(Some(job(1, EASY)));
        miner.set_paused(true);
        miner.shared.finish(Found { job: 1, nonce: 5 });
        assert!(found.try_recv().is_err(), "a paused miner finds nothing");
        miner.set_paused(false);
        miner.shared.finish(Found { job: 2, nonce: 6 });
        miner.shared.finish(Found { job: 1, nonce: 7 });
        assert_eq!(found.try_iter().map(|found| found.nonce).collect::<Vec<_>>(), [7]);
    }

    #[test]
    fn a_new_job_replaces_the_old_one() {
        let (miner, found) = miner(2, 10_000_000);
        miner.set_job(Some(job(1, IMPOSSIBLE)));
        miner.set_job(Some(job(2, EASY)));
        assert_eq!(found.recv_timeout(TIMEOUT).expect("the miner finds a nonce").job, 2);
        miner.set_job(Some(job(3, IMPOSSIBLE)));
        miner.set_job(None);
        miner.set_job(Some(job(4, EASY)));
        assert_eq!(found.recv_timeout(TIMEOUT).expect("the miner finds a nonce").job, 4);
    }

    #[test]
    fn a_paused_miner_resumes_with_the_current_job() {
        let (miner, found) = miner(2, 10_000_000);
        miner.set_job(Some(job(1, IMPOSSIBLE)));
        miner.set_paused(true);
        miner.set_job(Some(job(2, EASY)));
        let before = miner.hashes_total();
        miner.set_paused(false);
        assert_eq!(found.recv_timeout(TIMEOUT).expect("the miner finds a nonce").job, 2);
        assert!(miner.hashes_total() > before);
        miner.set_paused(true);
        miner.set_job(Some(job(3, EASY)));
        // This joins the threads, so that the channel has everything that they find.
        drop(miner);
        assert_eq!(found.try_iter().count(), 0);
    }

    #[test]
    fn a_job_that_is_set_during_on_found_is_mined_next() {
        let (found_sender, found) = channel();
        let (go_sender, go) = channel::<()>();
        let go = Mutex::new(go);
        let miner = Miner::start(1, 10_000_000, 0, move |found| {
            let _ = found_sender.send(found);
            // Blocks the only thread until the test has set another job.
            let _ = go.lock().expect("no other thread locks it").recv();
        });
        miner.set_job(Some(job(1, EASY)));
        assert_eq!(found.recv_timeout(TIMEOUT).expect("the miner finds a nonce").job, 1);
        miner.set_job(Some(job(2, EASY)));
        go_sender.send(()).expect("the thread waits");
        assert_eq!(found.recv_timeout(TIMEOUT).expect("the miner finds a nonce").job, 2);
        go_sender.send(()).expect("the thread waits");
    }

    #[test]
    fn no_nonce_is_tried_twice() {
        let (miner, found) = miner(1, 10_000_000);
        for expected in 1000..1010 {
            miner.set_job(Some(job(1, EASY)));
            assert_eq!(
                found.recv_timeout(TIMEOUT).expect("the miner finds a nonce").nonce,
                expected
            );
        }
        drop(miner);
    }

    #[test]
    fn without_hash_rate_or_threads_nothing_runs() {
        for (threads, hash_rate) in [(0, 1000), (4, 0)] {
            let (miner, found) = miner(threads, hash_rate);
            miner.set_job(Some(job(1, EASY)));
            assert_eq!(miner.threads.len(), 0);
            assert_eq!(miner.hashes_total(), 0);
            assert_eq!(miner.hash_rate(), 0);
            drop(miner);
            assert_eq!(found.try_iter().count(), 0);
        }
    }

    #[test]
    fn the_whole_hash_rate_is_divided_between_the_threads() {
        let shares =
            |threads, rate| plans(threads, rate, 5).map(|plan| plan.hash_rate).collect::<Vec<_>>();
        assert_eq!(shares(3, 11), [4, 4, 3]);
        assert_eq!(shares(4, 2), [1, 1]);
        assert_eq!(shares(1, u64::MAX), [u64::MAX]);
        let nonces: Vec<u64> = plans(2, 2, u64::MAX).map(|plan| plan.nonce_first).collect();
        assert_eq!(nonces, [u64::MAX, u64::MAX / 2 - 1]);
    }

    #[test]
    fn a_miner_stops_while_it_searches_and_while_it_waits() {
        let (grinding, _found) = miner(2, u64::MAX);
        grinding.set_job(Some(job(1, IMPOSSIBLE)));
        drop(grinding);
        // With one hash per second, the thread is waiting for its budget.
        let (sleeping, _found) = miner(1, 1);
        sleeping.set_job(Some(job(1, IMPOSSIBLE)));
        drop(sleeping);
        let (idle, _found) = miner(1, 1000);
        drop(idle);
    }
}
