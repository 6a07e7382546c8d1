//! Ends the requests of a stopped load.

use std::time::Duration;

use tokio::sync::watch;

/// Awaits `requests`, but gives up a second after `stop` has become true. A paused node would
/// otherwise delay the end by the timeout of each request.
pub async fn unless_stopped<T>(
    requests: impl Future<Output = T>,
    mut stop: watch::Receiver<bool>,
) -> Option<T> {
    let stopped = async {
        // The sender is gone only if the load was cancelled.
        let _ = stop.wait_for(|stop| *stop).await;
        tokio::time::sleep(STOP_GRACE).await;
    };
    tokio::select! {
        biased;
        answer = requests => Some(answer),
        () = stopped => None,
    }
}

/// How long a stopped load still waits for answers.
const STOP_GRACE: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn a_stopped_load_takes_the_answers_that_come_and_gives_up_the_others() {
        let (_sender, stop) = watch::channel(true);
        assert_eq!(unless_stopped(ready(7), stop.clone()).await, Some(7));
        let unanswered = unless_stopped(pending::<()>(), stop).await;
        assert_eq!(unanswered, None);
    }
}
