//! The client against the habits of each real execution client, over HTTP and WebSocket.

use std::sync::Arc;
use std::time::Duration;

use test_support::execution::chain::Chain;
use test_support::execution::client::{Backend, Refusal, Running};
use test_support::execution::events::contract;
use test_support::execution::habits::Habits;
use types::{NetworkRules, Root};
use url::Url;

use crate::{CallError, Client, Clients, ContractLogs, LogsError, Query, Syncing, reading};

test_support::with_each_execution_client!(
    all_logs_are_read_within_its_default_limits,
    all_logs_are_read_within_small_limits,
    a_hole_in_its_index_is_filled,
    its_pruning_is_found_and_its_flags_are_named,
    a_block_that_it_lacks_is_never_called_empty,
    no_finality_is_no_block,
    it_is_not_read_while_it_syncs,
    it_is_read_while_it_syncs_at_the_head,
    a_wrong_host_name_or_port_is_named,
);

const TIMEOUT: Duration = Duration::from_secs(60);

/// So many blocks, of which each 50th has two logs of the contract and the others one of a stranger.
fn chain(blocks: u64) -> Chain {
    let mut chain = Chain::new();
    for number in 1..=blocks {
        match number % 50 {
            0 => chain.mine_logs(vec![(vec![Root::ZERO], Vec::new()); 2]),
            _ => chain.mine_among(&[], 1),
        }
    }
    chain
}

fn rules() -> Arc<NetworkRules> {
    let mut rules = NetworkRules::from_toml(include_str!("../../../rules/types/samples/local.toml")).unwrap();
    (rules.contract, rules.seconds_per_slot) = (contract(), 12);
    Arc::new(rules)
}

async fn served(habits: Habits, blocks: u64) -> (Arc<Backend>, Running) {
    let backend = Backend::of(habits, chain(blocks));
    let server = Running::start(&backend).await;
    (backend, server)
}

async fn connect(url: Url) -> Result<Client, CallError> {
    Clients::new(&[url], TIMEOUT).connect(0).await
}

/// The block of each log.
async fn read(url: Url) -> Result<Vec<u64>, LogsError> {
    let mut logs = ContractLogs::new(&[url], rules(), TIMEOUT)?;
    Ok(Box::pin(logs.read(&[], drop)).await?.logs.iter().map(|log| log.block.number).collect())
}

async fn reads_all(server: &Running, blocks: u64) {
    let expected: Vec<u64> = (50..=blocks).step_by(50).flat_map(|number| [number; 2]).collect();
    for url in [server.http(), server.ws()] {
        assert_eq!(read(url.clone()).await.unwrap(), expected, "{url}");
    }
}

async fn all_logs_are_read_within_its_default_limits(habits: Habits) {
    let (_, server) = served(habits, 300).await;
    reads_all(&server, 300).await;
    // Commands begin with a range that is beyond the limit of most.
    let mut long = chain(100);
    long.mine_empty(5_000);
    let server = Running::start(&Backend::of(habits, long)).await;
    let limits = Arc::new(crate::Limits::for_few_logs());
    let client =
        Client::connect(&server.http(), "".into(), limits, crate::Counter::default(), TIMEOUT).await.unwrap();
    assert_eq!(client.logs_of(&Query::all(contract()), 1..=5_100).await.unwrap().len(), 4);
}

async fn all_logs_are_read_within_small_limits(habits: Habits) {
    let backend = Backend::of(habits, chain(300));
    backend.script().most_calls = 3;
    backend.script().most_blocks = 120;
    backend.script().most_logs = Some(3);
    reads_all(&Running::start(&backend).await, 300).await;
}

async fn a_hole_in_its_index_is_filled(habits: Habits) {
    let (backend, server) = served(habits, 120).await;
    backend.script().omitted = Some(50);
    reads_all(&server, 120).await;
}

async fn its_pruning_is_found_and_its_flags_are_named(habits: Habits) {
    let (backend, server) = served(habits, 200).await;
    backend.script().pruned_below = 77;
    for url in [server.http(), server.ws()] {
        let refused = read(url.clone()).await;
        assert!(matches!(refused, Err(LogsError::Pruned { .. })), "{url}: {refused:?}");
        let client = connect(url).await.unwrap();
        let head = client.head().await.unwrap();
        assert_eq!(reading::oldest_block(&client, 1, &head).await.unwrap(), 77);
        backend.script().is_syncing = true;
        assert!(client.advice_on_history().await.contains("still syncing"));
        backend.script().is_syncing = false;
        assert!(client.advice_on_history().await.to_lowercase().contains(&format!("resync {}", habits.name)));
    }
}

