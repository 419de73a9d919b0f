//! A router on 127.0.0.1 that speaks as much UPnP as a node needs.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use network::Upnp;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::within;

const DEVICE: &str = "<root><device><serviceList><service>\
    <serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType>\
    <SCPDURL>/actions</SCPDURL><controlURL>/control</controlURL></service></serviceList></device></root>";

/// What the router has and does.
#[derive(Debug, Clone, Default)]
pub struct State {
    pub outer_address: &'static str,
    /// `TCP 13001` to `127.0.0.1:4567 for 3600`.
    pub table: BTreeMap<String, String>,
    pub only_permanent: bool,
}

pub struct Gateway {
    pub state: watch::Sender<State>,
    search: SocketAddr,
    _tasks: JoinSet<()>,
}

impl Gateway {
    pub async fn start(state: State) -> Self {
        let udp = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let http = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (search, state, mut tasks) =
            (udp.local_addr().unwrap(), watch::Sender::new(state), JoinSet::new());
        let found =
            format!("HTTP/1.1 200 OK\r\nLOCATION: http://{}/device\r\n\r\n", http.local_addr().unwrap());
        tasks.spawn(async move {
            while let Ok((_, from)) = udp.recv_from(&mut [0; 1500]).await {
                let _ = udp.send_to(found.as_bytes(), from).await;
            }
        });
        let served = state.clone();
        tasks.spawn(async move {
            while let Ok((stream, _)) = http.accept().await {
                // A node that stops leaves in the middle of a request.
                let _ = serve(stream, &served).await;
            }
        });
        Self { state, search, _tasks: tasks }
    }

    /// For a node that asks this router and no other.
    pub fn upnp(&self) -> Upnp {
        Upnp { search: self.search, renewal: Duration::from_millis(200) }
    }

    pub fn table(&self) -> BTreeMap<String, String> {
        self.state.borrow().table.clone()
    }

    pub async fn until_entries(&self, number: usize) {
        within(self.state.subscribe().wait_for(|state| state.table.len() == number)).await.unwrap();
    }
}

async fn serve(stream: TcpStream, state: &watch::Sender<State>) -> std::io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).await? > 2 {}
    let head = head.to_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut request = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut request).await?;
    let mut body = String::new();
    match head.split(' ').nth(1) {
        Some("/device") => body.push_str(DEVICE),
        Some("/actions") => body = actions(),
        _ => state.send_modify(|state| body = act(state, &String::from_utf8_lossy(&request))),
    }
    let answer =
        format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(answer.as_bytes()).await
}

fn actions() -> String {
    let arguments = ["ExternalPort", "Protocol", "InternalClient", "InternalPort", "LeaseDuration"]
        .map(|name| format!("<argument><name>New{name}</name><direction>in</direction></argument>"));
    let action = |name: &str, arguments: &[String]| {
        format!("<action><name>{name}</name><argumentList>{}</argumentList></action>", arguments.concat())
    };
    let (add, delete) = (action("AddPortMapping", &arguments), action("DeletePortMapping", &arguments[..2]));
    format!("<scpd><actionList>{add}{delete}</actionList></scpd>")
}

fn act(state: &mut State, request: &str) -> String {
    let field = |name: &str| {
        let (_, rest) = request.split_once(&format!("<New{name}>")).unwrap_or_default();
        rest.split('<').next().unwrap_or_default().to_owned()
    };
    let fault = |code: u16| {
        format!(
            "<Fault><detail><UPnPError><errorCode>{code}</errorCode><errorDescription>no</errorDescription>\
             </UPnPError></detail></Fault>"
        )
    };
    let port = format!("{} {}", field("Protocol"), field("ExternalPort"));
    let to = format!("{}:{} for {}", field("InternalClient"), field("InternalPort"), field("LeaseDuration"));
    let answer = if request.contains("DeletePortMapping") {
        state.table.remove(&port);
        "<DeletePortMappingResponse/>".to_owned()
    } else if !request.contains("AddPortMapping") {
        let address = format!("<NewExternalIPAddress>{}</NewExternalIPAddress>", state.outer_address);
        format!("<GetExternalIPAddressResponse>{address}</GetExternalIPAddressResponse>")
    } else if state.only_permanent && field("LeaseDuration") != "0" {
        fault(725)
    } else if *state.table.entry(port).or_insert_with(|| to.clone()) == to {
        "<AddPortMappingResponse/>".to_owned()
    } else {
        fault(718)
    };
    format!("<Envelope><Body>{answer}</Body></Envelope>")
}
