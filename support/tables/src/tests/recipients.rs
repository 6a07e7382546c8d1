use super::Reading;
use crate::recipients::read;
use crate::{Choices, TableError};

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    let table = read(text, Choices::NONE, 10)?;
    let rows = Vec::from_iter(table.rows.iter().map(|row| (&row.to, row.units)));
    Ok((format!("{rows:?}"), table.warnings))
}

fn rows(text: &str) -> Result<Vec<(String, u64)>, String> {
    let table = read(text, Choices::NONE, 3).map_err(|error| error.to_string())?;
    Ok(table.rows.into_iter().map(|row| (row.to, row.units)).collect())
}

#[test]
fn tables_are_read_as_people_save_them() {
    let expected = vec![("bob".to_owned(), 200_000_000), ("carol".to_owned(), 325_000_000)];
    for text in [
        "bob,2\ncarol,3.25\n",
        "bob 2\ncarol   3.25",
        "Amount;Recipient\r\n2;bob\r\n3,25;carol\r\n;\r\n",
        "Payroll\n\nDepartment\tWallet\tAmount (coins)\nSales\tbob\t2\nIT\tcarol\t3.25\n",
        "bob,2 coins\ncarol,3.25\n",
        "from_address,to_address,amount\ndave,bob,2\nerin,carol,3.25",
        "Sender Address,Recipient,Amount\ndave,bob,2\nerin,carol,3.25",
        "from_wallet,receiver,amount\ndave,bob,2\nerin,carol,3.25",
    ] {
        assert_eq!(rows(text), Ok(expected.clone()), "{text}");
    }
}

#[test]
fn a_doubtful_row_is_refused_with_its_line() {
    for (text, line) in [
        ("bob,abc\ncarol,3\n", 1),
        ("bob,2\ncarol,-3\n", 2),
        ("bob,2\ncarol,0\n", 2),
        ("bob,2\ncarol,0.000000001\n", 2),
        ("bob,2\ncarol,\n", 2),
        ("a,1\nb,1\nc,1\nd,1\n", 4),
        ("to,amount\n", 1),
        ("bob,\ncarol,2\ndave,3\n", 1),
        ("bob 2\ncarol,3\ndave,4\n", 1),
        ("bob,2\ncarol,3,25\n", 2),
        ("bob,2 apples\ncarol,3\n", 1),
        ("dave,bob,2\nerin,carol,3\n", 1),
        ("from,amount\nbob,2\n", 1),
        ("to,amount (USD)\nbob,5\n", 1),
        ("to,amount ($)\nbob,5\n", 1),
        ("to,amount,note\nbob,1,\"a\ncarol,2,\"b\n", 2),
        ("to,amount (sat)\nbob,500\n", 1),
    ] {
        let error = rows(text).expect_err(text);
        assert!(error.starts_with(&format!("line {line}:")), "{text}: {error}");
    }
}

#[test]
fn two_columns_for_a_role_are_refused_with_the_way_to_choose() {
    let text = "name,wallet,amount\nB. Smith,bob,2";
    let expected = "line 1: `to` can be column `name` or `wallet`; choose one with `#to=COLUMN`";
    assert!(rows(text).is_err_and(|error| error.starts_with(expected)));
    let table = read(text, Choices::split("#to=wallet").1, 3).expect("the column is chosen");
    assert_eq!(table.rows[0].to, "bob");
}

#[test]
fn a_first_row_with_an_amount_is_no_header_whatever_its_wallet_is_called() {
    assert_eq!(rows("wallet,1\nbob,2").map(|rows| rows.len()), Ok(2));
}
