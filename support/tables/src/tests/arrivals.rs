//! Files with the times of arrivals.

use super::Reading;
use crate::arrivals::read;
use crate::{Choices, TableError};

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    read(text, Choices::NONE, 100, 1e6).map(|times| (format!("{:?}", times.nanos), times.warnings))
}

fn millis(text: &str) -> Vec<u64> {
    let times =
        read(text, Choices::NONE, 10, 1e6).unwrap_or_else(|error| panic!("{text:?}: {error}"));
    times.nanos.iter().map(|nanos| nanos / 1_000_000).collect()
}

#[test]
fn times_are_the_same_however_they_are_written() {
    for text in [
        "0\n1.5\n1.5\n120\n",
        "120\n\n1.5\n0\n1.5",
        "\u{feff}time\r\n0\r\n1,5\r\n1,5\r\n120\r\n",
        "0 s\n1500 ms\n1.5s\n2 min\n",
        "# made by hand\nTime (ms)\n0\n1500\n1500\n120000\n",
        "arrival_time_ms\n0\n1500\n1500\n120000\n",
        "minutes\n0\n0.025\n0.025\n2\n",
        "time, s\n0\n1,5\n1,5\n120\n",
        "time\nms\n0\n1500\n1500\n120000\n",
        "id,time_ms\n1,0\n2,1500\n3,1500\n4,120000\n",
        ",time\n0,0.0\n1,1.5\n2,1.5\n3,120.0\n",
        "Arrivals of March\nuser;time\nann;0\nbob;1,5\nann;1,5\nbob;120\n",
        "0,ann\n1.5,bob\n1.5,ann\n120,bob\n",
        "1700000000.25\n1700000001.75\n1700000001.75\n1700000120.25\n",
        "timestamp\n1700000120000\n1700000000000\n1700000001500\n1700000001500\n",
        "1700000000000000000\n1700000001500000000\n1700000001500000000\n1700000120000000000\n",
    ] {
        assert_eq!(millis(text), [0, 1_500, 1_500, 120_000], "{text:?}");
    }
    assert_eq!(millis("1\n1.125\n2\n"), [1_000, 1_125, 2_000]);
    assert_eq!(millis("id,time\n1,5\n2,7\n"), [5_000, 7_000]);
}

#[test]
fn what_is_no_time_is_refused_with_its_line() {
    for (text, expected) in [
        ("", "line 1: no time"),
        ("time\n", "line 1: no time"),
        ("1\n2\nsoon\n", "line 3: expected a time of at least 0"),
        ("1\n-2\n", "line 2: expected a time of at least 0"),
        ("time\n2024-03-01T10:00:00Z\n", "line 2: expected a time of at least 0"),
        ("1\n1,290\n", "line 2: `1,290` can be 1290 or 1.29"),
        ("1;5\n2;7\n", "line 1: `time` can be column 1 or 2"),
        ("size\n5\n7\n", "line 1: expected a column called `time`"),
        ("tps\n5\n7\n", "line 1: expected a column called `time`"),
        ("id,response_time\n1,7\n", "line 1: expected a column called `time`"),
        ("1,2024-03-01\n2,2024-03-02\n", "line 1: `time` can be column 1 or 2"),
        ("date,foo\n2024-03-01,7\n", "line 1: expected a column called `time`"),
        ("time,tps\n0,2M\n", "line 2: expected a rate from 0 to 1000000 tx/s"),
        ("time,tps\n0,5\n0,7\n", "line 3: line 2 has a rate for this time, too"),
        ("gap_ms\n5\n5\n", "line 1: `gap_ms` names the gaps between arrivals"),
        ("1\n1e30\n", "line 2: `1e30` is more than 500 years"),
        ("1\n2\n3\n4\n", "line 4: a file has at most 3 times"),
    ] {
        let error = read(text, Choices::NONE, 3, 1e6).expect_err(text).to_string();
        assert!(error.starts_with(expected), "{text:?}: {error}");
    }
}

#[test]
fn a_table_of_rates_has_a_rate_for_each_time() {
    for text in [
        "time,tps\n0,19800\n60,115\n",
        "# time,tps\n0,19800\n60,115\n",
        "second,tx/s\n60,115\n0,19.8k\n",
        "arrival_rate;minute\n19800;0\n115,0;1\n",
        "timestamp requests_per_second\n1700000000 19800\n1700000060 115\n",
    ] {
        let times = read(text, Choices::NONE, 2, 1e6).expect(text);
        assert_eq!(times.nanos, [0, 60_000_000_000], "{text:?}");
        assert_eq!(times.rates, Some(vec![19_800.0, 115.0]), "{text:?}");
    }
}

#[test]
fn a_column_that_may_have_rates_is_refused_until_the_user_says_so() {
    for text in ["time,count\n1,20", "time,tx_per_minute\n1,20", "time,amount,rate\n1,5,20"] {
        let rates = |name| read(text, Choices::split(name).1, 3, 1e6).map(|times| times.rates);
        assert!(rates("").is_err_and(|error| error.reason.contains("rate=none")), "{text:?}");
        assert_eq!(rates("#rate=none"), Ok(None));
    }
}
