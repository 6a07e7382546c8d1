//! What storage systems promise, and how they keep it.

mod aurora;
mod cap;
mod concurrency_control;
mod cops;
mod memcache_leases;
mod script;
mod session_guarantees;
mod spanner;

pub(crate) const ALL: &[&crate::Classic] = &[
    &cap::CLASSIC,
    &session_guarantees::CLASSIC,
    &cops::CLASSIC,
    &memcache_leases::CLASSIC,
    &concurrency_control::CLASSIC,
    &spanner::CLASSIC,
    &aurora::CLASSIC,
];

#[cfg(test)]
pub(crate) mod tests {
    use crate::process::{liveness_violation, safety_violation};
    use crate::setup::{Setup, split};

    /// What the judge finds in the run with these options.
    pub(crate) fn seen(name: &str, options: &str) -> String {
        let classic = crate::find(name).expect("a classic");
        let finding = match Setup::new(classic, 1, false, &split(options)) {
            Ok(setup) => setup.show().finding,
            Err(error) => return format!("refused: {error}"),
        };
        let holds = safety_violation(&finding).or(liveness_violation(&finding)).is_none();
        let text = finding.map_or_else(|violation| violation, |seen| seen.text);
        format!("{}: {text}", if holds { "holds" } else { "fails" })
    }

    #[test]
    fn a_read_across_ones_own_partition_waits_or_is_stale() {
        let options = "--nodes 3 --set ops=write:p1,read:p2 --partition p2+forever --delay 10ms";
        assert_eq!(
            seen("cap", options),
            "holds: x is linearizable, but p2's read of x waits to the end; y always answers, but \
             is not linearizable: p1 writes y = 1 at 0; and yet, later, p2 reads y = nothing at 60"
        );
    }

    #[test]
    fn each_session_guarantee_needs_its_own_check() {
        for (guarantee, alice, bob, violation) in [
            ("read-your-writes", "write:p2,read:p3", "read:p3", "a read of alice misses a1"),
            ("monotonic-reads", "write:p2", "read:p2,read:p3", "a read of bob misses a1"),
            ("monotonic-writes", "write:p2,write:p3", "read:p2", "p3 has a2 without a1 before it"),
            (
                "writes-follow-reads",
                "write:p2",
                "read:p2,write:p3",
                "p3 has b2 without a1 before it",
            ),
        ] {
            let options = format!("--set alice={alice} --set bob={bob} --delay 10ms");
            assert!(seen("session-guarantees", &options).starts_with("holds"), "{guarantee}");
            assert_eq!(
                seen("session-guarantees", &format!("{options} --set without={guarantee}")),
                format!("fails: no {guarantee}: {violation}")
            );
        }
    }

    #[test]
    fn commit_wait_does_not_mend_an_error_beyond_epsilon() {
        let run =
            |error| seen("spanner", &format!("--set epsilon=7 --delay 1ms --set error={error}"));
        assert!(run(7).starts_with("holds"));
        assert_eq!(
            run(9),
            "fails: t2 begins after t1 has committed, but its timestamp 416.0 is not after 417.0"
        );
    }

    #[test]
    fn operations_and_quorums_that_cannot_be_are_refused() {
        let too_many = format!("--set ops={}", ["read:p1"; 41].join(","));
        for (name, options, expected) in [
            ("cap", "--set ops=read:p2", "read:NODE or write:NODE with one of p0, p1"),
            ("cap", &too_many, "at most 40 operations"),
            ("session-guarantees", "--set bob=read:alice", "with one of p2, p3"),
            ("cops", "--set alice=put:film", "get:KEY or put:KEY with one of photo, album"),
            ("aurora", "--set copies=3 --set w=4", "at most the 3 copies"),
        ] {
            let text = seen(name, options);
            assert!(text.starts_with("refused") && text.contains(expected), "{text}");
        }
    }
}