/// As behind a load balancer, where the head came from another one.
async fn a_block_that_it_lacks_is_never_called_empty(habits: Habits) {
    let (backend, server) = served(habits, 100).await;
    let (client, query) = (connect(server.http()).await.unwrap(), Query::all(contract()));
    let head = client.head().await.unwrap();
    backend.script().hidden = 2;
    let refused = reading::read(&client, &query, None, 90..=100, &head).await;
    assert!(matches!(refused, Err(reading::ReadError::Call(_))), "{refused:?}");
    assert!(client.header(100).await.unwrap().is_none());
    assert!(client.logs_by_block_hash(Root::repeat_byte(0x11)).await.unwrap_err().is_refusal());
}

async fn no_finality_is_no_block(habits: Habits) {
    let (backend, server) = served(habits, 10).await;
    let client = connect(server.http()).await.unwrap();
    assert!(client.finalized().await.map_or_else(|error| error.is_refusal(), |block| block.is_none()));
    backend.script().unfinalized = 3;
    assert_eq!(client.finalized().await.unwrap().unwrap().number(), 7);
}

/// A nonce that is counted from its logs would be one that is used.
async fn it_is_not_read_while_it_syncs(habits: Habits) {
    let (backend, server) = served(habits, 100).await;
    backend.change(|chain| chain.shift(-3600));
    backend.script().behind = 300;
    assert!(read(server.http()).await.unwrap_err().to_string().contains("it is syncing"));
    backend.script().behind = 0;
    assert_eq!(read(server.http()).await.unwrap().len(), 4, "a chain may stand still");
}

async fn it_is_read_while_it_syncs_at_the_head(habits: Habits) {
    let (backend, server) = served(habits, 100).await;
    backend.script().is_syncing = true;
    reads_all(&server, 100).await;
}

async fn a_wrong_host_name_or_port_is_named(habits: Habits) {
    let (backend, server) = served(habits, 0).await;
    for (mistake, status) in habits.get("/statuses").unwrap().as_object().unwrap() {
        let (url, advice) = match mistake.as_str() {
            "unlisted_host" => (server.http(), habits.get("/host_flag").unwrap().as_str().unwrap()),
            "http_at_websocket_port" => (server.http(), "ws://"),
            _ => (server.ws(), "http://"),
        };
        backend.script().status = Some(status.as_u64().unwrap().try_into().unwrap());
        let error = async { connect(url).await?.chain_id().await }.await.unwrap_err();
        assert!(matches!(&error, CallError::NotServed(why) if why.contains(advice)), "{mistake}: {error}");
    }
}

const GETH: Habits = Habits { name: "geth" };

