//! UPnP: the router forwards our two IPv4 ports for as long as the node runs.
//!
//! Each renewal searches for the router again, as it may have restarted with another control address and an
//! empty table. Failures are only reported.
//!
//! **Bound**: one request at a time; the library gives each 10 s and 1 MiB, and talks only to the address
//! that answered the search.

use std::fmt::Display;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use common::Backoff;
use igd_next::aio::tokio::{Tokio, search_gateway};
use igd_next::{AddPortError, GetExternalIpError, PortMappingProtocol, RequestError, SearchOptions};
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tracing::{debug, info};

use crate::address::is_private;
use crate::peers::table::truncated;

/// Lease of a port mapping in seconds, after which a crashed node's ports close.
const LEASE: u32 = 3600;
const FIRST_RETRY: Duration = Duration::from_secs(10);
/// How long a stopping node waits for the router.
const RELEASE: Duration = Duration::from_secs(2);
const DESCRIPTION: &str = "capstan";

/// The remedy where the router is not found, or refuses.
const ASK_THE_ROUTER: &str = "allow UPnP in the router and choose ports that are free there, or forward them by hand and unset p2p.upnp";
/// The remedy if the router has no public IP.
const ASK_THE_PROVIDER: &str = "a NAT of your own must forward the ports too; behind the provider's NAT no forwarding helps: ask \
    the provider for a public address, or use IPv6 or trusted peers";

type Gateway = igd_next::aio::Gateway<Tokio>;

/// UPnP search and renewal settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Upnp {
    /// Where the search is sent.
    pub search: SocketAddr,
    /// Interval of port mapping renewals.
    pub renewal: Duration,
}

impl Upnp {
    /// On the local network, by SSDP's multicast address.
    pub const LOCAL_NETWORK: Self = Self {
        search: SocketAddr::new(IpAddr::V4(Ipv4Addr::new(239, 255, 255, 250)), 1900),
        renewal: Duration::from_secs(10 * 60),
    };

    /// Gets the router's public IP, forwarding no port.
    ///
    /// # Errors
    /// What went wrong, in words, with its remedy.
    pub async fn probe(self, listen: IpAddr) -> Result<IpAddr, String> {
        let gateway = self.find(listen).await?;
        let answer = public_address(&gateway).await?;
        answer.map_err(|error| describe_refusal("the router does not report its external address", &error))
    }

    async fn find(self, listen: IpAddr) -> Result<Gateway, String> {
        let mut options = SearchOptions::default();
        options.bind_addr = SocketAddr::new(listen, 0);
        options.broadcast_address = self.search;
        // The library rejects a loopback router unless it is listed.
        options.allowed_gateway_ips.extend(Some(self.search.ip()).filter(|ip| !ip.is_multicast()));
        Box::pin(search_gateway(options))
            .await
            .map_err(|error| describe_refusal("no router responds", &error))
    }
}

/// Asks the router for its external address. The outer error means that it has no public one.
async fn public_address(gateway: &Gateway) -> Result<Result<IpAddr, GetExternalIpError>, String> {
    let none = || {
        format!(
            "the router reports no public address, so it is offline or behind another NAT; {ASK_THE_PROVIDER}"
        )
    };
    match gateway.get_external_ip().await {
        Ok(ip) if ip.is_unspecified() => Err(none()),
        Ok(ip) if is_private(ip) => Err(format!(
            "the router's external address {ip} is private, so it is behind another NAT; {ASK_THE_PROVIDER}"
        )),
        // miniupnpd leaves a private address out of its answer.
        Err(GetExternalIpError::RequestError(RequestError::InvalidResponse(text)))
            if text.contains("GetExternalIPAddressResponse") =>
        {
            Err(none())
        }
        answer => Ok(answer),
    }
}

/// Formats an error without the router's raw XML, which means nothing to people.
fn describe_error(what: &str, error: &impl Display) -> String {
    let error = truncated(&error.to_string()).replace(char::is_control, " ");
    format!("{what} ({})", error.split('<').next().unwrap_or_default().trim_end_matches([' ', ':']))
}

fn describe_refusal(what: &str, error: &impl Display) -> String {
    format!("{}; {ASK_THE_ROUTER}", describe_error(what, error))
}

