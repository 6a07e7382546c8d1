//! Opens the page in the user's browser.

use std::ffi::OsStr;
use std::io::{self, Write as _};
use std::process::Stdio;

use maud::{DOCTYPE, html};
use synod_view::Server;
use tempfile::NamedTempFile;

use crate::shell::write_remark;

/// Opens the page at a `fragment` of its address, if this is a desktop.
///
/// Every user can read a process's arguments, so for a secret address the browser gets a private
/// file that redirects to it. Keep the returned file while the page is served.
pub(in crate::cli) fn open(server: &Server, fragment: &str) -> Option<NamedTempFile> {
    let has_display =
        ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some());
    if !cfg!(target_os = "macos") && !has_display {
        return None;
    }
    let url = server.url() + fragment;
    if !server.has_secret_url() {
        start_browser(url.as_ref());
        return None;
    }
    match write_redirect(&url) {
        Ok(file) => {
            start_browser(file.path().as_ref());
            Some(file)
        }
        Err(error) => {
            let warning = format!("cannot start the browser: {error}; open the address yourself");
            write_remark("warning", &warning);
            None
        }
    }
}

/// Writes a temporary page that leads to `url`. Only its owner can read it.
fn write_redirect(url: &str) -> io::Result<NamedTempFile> {
    let page = html! {
        (DOCTYPE)
        meta charset="utf-8";
        meta http-equiv="refresh" content={ "0; url=" (url) };
        title { "synod" }
        a href=(url) { "Open the live page" }
    };
    let mut file = tempfile::Builder::new().prefix("synod-page-").suffix(".html").tempfile()?;
    file.write_all(page.into_string().as_bytes())?;
    Ok(file)
}

/// The address has been printed, so the page can be opened even if this fails.
fn start_browser(target: &OsStr) {
    let opener = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let _ = tokio::process::Command::new(opener)
        .arg(target)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn();
}
