use super::{Reading, assert_alike, assert_refused};
use crate::names::normalised;
use crate::{Choices, TableError, latencies};

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    let all = latencies::read(text, Choices::NONE, &[])?;
    let places = || 0..all.names.len();
    let row = |from| places().map(|to| all.between(from, to)).collect::<Vec<_>>();
    let rows: Vec<_> = places().map(|from| (normalised(&all.names[from]), row(from))).collect();
    Ok((format!("{rows:?}"), all.warnings))
}

#[test]
fn all_forms_of_the_same_measurements_read_alike() {
    let plain = ",a,b,c\na,0,80.5,30\nb,90,0,\nc,,50,0\n";
    let all = latencies::read(plain, Choices::NONE, &[]).expect("a table");
    let latencies =
        [(0, 0), (0, 1), (1, 0), (2, 0), (1, 2)].map(|(from, to)| all.between(from, to));
    assert_eq!(latencies, [0.0, 80.5, 90.0, 30.0, 50.0].map(Some));
    let cases = [
        ("# Ours\nfrom, a, b, c,\n\"a\",-,80.5 ms,30,\n\nC,NA,50,0,\nb,90,0,0,\n", ""),
        ("a\tb\tc\n0\t80.5\t30\n90\t0\n-\t50\t0\n", ""),
        ("   a    b  c\na  0 80.5 30\nb 90    0  ?\nc  ?   50  0\n", ""),
        ("\"a\" \"b\" \"c\"\n\"a\" 0 80.5 30\n\"b\" 90 0 NA\n\"c\" NA 50 0", ""),
        ("a,0,80.5,30\nb,90,0\nc,,50\n", ""),
        ("a,b,,80.5\nb,a,,90\na,c,,30\nc,b,,50\n", ""),
        ("ms,,a,b,c\na,,0,80.5,30\nb,,90,0,\nc,,,50,0\n", ""),
        ("RTT (s),a,b,c\na,0,.0805,0.03\nb,0.09,0,\nc,,50 ms,0", ""),
        (
            "US sites,a,b,c,Mean\na,0,80.5,30,55\nb,90,0,,90\nc,,50,0,50",
            "column `Mean` is not used",
        ),
        ("source,target,rtt\na,b,80.5\nb,a,90\na,c,30\nc,b,50\nb,c,\n", ""),
        (
            "Our offices, May\nms,,to,from\n80.5,,b,a\n90,,a,b\n30,,c,a\n50,,b,c\n",
            "line 1 is skipped as a title: `Our offices, May`",
        ),
        ("a b 80,5\nb a 90\na c 30\nc b 50\n", ""),
        (",city_a,city_b,ms\n0,a,b,80.5\n1,b,a,90\n2,a,c,30\n3,c,b,50", ""),
        (
            r#"{"data": {"c": {"b": 50}, "a": {"b": 80.5, "c": 30}, "b": {"a": "90", "c": null}}}"#,
            "",
        ),
        (
            r#"{"unit": "ms", "data": {"a": {"b": 80.5, "c": 30}, "b": {"a": 90}, "c": {"b": 50}}}"#,
            "only `data` is used, not `unit`",
        ),
    ];
    assert_alike(reading, plain, &cases);
}

#[test]
fn the_header_names_the_column_and_its_unit() {
    let cases = [
        ("src,dst,samples,rtt_ms\na,b,20,1290", "column `samples` is not used"),
        ("from,to,distance_km,latency\na,b,5200,1290", "column `distance_km` is not used"),
        ("from,to,min,avg,max\na,b,1,1290,2000", "columns `min` and `max` are not used"),
        ("date,src_id,dst_id,avg_rtt_ms\n2026-01-01,a,b,1290", "column `date` is not used"),
        ("provider,site1,site2,rtt\nours,a,b,1290", "column `provider` is not used"),
        ("a;b;1290;20", "column 4 is not used"),
        ("from,to,rtt_s\na,b,1.29", ""),
        ("from;to;rtt_s\na;b;1,290", ""),
        ("From,To,Delay (µs)\na,b,\"1,290,000\"", ""),
        ("from,to,latencyNs\na,b,1290000000", ""),
        ("from,to,rtt\n,,[s]\na,b,1.29", ""),
        ("# from to rtt_s\na b 1.29", ""),
        ("from,to,ms\na,b,1.29 s", ""),
    ];
    assert_alike(reading, "a,b,1290", &cases);
}

