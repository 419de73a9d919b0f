//! The addresses of `[p2p]`.

use super::*;

const ID: &str = "16Uiu2HAm4Ms862Gnqafssgvik4JJ1LuqWMcKNipq4nm2UaoLRbeP";

#[test]
fn names_both_families_and_trusted_peers_are_read_from_file_and_variables() {
    let dir = tempfile::tempdir().unwrap();
    let lines = "listen_ipv6 = '::'\nexternal_address = 'Home.example'\nexternal_address_ipv6 = '[2001:db8::7]'\n\
                 external_tcp_port = 443\nexternal_udp_port = 444";
    let mut layers = layers(dir.path(), &format!("{FILE}{lines}"));
    let peers = [format!("/dns/a.example/tcp/1/p2p/{ID}"), format!("/p2p/{ID}")];
    layers.environment = vec![variable("CAPSTAN__P2P__TRUSTED_PEERS", &peers.join(", "))];
    let p2p = load(&layers).unwrap().config.p2p;
    assert_eq!(p2p.trusted_peers.iter().map(ToString::to_string).collect::<Vec<_>>(), peers);
    assert_eq!(p2p.external_address.unwrap().name(), Some("home.example"));
    assert_eq!(p2p.external_address_ipv6.unwrap().ip(), "2001:db8::7".parse().ok());
    assert_eq!((p2p.external_tcp_port, p2p.external_udp_port, p2p.upnp), (Some(443), Some(444), false));
}

#[test]
fn what_cannot_work_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let many = format!("trusted_peers = {:?}", vec![ID; 65]);
    for (lines, key, words) in [
        ("external_address = 'home.example:13001'", "external_address", "without scheme or port"),
        ("listen_ipv6 = '0.0.0.0'", "listen_ipv6", "must be an IPv6 address"),
        ("listen = '::'\nlisten_ipv6 = '::'", "listen_ipv6", "an IPv4 address in p2p.listen"),
        ("listen_ipv6 = '::'\nexternal_address = '::1'", "external_address", "put the IPv6 address in"),
        (
            "listen_ipv6 = '::'\nexternal_address_ipv6 = '10.0.0.1'",
            "external_address_ipv6",
            "must be an IPv6",
        ),
        (
            "listen_ipv6 = '::'\nexternal_address_ipv6 = '::'",
            "external_address_ipv6",
            "not a reachable address",
        ),
        ("external_address_ipv6 = '::1'", "external_address_ipv6", "requires p2p.listen_ipv6"),
        ("listen = '::'\nupnp = true", "upnp", "an IPv4 address in p2p.listen"),
        ("external_udp_port = 1", "external_udp_port", "requires p2p.external_address"),
        (
            "trusted_peers = ['10.0.0.1:13001']",
            "trusted_peers",
            "[0] cannot be used: expected a multiaddress",
        ),
        ("trusted_peers = ['enr:-abc']", "trusted_peers", "belongs in p2p.bootnodes"),
        (&many, "trusted_peers", "at most 64"),
    ] {
        let told = problems(&layers(dir.path(), &format!("{FILE}{lines}")));
        assert!(told.contains(&format!("p2p.{key} (")) && told.contains(words), "{lines}: {told}");
    }
}
