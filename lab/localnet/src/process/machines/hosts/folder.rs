//! A host's `folder=`, in which `$NAME` and `${NAME}` stand for variables of that machine.

/// Splits a folder's path into the parts that `launch.sh` joins: literal text alternating with
/// variable names. The last part is literal text.
pub(crate) fn split(folder: &str) -> Result<Vec<&str>, String> {
    let refuse = |reason: &str| format!("folder={folder:?}: {reason}");
    if folder.contains(char::is_control) {
        return Err(refuse("it has a control character"));
    }
    if folder.contains('`') || folder.contains("$(") {
        return Err(refuse("no command is run; use a variable, such as $USER"));
    }
    let mut parts = Vec::new();
    let mut start = 0;
    for (at, _) in folder.match_indices('$') {
        let rest = &folder[at + 1..];
        let braced = rest.strip_prefix('{');
        let inner = braced.unwrap_or(rest);
        let after = inner.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '_');
        let name = &inner[..inner.len() - after.len()];
        let after = match braced {
            Some(_) => after.strip_prefix('}').filter(|_| !name.is_empty()),
            // As in a shell, this dollar sign is text.
            None if name.is_empty() => continue,
            None => Some(after),
        };
        let after = after.ok_or_else(|| refuse("a variable is written as $NAME or ${NAME}"))?;
        parts.extend([&folder[start..at], name]);
        start = folder.len() - after.len();
    }
    parts.push(&folder[start..]);
    let begins_with_variable = parts.len() > 1 && parts[0].is_empty();
    if !folder.starts_with('/') && !begins_with_variable {
        return Err(refuse("it must begin with / or with a variable, such as $HOME"));
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_found_as_a_shell_finds_them() {
        let cases: [(&str, &[&str]); 4] = [
            ("/scratch", &["/scratch"]),
            ("/scratch/$USER/synod", &["/scratch/", "USER", "/synod"]),
            ("$SCRATCH${USER}_1", &["", "SCRATCH", "", "USER", "_1"]),
            ("/mnt/share$/$A", &["/mnt/share$/", "A", ""]),
        ];
        for (folder, expected) in cases {
            assert_eq!(split(folder).expect(folder), expected);
        }
    }
}