#[test]
fn other_numbers_show_what_a_mark_before_three_digits_is() {
    let decimals = [
        ("a,b,1.290\na,c,30", ""),
        ("a\tb\t1.290\na\tc\t30.000", ""),
        ("a;b;1,290\na;c;30,0", ""),
        ("a;b;1.290\na;c;30.0", ""),
    ];
    assert_alike(reading, "a,b,1.29\na,c,30", &decimals);
    assert_alike(reading, "a,b,1290\na,c,3000.5", &[("a;b;1.290\na;c;3.000,5", "")]);
    assert_alike(reading, "a,b,1.29\na,c,112.5", &[("a;b;1,290\na;c;112,500", "")]);
}

#[test]
fn places_may_have_numbers_or_no_names() {
    let cases = [
        ("0,100,200\n100,0,300\n200,300,0", ""),
        ("0,1,2\n0,100,200\n100,0,300\n200,300,0", ""),
        (",0,1,2\n0,0,100,200\n1,100,0,300\n2,200,300,0", ""),
        ("id,0,1,2\n0,0,100,200\n1,100,0,300\n2,200,300,0", ""),
        ("  0 1 2\n0 0 100 200\n1 100 0 300\n2 200 300 0", ""),
        ("node1,node2,rtt\n0,1,100\n0,2,200\n1,2,300", ""),
        ("0,1,100\n0,2,200\n1,2,300\n1,0,100\n2,0,200", ""),
    ];
    assert_alike(reading, "from,to,ms\n0,1,100\n0,2,200\n1,2,300", &cases);
    for (text, names) in [
        ("node1,node2\nnode1,0,80\nnode2,80,0", ["node1", "node2"]),
        ("node1,node2\n0,80\n80,0", ["node1", "node2"]),
        ("EU,NA,80\nNA,EU,80", ["EU", "NA"]),
        ("from,src,dst\nsrc,0,80\ndst,80,0", ["src", "dst"]),
        (",s,t\ns,,\nt,80,", ["s", "t"]),
        ("10.100.100.101,10.100.100.102,80", ["10.100.100.101", "10.100.100.102"]),
    ] {
        let all = latencies::read(text, Choices::NONE, &[]).expect(text);
        assert_eq!((all.between(0, 1), all.names), (Some(80.0), names.map(String::from).into()));
    }
}

#[test]
fn numbers_below_many_titles_cause_no_panic() {
    assert!(reading(&("A title\n".repeat(39) + "5,6\n7,8\n9,1")).is_err());
}

#[test]
fn cells_that_have_slipped_onto_the_diagonal_cause_a_warning() {
    let (_, warnings) = reading(",a,b\na,80,5\nb,5,0").expect("a table");
    let expected = "the latency within `a` is longer than to any other place; check its line";
    assert_eq!(warnings, [expected]);
}