/// One port to forward.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mapping {
    pub protocol: PortMappingProtocol,
    pub outer: u16,
    pub inner: u16,
}

/// The router's public address if it tells it, or why peers do not get through, with the remedy.
pub(crate) type Outcome = Result<Option<IpAddr>, String>;

/// The task that keeps the ports forwarded.
pub(crate) struct Forwarding {
    outcome: watch::Receiver<Outcome>,
    stop: CancellationToken,
    task: AbortOnDropHandle<()>,
}

impl Forwarding {
    pub(crate) fn start(upnp: Upnp, listen: IpAddr, wanted: [Mapping; 2]) -> Self {
        let ((report, outcome), stop) = (watch::channel(Ok(None)), CancellationToken::new());
        let (mut ports, stopped) = (Ports { upnp, listen, wanted, held: Vec::new() }, stop.clone());
        let task = tokio::spawn(async move {
            stopped.run_until_cancelled(Box::pin(ports.maintain(&report))).await;
            Box::pin(ports.release()).await;
        });
        Self { outcome, stop, task: AbortOnDropHandle::new(task) }
    }

    /// The latest result.
    pub(crate) fn outcome(&self) -> Outcome {
        self.outcome.borrow().clone()
    }

    /// Closes the ports again.
    pub(crate) async fn end(self) {
        self.stop.cancel();
        if tokio::time::timeout(RELEASE, self.task).await.is_err() {
            debug!("the router did not close the ports in time");
        }
    }
}

struct Ports {
    upnp: Upnp,
    listen: IpAddr,
    wanted: [Mapping; 2],
    /// Mappings to remove at exit: a refused port may be another machine's.
    held: Vec<(Mapping, Gateway)>,
}

impl Ports {
    async fn maintain(&mut self, report: &watch::Sender<Outcome>) {
        let mut retries = Backoff::new(FIRST_RETRY, self.upnp.renewal);
        loop {
            let outcome = self.forward().await;
            let pause = if outcome.is_ok() {
                retries.reset();
                self.upnp.renewal
            } else {
                retries.failed()
            };
            report.send_modify(|known| *known = outcome);
            tokio::time::sleep(pause).await;
        }
    }

    async fn forward(&mut self) -> Outcome {
        let gateway = self.upnp.find(self.listen).await?;
        let own = own_address(self.listen, gateway.addr)
            .await
            .map_err(|error| describe_refusal("there is no route to the router", &error))?;
        let mut refusal = None;
        for mapping in self.wanted {
            let Mapping { protocol, outer, inner } = mapping;
            let add =
                |lease| gateway.add_port(protocol, outer, SocketAddr::new(own, inner), lease, DESCRIPTION);
            let mut added = add(LEASE).await;
            if matches!(added, Err(AddPortError::OnlyPermanentLeasesSupported)) {
                added = add(0).await;
            }
            let was_held = self.held.iter().any(|(held, _)| *held == mapping);
            if matches!(added, Ok(()) | Err(AddPortError::PortInUse)) {
                self.held.retain(|(held, _)| *held != mapping);
            }
            match added {
                Ok(()) => {
                    if !was_held {
                        info!(%protocol, port = outer, router = %gateway.addr.ip(), "UPnP port mapping added on the router");
                    }
                    self.held.push((mapping, gateway.clone()));
                }
                Err(error) => {
                    let what = format!("the router does not forward {protocol} port {outer}");
                    refusal = refusal.or_else(|| Some(describe_refusal(&what, &error)));
                }
            }
        }
        // A router without a public IP refuses ports too, so report that cause first.
        let outer = public_address(&gateway).await?;
        refusal.map_or_else(|| Ok(outer.ok().filter(IpAddr::is_ipv4)), Err)
    }

    async fn release(self) {
        for (Mapping { protocol, outer, .. }, gateway) in self.held {
            if let Err(error) = gateway.remove_port(protocol, outer).await {
                debug!("{}", describe_error("the router did not close a port", &error));
            }
        }
    }
}

/// Our address as the router sees it. Nothing is sent.
async fn own_address(listen: IpAddr, router: SocketAddr) -> std::io::Result<IpAddr> {
    let socket = UdpSocket::bind((listen, 0)).await?;
    socket.connect(router).await?;
    Ok(socket.local_addr()?.ip())
}
