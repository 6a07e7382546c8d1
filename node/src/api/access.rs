//! Who may use the API.
//!
//! Programs on this machine may, and everybody else needs a token. Web pages that somebody visits
//! are the difficulty: their requests come from this machine, too. A browser names the page in
//! `Origin`, except when the page only reads from its own host. A page can make this API its own
//! host by a DNS entry that leads to loopback (DNS rebinding), but then `Host` has the page's name.

use std::io;
use std::net::IpAddr;
use std::path::Path;

use axum::http::header::{self, HeaderMap, HeaderValue};
use axum::http::uri::Authority;
use axum::http::{Method, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use sha2::{Digest, Sha256};

use super::error::Failure;
use crate::config::Config;
use crate::net::write_private_file;

/// The name of the file with the token, in the data folder. It exists only if something needs the
/// token.
pub const TOKEN_FILE: &str = "api.token";

/// The hosts, origins and token of a node's configuration.
#[derive(Debug, Default)]
pub struct Access {
    /// Names and addresses in `Host` that are allowed beside those of loopback.
    hosts: Vec<String>,
    /// Web pages that are allowed, such as `http://localhost:3000`.
    origins: Vec<String>,
    /// The token's SHA-256. Comparing hashes takes a time that says nothing about the token.
    token: Option<[u8; 32]>,
}

/// The addresses of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Ends {
    /// The node's address.
    pub local: IpAddr,
    /// The client's address.
    pub remote: IpAddr,
}

impl Access {
    /// The access that a configuration gives. Reads the token, or creates it if something needs
    /// one.
    pub fn load(config: &Config) -> io::Result<Self> {
        let network = &config.network;
        let access = Self::new(&network.api_hosts, &network.api_origins, None);
        let is_remote = !config.api.ip().to_canonical().is_loopback();
        if !is_remote && access.origins.is_empty() {
            return Ok(access);
        }
        let path = config.data.join(TOKEN_FILE);
        let token = load_token(&path)?;
        if is_remote {
            tracing::info!(
                address = %config.api,
                token = %path.display(),
                "other machines can use the API with the token"
            );
        }
        Ok(Self { token: Some(Sha256::digest(token).into()), ..access })
    }

    /// Allows these hosts and origins, and requests with this token.
    pub fn new(hosts: &[String], origins: &[String], token: Option<&str>) -> Self {
        Self {
            hosts: hosts.to_vec(),
            origins: origins.to_vec(),
            token: token.map(|token| Sha256::digest(token).into()),
        }
    }

    /// Checks a request before anything else looks at it.
    pub fn check<B>(&self, ends: Ends, request: &Request<B>) -> Result<(), Failure> {
        let headers = request.headers();
        let named = headers.get_all(header::HOST).iter().map(HeaderValue::as_bytes);
        let named =
            named.chain(request.uri().authority().map(|authority| authority.as_str().as_bytes()));
        if let Some(host) = { named }.find(|host| !self.allows_host(ends, host)) {
            return Err(host_forbidden(&String::from_utf8_lossy(host)));
        }
        let mut origins = headers.get_all(header::ORIGIN).iter();
        let is_page = headers.contains_key(header::ORIGIN);
        if let Some(origin) = origins.find(|origin| !self.allows_origin(origin)) {
            return Err(origin_forbidden(&String::from_utf8_lossy(origin.as_bytes())));
        }
        // Browsers ask for permission without the token, and the answer tells nothing about the
        // node.
        if is_preflight(request) {
            return Ok(());
        }
        let is_command = !matches!(*request.method(), Method::GET | Method::HEAD);
        let is_remote = !ends.remote.to_canonical().is_loopback();
        if (is_remote || is_page && is_command) && !self.has_token(headers) {
            return Err(token_required());
        }
        Ok(())
    }

