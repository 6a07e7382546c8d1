//! Reads the URL of a repository from git's file `FETCH_HEAD`, for `build.rs`.

/// Returns the URL in the text of a `FETCH_HEAD`, without the parts that can hold credentials: the
/// user, the password, the query and the fragment.
pub(crate) fn url(fetch_head: &str) -> Option<String> {
    // The last field is the URL, or a description such as `branch 'main' of URL`. Neither the name
    // of a branch nor a URL from cargo has a space.
    let url = fetch_head.lines().next()?.split_whitespace().last()?;
    let (scheme, rest) = url.split_once("://")?;
    let rest = rest.split(['?', '#']).next()?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = authority.rsplit('@').next()?;
    Some(format!("{scheme}://{host}{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_is_found_after_a_fetch_of_the_head_a_branch_or_all_references() {
        for text in [
            "023c37f\t\tfile:///src/synod\n",
            "023c37f\t\tbranch 'main' of file:///src/synod\n",
            "023c37f\tnot-for-merge\ttag 'v1' of file:///src/synod\n023c37f\t\tfile:///src/synod\n",
        ] {
            assert_eq!(url(text).as_deref(), Some("file:///src/synod"), "{text}");
        }
        assert_eq!(url(""), None);
        assert_eq!(url("023c37f\t\t/src/synod\n"), None);
    }

    #[test]
    fn credentials_are_left_out() {
        for fetched in [
            "https://alice:secret@example.org:8443/a@b.git",
            "https://secret@example.org:8443/a@b.git",
            "https://example.org:8443/a@b.git?token=secret",
        ] {
            let found = url(&format!("023c37f\t\t{fetched}\n"));
            assert_eq!(found.as_deref(), Some("https://example.org:8443/a@b.git"));
        }
    }
}