#[tokio::test(flavor = "multi_thread")]
async fn a_method_that_a_provider_forbids_under_any_status_is_done_without() {
    let (backend, server) = served(GETH, 120).await;
    for method in ["eth_getHeaderByNumber", "eth_getBlockReceipts", "eth_syncing"] {
        for status in [200, 400, 403, 404, 405, 501] {
            backend.script().forbids = Some((method, status));
            let found = read(server.http()).await;
            assert!(found.as_ref().is_ok_and(|blocks| blocks.len() == 4), "{method}, {status}: {found:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_method_that_is_taken_away_is_done_without() {
    let (backend, server) = served(GETH, 30).await;
    let all_headers = async |client: &Client| {
        assert!(client.headers(1..=30).await.unwrap().iter().map(crate::Header::number).eq(1..=30));
    };
    let clients = [connect(server.http()).await.unwrap(), connect(server.http()).await.unwrap()];
    for client in &clients {
        all_headers(client).await;
    }
    backend.script().forbids = Some(("eth_getHeaderByNumber", 403));
    all_headers(&clients[0]).await;
    // Another client at the same address.
    backend.script().forbids = None;
    backend.script().bare_headers = false;
    all_headers(&clients[1]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn throttled_calls_do_not_spoil_their_batch() {
    let (backend, server) = served(GETH, 30).await;
    backend.script().budget = Some(12);
    let headers = connect(server.http()).await.unwrap().headers(1..=30).await.unwrap();
    assert!(headers.iter().map(crate::Header::number).eq(1..=30));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_websocket_is_opened_again_after_a_restart() {
    let (backend, server) = served(GETH, 0).await;
    let client = connect(server.ws()).await.unwrap();
    let address = server.stop().await;
    test_support::until("the end of the connection", async || client.syncing().await.is_err()).await;
    let _server = Running::start_at(&backend, address).await;
    test_support::until("a new connection", async || matches!(client.syncing().await, Ok(Syncing::No))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_with_tls_come_with_advice() {
    let (_, server) = served(GETH, 0).await;
    let secured = test_support::http::secured(&format!("http://{}", server.address)).await;
    for (url, advice) in [(format!("https://{}", server.address), "no TLS"), (secured, "SSL_CERT_FILE")] {
        for url in [url.replace("https", "wss"), url] {
            let error = async { connect(url.parse().unwrap()).await?.chain_id().await }.await.unwrap_err();
            assert!(error.to_string().contains(advice), "{url}: {error}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_range_that_is_refused_as_a_rate_limit_is_halved() {
    let backend = Backend::new(chain(200));
    (backend.script().most_blocks, backend.script().refusal) = (100, Refusal::RateLimit);
    let server = Running::start(&backend).await;
    let client = connect(server.http()).await.unwrap();
    assert_eq!(client.logs_of(&Query::all(contract()), 1..=200).await.unwrap().len(), 8);
}

#[tokio::test]
async fn a_login_is_sent_as_the_server_knows_it() {
    use tokio::io::{AsyncBufReadExt, BufReader};

    // `me:a@b=` and `key:`.
    for (login, expected) in [("me:a%40b=", "Basic bWU6YUBiPQ=="), ("key", "Basic a2V5Og==")] {
        for scheme in ["http", "ws"] {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let url: Url = format!("{scheme}://{login}@{}", listener.local_addr().unwrap()).parse().unwrap();
            let asking = tokio::spawn(async move {
                let limits = Arc::new(crate::Limits::for_few_logs());
                let client = Client::connect(&url, "a".into(), limits, Default::default(), TIMEOUT).await?;
                client.call::<String>("eth_chainId", jsonrpsee::rpc_params![]).await
            });
            let (mut lines, mut sent) =
                (BufReader::new(listener.accept().await.unwrap().0).lines(), Vec::new());
            while let Some(line) = lines.next_line().await.unwrap().filter(|line| !line.is_empty()) {
                let header =
                    line.split_once(": ").filter(|(name, _)| name.eq_ignore_ascii_case("authorization"));
                sent.extend(header.map(|(_, value)| value.to_owned()));
            }
            asking.abort();
            assert_eq!(sent, [expected], "{scheme}");
        }
    }
}

#[tokio::test]
async fn a_login_follows_no_redirect_to_another_server() {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    /// Answers one request, and tells whether it had a login.
    async fn answer(listener: &TcpListener, head: &str) -> bool {
        let (mut lines, mut has_login) = (BufReader::new(listener.accept().await.unwrap().0).lines(), false);
        while let Some(line) = lines.next_line().await.unwrap().filter(|line| !line.is_empty()) {
            has_login |= line.to_lowercase().starts_with("authorization");
        }
        lines.into_inner().write_all(format!("HTTP/1.1 {head}\r\n\r\n").as_bytes()).await.unwrap();
        has_login
    }

    for (login, told) in [("me:word", "401"), ("me:a%40b", "redirects"), ("key", "redirects")] {
        let own = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url: Url = format!("ws://{login}@{}", own.local_addr().unwrap()).parse().unwrap();
        let servers = async {
            let moved = format!("302 Found\r\nLocation: ws://{}/", other.local_addr().unwrap());
            assert!(answer(&own, &moved).await, "{login}");
            assert!(!answer(&other, "401 Unauthorized").await, "{login} went to another server");
            std::future::pending::<()>().await;
        };
        let limits = Arc::new(crate::Limits::for_few_logs());
        let asking = Box::pin(Client::connect(&url, "a".into(), limits, Default::default(), TIMEOUT));
        let error = tokio::select! {
            () = servers => None,
            client = asking => client.err(),
        };
        let error = error.unwrap().to_string();
        assert!(error.contains(told), "{login}: {error}");
    }
}