    /// The answer to a browser that asks whether an allowed page may send a request, or `None` for
    /// other requests.
    pub(super) fn answer_preflight<B>(request: &Request<B>) -> Option<Response> {
        let allowed = [
            (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PUT, DELETE"),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, "authorization, content-type, last-event-id"),
        ];
        is_preflight(request).then(|| (StatusCode::NO_CONTENT, allowed).into_response())
    }

    /// Adds the headers about access: which token is needed, and whether the page at `origin` may
    /// read the response.
    pub(super) fn add_headers(&self, origin: Option<HeaderValue>, response: &mut Response) {
        if response.status() == StatusCode::UNAUTHORIZED {
            response
                .headers_mut()
                .insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if let Some(origin) = origin.filter(|origin| self.allows_origin(origin)) {
            response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            response.headers_mut().append(header::VARY, HeaderValue::from_static("origin"));
        }
    }

    fn allows_host(&self, ends: Ends, host: &[u8]) -> bool {
        let Ok(authority) = Authority::try_from(host) else { return false };
        let host = authority.host().trim_start_matches('[').trim_end_matches(']');
        if let Ok(address) = host.parse::<IpAddr>() {
            let address = address.to_canonical();
            // The address at which the request arrived is no name, so no DNS entry can have led to
            // it.
            if address.is_loopback()
                || address.is_unspecified()
                || address == ends.local.to_canonical()
            {
                return true;
            }
        }
        let host = host.trim_end_matches('.');
        host.eq_ignore_ascii_case("localhost")
            || self.hosts.iter().any(|allowed| host.eq_ignore_ascii_case(allowed))
    }

    fn allows_origin(&self, origin: &HeaderValue) -> bool {
        self.origins
            .iter()
            .any(|allowed| origin.as_bytes().eq_ignore_ascii_case(allowed.as_bytes()))
    }

    fn has_token(&self, headers: &HeaderMap) -> bool {
        let given = headers
            .get(header::AUTHORIZATION)
            .and_then(|value| value.to_str().ok()?.split_once(' '));
        given.is_some_and(|(scheme, token)| {
            scheme.eq_ignore_ascii_case("bearer")
                && self.token == Some(Sha256::digest(token.trim()).into())
        })
    }
}

fn is_preflight<B>(request: &Request<B>) -> bool {
    let headers = request.headers();
    *request.method() == Method::OPTIONS
        && headers.contains_key(header::ORIGIN)
        && headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

/// Reads the token, or creates a random one in a file that only its owner can read.
fn load_token(path: &Path) -> io::Result<String> {
    let failed =
        |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    match std::fs::read_to_string(path) {
        Ok(text) if text.trim().is_empty() => {
            let message = format!("{} is empty; remove it to get a new token", path.display());
            Err(io::Error::new(io::ErrorKind::InvalidData, message))
        }
        Ok(text) => Ok(text.trim().to_owned()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let mut secret = [0; 32];
            getrandom::fill(&mut secret).map_err(|error| io::Error::other(error.to_string()))?;
            let token = const_hex::encode(secret);
            write_private_file(path, format!("{token}\n").as_bytes()).map_err(failed)?;
            Ok(token)
        }
        Err(error) => Err(failed(error)),
    }
}

fn host_forbidden(host: &str) -> Failure {
    let message = format!("the request is for the host `{host}`, which is not allowed");
    Failure::new(StatusCode::FORBIDDEN, "host_forbidden", message).hint(
        "use 127.0.0.1, or add the name to `api_hosts` in the section [network] of the node's \
         configuration",
    )
}

fn origin_forbidden(origin: &str) -> Failure {
    let message = format!("the request comes from a web page of `{origin}`, which is not allowed");
    Failure::new(StatusCode::FORBIDDEN, "origin_forbidden", message).hint(
        "add the origin to `api_origins` in the section [network] of the node's configuration",
    )
}

fn token_required() -> Failure {
    let message = "the request needs the token of this node: it comes from another machine, or is \
                   a web page's command";
    Failure::new(StatusCode::UNAUTHORIZED, "token_required", message).hint(
        "send `authorization: Bearer TOKEN`; the token is in the file api.token in the node's \
         data folder",
    )
}
