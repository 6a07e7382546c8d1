use super::{Reading, assert_alike, assert_refused};
use crate::{Choices, TableError, history};

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    let mut all = history::read(text, Choices::NONE, 10)?;
    all.calls.iter_mut().for_each(|call| call.line = 0);
    Ok((format!("{:?} {:?} {}", all.calls, all.failed_writes, all.origin), all.warnings))
}

#[test]
fn tables_as_people_save_them_read_alike() {
    let cases = [
        ("Client;Op;Start;End;Key;Value\na;PUT;0;1,5;x;1\n;;;;;\nb;Get;2;3;x;nil", ""),
        ("# two clients,\"unclosed\n\"a\"\tW\tx\t1\t0\t1.5\nb\tR\tx\tnull\t2\t3", ""),
        ("a   w  x 1 0 1.5  \n  b r  x - 2   3", ""),
        ("client_id,op,key,value,start_ms,End time (s)\na,w,x,1,0,.0015\nb,r,x,,2,3 ms", ""),
        ("# key value process op begin end\nx 1 a w 0 1.5\nx NA b r 2 3", ""),
        ("client,type,key,value,start_time,end_time\na,w,x,1,0,1.5\nb,r,x,,2,3", ""),
    ];
    assert_alike(reading, "a w x 1 0 1.5\nb r x - 2 3", &cases);
}

#[test]
fn a_failed_call_is_dropped_and_a_write_whose_outcome_is_unknown_has_no_end() {
    let plain = "a w x 1 0 1 ok\na w x 2 2 3 fail\nb w x 3 0 - ok";
    let all = history::read(plain, Choices::NONE, 10).expect("a history");
    assert_eq!(all.calls.iter().map(|call| call.end).collect::<Vec<_>>(), [1.0, f64::INFINITY]);
    assert_eq!(all.failed_writes, [("x".to_owned(), "2".to_owned())].into());
    let cases = [
        (
            "process type f key value start end\na :ok :write x 1 0 1\na :fail :write x 2 2 3\n\
             b :info :write x 3 0 9\nc :info :read x 3 0 9\nd :fail :read x 7 0 9",
            "",
        ),
        ("a,w,x,1,0,1,\na,w,x,2,,,FAILED\nb,w,x,3,0,9,timeout", ""),
        ("process,op,key,value,begin,end,success\na,w,x,1,0,1,1\na,w,x,2,2,3,0\nb,w,x,3,0,,1", ""),
        ("client,op,key,value,begin,end,failed\na,w,x,1,0,1,no\na,w,x,2,2,3,TRUE\nb,w,x,3,0,,", ""),
    ];
    assert_alike(reading, plain, &cases);
}

#[test]
fn times_and_values_keep_all_their_digits() {
    for (text, origin, expected) in [
        ("a w x 1 1700000000000000010 1700000000000000011", 1_700_000_000_000_000_010, [0.0, 1.0]),
        ("a w x 1 1700000000.000000001 1700000000.000000002", 1_700_000_000, [1e-9, 2e-9]),
        ("a w x 1 1700000000001 1700000000002", 0, [1_700_000_000_001.0, 1_700_000_000_002.0]),
        ("a w x 1 1 1.000000000000000000000000001", 0, [1.0, 1.0_f64.next_up()]),
    ] {
        let all = history::read(text, Choices::NONE, 10).expect(text);
        assert_eq!((all.origin, [all.calls[0].begin, all.calls[0].end]), (origin, expected));
    }
    let text = "a w x 123456789012345678901 0 1\nb r x 123456789012345678902 0 1\n\
                c w y NA 0 1\nd r y NA 0 1";
    let calls = history::read(text, Choices::NONE, 10).expect(text).calls;
    let values: Vec<String> = calls.into_iter().filter_map(|call| call.value).collect();
    assert_eq!(values, ["123456789012345678901", "123456789012345678902", "NA", "NA"]);
}

#[test]
fn errors_name_the_line_and_the_cause() {
    let cases = [
        ("a w x 1 0 1\n\n\nb cas x 1 2 3", "line 4: the operation is `cas`"),
        ("a,swap,x,1,0,1", "line 1: the operation is `swap`"),
        ("a w x 1 noon 1", "line 1: the time is `noon`"),
        ("a w x 1 0 1e39", "line 1: `1e39` has more than 38 digits"),
        ("a w x 1 0 1\nb r x  2 3", "line 2: too few cells"),
        ("a w x 1 0 1\nprocess op key value begin end", "line 2: the operation is `op`"),
        ("process op key value time\na w x 1 0", "line 1: expected a column called `begin`"),
        ("a;w;x;1;900;1,200", "line 1: `1,200` can be 1200 or 1.2"),
        ("a;w;x;1;900;950,5\nb;r;x;1;1.200;1.400", "line 2: `1.200` can be 1200 or 1.2"),
        ("a w x 1 2 1", "line 1: it ends at 1, before it begins at 2"),
        ("a w x - 0 1", "line 1: a write needs a value"),
        ("a w x 1 0 1 ok\na w x 2 2 3 invoke", "line 2: the status is `invoke`; write `ok`"),
        (&("a r x - 0 0\n".repeat(11) + "never read"), "line 11: a history has at most 10"),
    ];
    assert_refused(reading, &cases);
}

#[test]
fn what_has_two_readings_is_refused() {
    let cases = [
        ("a;w;x;1;0;1.125\nb;r;x;-;2;3", "line 1: `1.125` can be 1125 or 1.125"),
        ("a w x 1 0 1 ok\nb r x - 2 3 not_found", "line 2: the status is `not_found`"),
        ("a w x 1 0 1 error", "line 1: the status is `error`"),
        ("client op key value begin end status\na w x 1 0 1 500", "line 2: the status is `500`"),
        ("client op key value begin end end\na w x 1 0 1 9", "line 1: `end` can be column"),
        ("a,w,x,1,0,1\n,r,x,1,2,3", "line 2: the empty process can be"),
        ("a,w,x,1,0,1\nb,w,,1,2,3", "line 2: the empty key can be"),
        ("a w x 1 0 1\nb r x 1.0 2 3", "line 2: `1.0` can be the value `1`"),
        ("a w x 1 0 1\n#a r x 1 2 3", "line 2: `#a` can be a process or a comment"),
    ];
    assert_refused(reading, &cases);
}