#[test]
fn an_error_names_its_line_and_its_cause() {
    let cases = [
        (",a,b\na,0,1\nb,1,x", "line 3: from b to b: expected 0 to 60000 milliseconds, got `x`"),
        (",a,b\na,0,-1\nb,1,0", "line 2: from a to b: expected 0 to 60000 milliseconds"),
        ("from,to,s\na,b,61", "line 2: from a to b: expected 0 to 60000 milliseconds"),
        ("# ms\r\n\r\n,a,b\r\na,0,#N/A\r\nc,1,0", "line 5: no column is called `c`"),
        (",a,b\na,0,1\nb,1,0\nTotal,1,1", "line 4: this is the total"),
        (",a,A\na,0,1\na,1,0", "line 1: `A` is named twice"),
        (",a,b\na,0,1,2\nb,1,0", "line 2: expected 2 latencies, got 3"),
        ("  a b c\na 0 1 2\nb   0 3\nc     0", "line 4: expected 3 latencies, got 1; they can be"),
        ("a,b,1\na,b,2", "line 2: from a to b: a second latency"),
        ("a,b,1\nb,c,1\nTotal,,2", "line 3: expected two names and a latency"),
        ("a,b,1\n#REF!,c,1", "line 2: expected the name of a place, got `#REF!`"),
        ("from,to,ms\na,b,1,290", "line 2: expected 3 columns"),
        ("a,b,\"1,290\"", "line 1: from a to b: `1,290` can be 1290 or 1.29"),
        ("a;b;1.290\na;c;30,5", "line 1: from a to b: `1.290` can be 1290 or 1.29"),
        ("from,to,samples\na,b,20", "line 1: expected a column called `latency`"),
        ("from,to,rtt,avg\na,b,2,1", "line 1: `latency` can be column `rtt` or `avg`"),
        ("from,to,Dauer\na,b,12", "line 1: expected a column called `latency`"),
        ("from,to,latency (min)\na,b,12", "line 1: expected a column called `latency`"),
        ("a,b,80,5", "line 1: expected 3 columns"),
        ("a b 1.2 s", "line 1: expected 3 columns"),
        (",10,20\n10,,5\n20,5,", "line 1: `,10,20` can be the numbers of places"),
        (
            "Delays in seconds\na,b,1",
            "line 1: the latencies can be in milliseconds, or in the unit",
        ),
        ("0,1,100\n0,2,200\n1,2,300", "line 1: `0,1,100` can be the top of a square table, or of"),
        ("0,1,2\n0,1,9\n0,2,8\n1,2,7", "line 1: `0,1,2` can be the numbers of places, or a line"),
        (
            ",80,30\n80,,50\n30,50,",
            "line 1: `,80,30` can be the numbers of places, or the latencies",
        ),
        ("[1, 2]", "line 1: invalid type: sequence, expected JSON such as"),
        ("{\"a\": {\"b\": 1,\n\"b\": 2}}", "line 2: from a to b: a second latency"),
        ("{\"data\": {", "line 1: invalid JSON: EOF while parsing"),
        ("// ours\n{}", "line 1: invalid JSON: expected value"),
        ("", "line 1: no latency"),
        ("a", "line 1: no latency"),
    ];
    assert_refused(reading, &cases);
}

#[test]
fn of_many_places_only_the_first_and_the_wanted_ones_are_kept() {
    let pairs = |count| (1..count).map(|to| format!("p299,p{to},{to}\n")).collect::<String>();
    assert!(reading(&pairs(255)).is_ok());
    assert_refused(reading, &[(&pairs(300), "line 255: there are more than 255 places; choose")]);
    let names = || (0..300).map(|place| format!("p{place}"));
    let cells = (0..300).map(|to| format!(",{to}")).collect::<String>();
    let header = names().map(|name| format!(",{name}")).collect::<String>();
    let square = names().fold(header, |text, name| format!("{text}\n{name}{cells}"));
    let fields = (0..300).map(|to| format!("\"p{to}\": {to}")).collect::<Vec<_>>().join(",");
    for text in [pairs(300), square, format!("{{\"p299\": {{{fields}}}}}")] {
        let all = latencies::read(&text, Choices::NONE, &["P299".into(), "p280".into()])
            .expect("a table");
        let [from, to] = ["p299", "p280"].map(|name| all.find(name).expect("it is wanted"));
        assert_eq!(all.between(from, to), Some(280.0));
        assert!(all.has_more && all.names.len() <= 257, "{:?}", all.names);
    }
}

#[test]
fn a_mark_is_decimal_if_the_other_reading_is_absurd() {
    let cases = [
        ("a;b;12.345", ""),
        ("from;to;ms\na;b;12,345", ""),
        ("a b 12,345", ""),
        ("a,b,\"12,345\"", ""),
        (";a;b\na;0;12.345\nb;12.345;0", ""),
        (r#"{"a": {"b": "12,345"}}"#, ""),
    ];
    assert_alike(reading, "a,b,12.345", &cases);
}

#[test]
fn a_number_with_two_readings_is_refused_until_the_decimal_mark_is_chosen() {
    for text in ["from;to;rtt_ms\na;b;1.290\na;c;112", "a\tb\t1.290\na\tc\t112"] {
        let read = |name| latencies::read(text, Choices::split(name).1, &[]);
        let error = read("").expect_err(text).reason;
        assert!(error.contains("`#decimal=comma` behind the path for 1290"), "{error}");
        assert_eq!(read("#decimal=comma").map(|all| all.between(0, 1)), Ok(Some(1290.0)));
        assert_eq!(read("#decimal=point").map(|all| all.between(0, 1)), Ok(Some(1.29)));
    }
}

#[test]
fn places_that_are_called_like_the_ends_of_a_link_stay_places() {
    let all = latencies::read("node1,node2,node3\n0,5,6\n5,0,7\n6,7,0", Choices::NONE, &[]);
    assert_eq!(all.map(|all| all.between(1, 2)), Ok(Some(7.0)));
}
