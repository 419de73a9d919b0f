//! Diagnoses a URL that serves no JSON-RPC or denies access: mostly a wrong port.

use jsonrpsee::core::client::Error as RpcError;
use jsonrpsee::http_client::transport::Error as HttpError;

/// Advice for a 401: the engine port needs the JWT shared by execution client and beacon node.
const LOCKED: &str = "this is the engine port of an execution client (usually 8551), which is only for its beacon node, or a login is required: give the \
 JSON-RPC port (usually 8545), or a URL such as http://user:password@host:port";
/// Advice for a 403. Geth, Erigon and Besu check the host name; Reth sends it for the wrong protocol, older
/// Nethermind on its engine port.
const FORBIDDEN: &str = "it rejects this host name: allow it with --http.vhosts (Geth and Erigon, which accept any IP address), --host-allowlist (Besu) or \
 --JsonRpc.AllowedHosts (Nethermind). Otherwise check the key or login, and the port: usually http:// for 8545, ws:// for 8546, and \
 never the engine port, 8551";
const ABSENT: &str = "there is no JSON-RPC at this URL; it may be a beacon node: give an execution client's URL (usually port 8545), with the path \
 that its provider specifies. A WebSocket port (usually 8546) needs ws://";
const NO_HTTP: &str = "it rejects this kind of request: a WebSocket port (usually 8546) needs ws://, a TLS port needs https://, and a provider may need a path";
const NO_WEBSOCKET: &str =
    "this port does not accept WebSocket connections: use http://, or give the WebSocket port (usually 8546)";
const MOVED: &str =
    "it redirects, and redirects are not followed: give the target URL, often the same one with https://";
/// Phrases in JSON-RPC errors that indicate a missing JWT.
const TOKEN: [&str; 3] = ["jwt", "missing token", "authentication error"];

/// Returns an explanation and advice if the error of a first call points to a wrong URL rather than a bad
/// request.
pub(crate) fn diagnose_url(error: &RpcError) -> Option<String> {
    if let RpcError::Call(answer) = error {
        let message = answer.message().to_lowercase();
        let is_locked = TOKEN.iter().any(|words| message.contains(words));
        return is_locked.then(|| format!("error response {:?}: {LOCKED}", answer.message()));
    }
    // The library's message when a WebSocket runs out of redirects. A DNS failure has another message.
    if matches!(error, RpcError::Transport(cause) if cause.to_string().starts_with("No IP address found")) {
        return Some(MOVED.replace("https://", "wss://"));
    }
    let (status, is_handshake) = status(error)?;
    let meaning = match status {
        401 => LOCKED,
        403 => FORBIDDEN,
        200..300 | 400 | 405 if is_handshake => NO_WEBSOCKET,
        300..400 => MOVED,
        400 | 426 => NO_HTTP,
        404 | 405 | 501 => ABSENT,
        _ => return None,
    };
    Some(format!("HTTP status {status}: {meaning}"))
}

/// The HTTP status, and whether it came from a WebSocket handshake.
fn status(error: &RpcError) -> Option<(u16, bool)> {
    let RpcError::Transport(cause) = error else { return None };
    if let Some(HttpError::Rejected { status_code }) = cause.downcast_ref() {
        return Some((*status_code, false));
    }
    // The handshake error type is not public.
    let words = cause.to_string();
    Some((words.split_once("rejected with status code: ")?.1.trim().parse().ok()?, true))
}

#[cfg(test)]
mod tests {
    use jsonrpsee::types::ErrorObjectOwned;

    use super::*;

    #[test]
    fn the_ports_of_others_are_named() {
        let rejected =
            |status_code| diagnose_url(&RpcError::Transport(HttpError::Rejected { status_code }.into()));
        for status in [401, 403] {
            assert!(rejected(status).unwrap().contains("engine port"));
        }
        for status in [404, 405, 501] {
            assert!(rejected(status).unwrap().contains("it may be a beacon node"));
        }
        assert!(rejected(308).unwrap().contains("redirects"));
        assert_eq!([413, 429, 503].map(rejected), [None, None, None]);
        let handshake = RpcError::Transport("Connection rejected with status code: 401".into());
        assert!(diagnose_url(&handshake).unwrap().contains("engine port"));
        let answered = |message: &str| {
            diagnose_url(&RpcError::Call(ErrorObjectOwned::owned(-32000, message, None::<()>)))
        };
        assert!(answered("JWT token required").unwrap().contains("engine port"));
        assert_eq!(answered("query returned more than 10000 results"), None);
    }
}
