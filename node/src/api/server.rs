//! The HTTP server: accepts connections, limits the time for headers, checks who may use the API,
//! and ends in order.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::{Request, header};
use axum::response::{IntoResponse, Response};
use axum::serve::Listener;
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use prometheus_client::registry::Registry;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};

use super::access::{Access, Ends};
use super::error_bodies::ErrorBodies;
use super::types::HEADER_TIME_MAX;
use super::{Routes, router};
use crate::handle::NodeHandle;

/// The longest time that running requests can delay the end of the process.
const SHUTDOWN_MAX: Duration = Duration::from_secs(2);

/// Serves `routes` on `listener` until `stop` completes, then waits for running requests for a
/// limited time. `registry` has the metrics of libp2p and of the node's network layer.
pub fn serve(
    listener: TcpListener,
    routes: Routes,
    handle: NodeHandle,
    registry: Registry,
    access: Access,
    stop: BoxFuture<'static, ()>,
) -> BoxFuture<'static, ()> {
    Box::pin(serve_with_limit(listener, routes, handle, registry, access, stop, HEADER_TIME_MAX))
}

/// Like [`serve`], with another time limit for a request's headers.
pub async fn serve_with_limit(
    mut listener: TcpListener,
    routes: Routes,
    handle: NodeHandle,
    registry: Registry,
    access: Access,
    mut stop: BoxFuture<'static, ()>,
    header_time_max: Duration,
) {
    let (stopping, stopped) = watch::channel(false);
    let server = Arc::new(Server {
        access,
        router: TowerToHyperService::new(router(routes, handle, registry, stopped.clone())),
    });
    // Each connection has a sender. When all are dropped, all connections have ended.
    let (connected, mut all_ended) = mpsc::channel::<Infallible>(1);
    loop {
        let stream = tokio::select! {
            (stream, _) = Listener::accept(&mut listener) => stream,
            () = &mut stop => break,
        };
        let server = Arc::clone(&server);
        let stopped = stopped.clone();
        let connected = connected.clone();
        tokio::spawn(async move {
            server.serve_connection(stream, stopped, header_time_max).await;
            drop(connected);
        });
    }
    drop((listener, connected));
    stopping.send_replace(true);
    // After this time, the remaining connections end with the process.
    let _ = tokio::time::timeout(SHUTDOWN_MAX, all_ended.recv()).await;
}

struct Server {
    access: Access,
    router: TowerToHyperService<Router>,
}

impl Server {
    async fn serve_connection(
        self: Arc<Self>,
        stream: TcpStream,
        mut stopped: watch::Receiver<bool>,
        header_time_max: Duration,
    ) {
        // These fail only if the connection is closed already.
        let (Ok(local), Ok(remote)) = (stream.local_addr(), stream.peer_addr()) else { return };
        let ends = Ends { local: local.ip(), remote: remote.ip() };
        // Answers are single small writes, which Nagle's algorithm would delay.
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%error, "TCP_NODELAY cannot be set");
        }
        let service = service_fn(move |request: Request<Incoming>| {
            let server = Arc::clone(&self);
            async move { Ok::<_, Infallible>(server.answer(ends, request.map(Body::new)).await) }
        });
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(header_time_max);
        let mut connection =
            pin!(http.serve_connection(TokioIo::new(ErrorBodies::new(stream)), service));
        let stop = async {
            // An error means that the sender was dropped, which also means that the server stops.
            let _ = stopped.wait_for(|&stop| stop).await;
        };
        let ended = tokio::select! {
            ended = connection.as_mut() => ended,
            () = stop => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%error, %remote, "a connection to the API has failed");
        }
    }

    async fn answer(&self, ends: Ends, request: Request<Body>) -> Response {
        let origin = request.headers().get(header::ORIGIN).cloned();
        let mut response = match self.access.check(ends, &request) {
            Ok(()) => match Access::answer_preflight(&request) {
                Some(response) => response,
                None => self.router.call(request).await.unwrap_or_else(|never| match never {}),
            },
            Err(failure) => failure.into_response(),
        };
        self.access.add_headers(origin, &mut response);
        response
    }
}
