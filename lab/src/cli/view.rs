//! `synod view`: the live page of the running network or of a recording.

pub(super) mod browser;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use serde_json::{Value, json};
use synod_localnet::folder::{files, ports};
use synod_text::escape;
use synod_view::{Feed, RealNetwork, Server, Source, recording};

use super::context::{Context, program};
use super::signals::wait_for_signal;
use crate::error::CommandError;
use crate::quote::quote;
use crate::shell::Shell;

/// `synod view`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod view                                # the network that runs
  synod view --record lesson.jsonl          # and keep what happens
  synod sim run partition --record run.jsonl
  synod view run.jsonl                      # play it
  synod view run.jsonl --export run.html    # one file that plays it anywhere

The page is served on this machine only, until Ctrl-C. On a desktop it opens in the browser.")]
pub(super) struct ViewArgs {
    /// A recording [default: the network in --dir]
    file: Option<PathBuf>,
    /// Write a page that plays the recording without synod to this file, and serve nothing
    #[arg(long, value_name = "HTML", requires = "file", conflicts_with_all = ["port", "no_open"])]
    export: Option<PathBuf>,
    /// Write what happens in the network to this file, until Ctrl-C or a reset
    #[arg(long, value_name = "FILE", conflicts_with = "file")]
    record: Option<PathBuf>,
    #[command(flatten)]
    page: PageArgs,
}

/// The options of a command that serves the page.
#[derive(Debug, Args)]
pub(super) struct PageArgs {
    /// The port of the page [default: any]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Print the page's address, but do not open it in a browser
    #[arg(long)]
    no_open: bool,
}

impl PageArgs {
    pub(super) const fn is_given(&self) -> bool {
        self.port.is_some() || self.no_open
    }
}

pub(super) async fn run(context: &Context, args: ViewArgs) -> Result<(), CommandError> {
    let Some(path) = &args.file else {
        // Fails with a hint if no node runs.
        context.reachable().await?;
        let network = real_network(context)?;
        let source = Source::Network(Arc::clone(&network));
        let record = args.record.as_deref().map(|path| (path, network.feed()));
        let showing = show(context.shell, source, &args.page, record);
        let Some((path, feed)) = record else { return showing.await };
        tokio::select! {
            biased;
            () = network.record() => {}
            shown = showing => return shown,
        }
        crate::shell::write_remark("note", "the network was reset, which ends the recording");
        return save(context.shell, path, feed);
    };
    let feed = recording::read(&files::read(path)?)
        .map_err(|source| CommandError::View { path: Some(path.clone()), source })?;
    let Some(page) = &args.export else {
        return show(context.shell, Source::Recording(feed), &args.page, None).await;
    };
    export(context.shell, page, &feed, json!({}))
}

/// Writes a page that plays the feed, and prints `result` with its path.
pub(super) fn export(
    shell: Shell,
    path: &Path,
    feed: &Feed,
    mut result: Value,
) -> Result<(), CommandError> {
    files::write(path, synod_view::export(feed).as_bytes())?;
    let page = path.display().to_string();
    result["page"] = json!(page);
    shell.result(&result, || {
        format!("wrote {}; it needs nothing but a browser", escape::line(&page))
    });
    Ok(())
}

/// The page's source for the network in the directory.
pub(super) fn real_network(context: &Context) -> Result<Arc<RealNetwork>, CommandError> {
    let dir = crate::suggestions::options();
    let line = move |arguments: &[OsString]| {
        format!("synod{dir} {}", arguments.iter().map(quote).collect::<Vec<_>>().join(" "))
    };
    Ok(RealNetwork::new(context.network()?, program()?, line))
}

/// Serves the page until a signal arrives, and then writes the feed in `record` to its file.
pub(super) async fn show(
    shell: Shell,
    source: Source,
    args: &PageArgs,
    record: Option<(&Path, &Feed)>,
) -> Result<(), CommandError> {
    record.map(|(path, _)| check_writable(path)).transpose()?;
    serve(shell, source, args, "").await?;
    record.map_or(Ok(()), |(path, feed)| save(shell, path, feed))
}

/// Serves the page until a signal arrives. The `fragment` of its address says what it shows first.
pub(super) async fn serve(
    shell: Shell,
    source: Source,
    args: &PageArgs,
    fragment: &str,
) -> Result<(), CommandError> {
    let server = Server::bind(source, args.port.unwrap_or(0)).await?;
    warn_if_blocked(args.port.unwrap_or(0), "the page", "with `--port`");
    let url = server.url() + fragment;
    let announce = async {
        shell.progress(&json!({ "page": url }), || format!("The page is at {url} until Ctrl-C."));
        let opens = !args.no_open && !shell.json;
        let _redirect = if opens { browser::open(&server, fragment) } else { None };
        server.serve().await
    };
    tokio::select! {
        biased; // First install the signal handlers.
        () = wait_for_signal() => {}
        never = announce => match never {},
    }
    Ok(())
}

/// Warns if browsers refuse the port of `server`. Other programs, or a tunnel, can still use it.
/// `setting` says where to change it.
pub(super) fn warn_if_blocked(port: u16, server: &str, setting: &str) {
    if ports::is_blocked(port) {
        let refusal = format!("browsers and `fetch` refuse port {port}, which {server} has");
        crate::shell::write_remark("warning", &format!("{refusal}; choose another {setting}"));
    }
}

/// Reports a file that cannot be written before there is anything to lose. It changes no file,
/// and leaves no new one.
pub(super) fn check_writable(path: &Path) -> Result<(), CommandError> {
    let checked = match std::fs::File::create_new(path) {
        Ok(_) => std::fs::remove_file(path),
        Err(_) => std::fs::OpenOptions::new().create(true).append(true).open(path).map(drop),
    };
    checked.map_err(|error| CommandError::io(path, error))
}

/// Writes a recording.
pub(super) fn save(shell: Shell, path: &Path, feed: &Feed) -> Result<(), CommandError> {
    files::write(path, feed.text().as_bytes())?;
    let dropped = match feed.dropped() {
        0 => String::new(),
        count => format!(" It is full, and lacks its {count} oldest messages, blocks or tips."),
    };
    shell.print_text(&format!(
        "Recorded; `synod view {}` plays it.{dropped}",
        crate::quote::quote_path(path)
    ));
    Ok(())
}
