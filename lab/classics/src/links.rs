//! Protocols that make lossy links reliable.

mod perfect_links;
mod rpc;

use crate::setup::Setup;

pub(crate) const ALL: &[&crate::Classic] = &[&perfect_links::CLASSIC, &rpc::CLASSIC];

/// Names the faults of a run under which sending again and again does not get a message through in
/// time.
pub(crate) fn unfair(setup: &Setup) -> Option<&'static str> {
    let is_cut_for_good = setup.faults.partitions.iter().any(|it| it.lasts.is_none());
    let cut = is_cut_for_good.then_some("partitions that never heal");
    cut.or((setup.faults.loss > 0.5).then_some("a loss of more than half"))
}

#[cfg(test)]
mod tests {
    use crate::{Setup, SetupError, find};

    /// What is seen in a run with these parameters, in which each message takes 5 ms.
    fn seen(name: &str, params: &[&str]) -> Result<String, SetupError> {
        let mut options = vec![("delay", "5ms")];
        options.extend(params.iter().map(|param| ("set", *param)));
        let setup = Setup::new(find(name).expect("a classic"), 1, false, &options)?;
        Ok(setup.show().finding.map_or_else(|violation| violation, |seen| seen.text))
    }

    #[test]
    fn each_loss_of_ones_own_costs_one_more_transmission() {
        assert_eq!(
            seen("perfect-links", &["messages=2", "lose=data:1,data:1,ack:2"]).as_deref(),
            Ok("5 transmissions of 2 messages, and each is delivered once")
        );
        let error = seen("perfect-links", &["lose=ack:5"]).expect_err("there are four messages");
        assert!(error.to_string().contains("`ack:5` is wrong"), "{error}");
    }

    #[test]
    fn values_of_ones_own_are_appended_twice_only_without_stored_results() {
        // Each call is repeated once, before its result arrives.
        let calls = |results| seen("rpc", &["values=7,4", "timeout=8", results]);
        assert_eq!(
            calls("results=stored").as_deref(),
            Ok("despite 2 repetitions, each call is executed once: the list is [7, 4]")
        );
        assert_eq!(
            calls("results=forgotten").as_deref(),
            Ok("call 1 of p1 is executed twice: the list is [7, 7]")
        );
    }
}
