//! Tables that an earlier release read by a guess keep that reading.

use crate::former::{Kind, choices};
use crate::{Choices, TableError, arrivals, edges, latencies, stakes};

pub(super) fn of_all_kinds(text: &str) {
    for kind in [Kind::Arrivals, Kind::Edges, Kind::Latencies, Kind::Stakes] {
        choices(kind, text, Choices::NONE);
    }
}

/// The content of a table with these choices.
fn content(kind: Kind, text: &str, name: &str) -> Result<String, TableError> {
    let (_, choices) = Choices::split(name);
    Ok(match kind {
        Kind::Arrivals => {
            let times = arrivals::read(text, choices, 9, 1e6)?;
            format!("{:?} {:?}", times.nanos, times.rates)
        }
        Kind::Edges => format!("{:?}", edges::read(text, choices, 2_000, 9)?.links),
        Kind::Latencies => {
            let all = latencies::read(text, choices, &[])?;
            format!("{:?} {:?}", all.names, all.between(0, 1))
        }
        Kind::Stakes => format!("{:?}", stakes::read(text, choices, 9)?.stakes),
    })
}

/// Checks that each stored table has the content of `plain`.
fn assert_kept(kind: Kind, plain: &str, stored: &[&str]) {
    let expected = content(kind, plain, "");
    assert!(expected.is_ok(), "{expected:?}");
    let wrong = stored.iter().filter_map(|text| {
        let name = format!("#{}", choices(kind, text, Choices::NONE).join(","));
        let got = content(kind, text, &name);
        (got != expected).then(|| format!("{text:?} with {name}: {got:?}"))
    });
    assert_eq!(wrong.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn latencies_keep_their_columns_and_their_decimal_mark() {
    let stored = [
        "from,to,ms\na,b,1.29",
        "from;to;rtt_ms\na;b;1.290",
        "from;to;rtt_ms\na;b;1,290",
        ";a;b\na;0;1.290\nb;1.290;0",
        r#"{"a": {"b": "1,290"}}"#,
        "from,to,rtt,delay\na,b,1.29,6",
        "from,to,avg,my_ping\na,b,6,1.29",
        "from,to,note,weight\na,b,fast,1.29",
        "from,to,ping_64_bytes_s\na,b,0.00129",
        "source_office,target_office,Dauer\na,b,1.29",
        "date,here,there,rtt\n2026-01-01,a,b,1.29",
        ",one,other,ms\n0,a,b,1.29",
        "from;to;ms\na;b;1.29;20",
        "a,b,1.29,20",
    ];
    assert_kept(Kind::Latencies, "a,b,1.29", &stored);
    assert_kept(Kind::Latencies, "from,to,ms\n10,20,5", &[",10,20\n10,,5\n20,5,"]);
    let with_sum = ",a,Sum\na,0,5\nSum,5,0";
    assert_kept(Kind::Latencies, "a,Sum,5", &[with_sum]);
    let grouped = "a;b;1.290\na;c;3.000,5";
    assert_kept(Kind::Latencies, "a,b,1290\na,c,1", &[grouped]);
}

#[test]
fn edges_keep_their_columns() {
    let stored =
        ["0 1 7", "left,right\n0,1", ",x,y\n5,0,1", "id,from_peer_no,to_peer_no\n5,0,1", "0;1.000"];
    assert_kept(Kind::Edges, "0 1", &stored);
}

#[test]
fn arrivals_keep_their_times_and_rates() {
    let stored = [
        "0\n2",
        "zeit_ms\n0\n2000",
        "time,count\n0,5\n2,7",
        "time,arrival\n0,5\n2,7",
        "execution_time,price\n1700000000,5\n1700000002,7",
        "timestamp,amount,rate\n0,5,1.1\n2,7,1.2",
    ];
    assert_kept(Kind::Arrivals, "0\n2", &stored);
    assert_kept(Kind::Arrivals, "0\n0", &["time,rate\n0,5\n0,7"]);
    let rates = ["time,rate\n0,5\n2,7", "time,our_tps\n0,5\n2,7"];
    assert_kept(Kind::Arrivals, "time,tps\n0,5\n2,7", &rates);
}

#[test]
fn stakes_keep_their_column() {
    let stored = [
        "4\n1",
        "validator,self_stake\na,4\nb,1",
        "#\tName\tAmount\n1\ta\t4\n2\tb\t1",
        "weight,stake\n7,4\n8,1",
        "rank,balance\n1,4\n2,1",
        "1A,4\n1B,1",
        "Block 512\n4\n1",
        "name,stake\na,4\nTotal,1",
    ];
    assert_kept(Kind::Stakes, "4\n1", &stored);
    assert_kept(Kind::Stakes, "1500\n2300", &["validator stake\n1 500\n2 300"]);
}

#[test]
fn a_column_that_the_user_chose_stays() {
    let chosen = Choices::split("#latency=p90").1;
    let added = choices(Kind::Latencies, "from;to;rtt;p90\na;b;1;2.500", chosen);
    assert_eq!(added, ["source=from", "target=to", "decimal=point"]);
}
