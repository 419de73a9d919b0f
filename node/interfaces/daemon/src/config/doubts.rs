//! Values that are probably mistakes, but that somebody may mean. They only cause warnings.

use operator::{DirectBuilder, OwnerRules};

use super::mistakes::AMOUNTS_IN_WEI;
use super::relations::url_lists;
use super::spelling::{has_placeholder, is_stray};
use super::{NodeConfig, ProposalsSection};

/// Plausible gas limits; others are likely typos.
const GAS_LIMITS: std::ops::Range<u64> = 10_000_000..10_000_000_000;
const PLACEHOLDER: &str = "seems to hold an unexpanded variable: replace it with its value";

/// Warnings, which never quote a value.
pub(super) fn of(config: &NodeConfig) -> Vec<String> {
    let proposals = &config.proposals;
    let builders = || proposals.builders.iter().map(|entry| &entry.builder);
    let mut lines = Vec::new();
    let mut doubt = |key: &str, why: Option<&str>| lines.extend(why.map(|why| format!("{key} {why}")));
    let builder_urls: Vec<String> = builders().map(|builder| builder.url.clone()).collect();
    for (key, urls) in url_lists(config).into_iter().chain([("proposals.builders", &builder_urls)]) {
        urls.iter()
            .enumerate()
            .for_each(|(position, url)| doubt(&format!("{key}[{position}]"), url_mistake(url)));
    }
    let has_variable = proposals.graffiti.contains("${") || proposals.graffiti.contains("$(");
    doubt("proposals.graffiti", has_variable.then_some(PLACEHOLDER).or(text_warning(&proposals.graffiti)));
    doubt("standby.name", config.standby.name.as_deref().and_then(text_warning));
    doubt("traces.service_name", text_warning(&config.traces.service_name));

    let odd_limit = |limit: u64| {
        (!GAS_LIMITS.contains(&limit))
            .then_some("is far from any public network's: give it in gas, such as 60000000")
    };
    doubt("proposals.gas_limit", proposals.gas_limit.and_then(odd_limit));
    doubt("proposals.gloas_gas_limit", proposals.gloas_gas_limit.and_then(odd_limit));
    doubt("proposals.builders", builders().find_map(trust_warning));
    doubt("proposals.builder_boost_factor", any_bid_warning(proposals, &OwnerRules::default()));
    for (position, entry) in proposals.owners.iter().enumerate() {
        let has_own_terms = entry.rules.builder_boost_factor.or(entry.rules.min_bid).is_some();
        doubt(
            &format!("proposals.owners[{position}].builder_boost_factor"),
            any_bid_warning(proposals, &entry.rules).filter(|_| has_own_terms),
        );
        doubt(&format!("proposals.owners[{position}].gas_limit"), entry.rules.gas_limit.and_then(odd_limit));
        doubt(
            &format!("proposals.owners[{position}].gloas_gas_limit"),
            entry.rules.gloas_gas_limit.and_then(odd_limit),
        );
        doubt(
            &format!("proposals.owners[{position}].builders"),
            entry.rules.builders.iter().flatten().find_map(trust_warning),
        );
    }

    let is_for_peers =
        config.standby.etcd_urls.iter().any(|url| url.trim_end_matches('/').ends_with(":2380"));
    doubt("standby.etcd_urls", is_for_peers.then_some("has etcd's port for peers: clients usually use 2379"));
    lines
}

/// Before Gloas the highest factor prefers the relays that the operator has chosen. From then on anybody can
/// bid, and only a minimum keeps a bid of 1 gwei from winning.
fn any_bid_warning(proposals: &ProposalsSection, rules: &OwnerRules) -> Option<&'static str> {
    let takes_any = rules.builder.unwrap_or(proposals.builder)
        && rules.builder_boost_factor.unwrap_or(proposals.builder_boost_factor) == u64::MAX
        && rules.min_bid.unwrap_or(proposals.min_bid_gwei) == 0;
    takes_any.then_some(
        "lets any gossiped bid beat a local block from Gloas on, however little it pays: set min_bid_gwei, or lower the factor to 100 (MEV.md#settings-that-change-at-the-fork)",
    )
}

/// A limit in wei is a billion times too high, and so trusts the builder with any payment.
fn trust_warning(builder: &DirectBuilder) -> Option<&'static str> {
    AMOUNTS_IN_WEI.contains(&builder.max_execution_payment).then_some(
        "has a max_execution_payment_gwei of 1,000 ETH or more, which limits nothing: give it in gwei, not in wei",
    )
}

/// What keeps a valid URL from reaching the server that was meant.
pub(super) fn url_mistake(url: &str) -> Option<&'static str> {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (login, place) = rest.rsplit_once('@').unwrap_or(("", rest));
    // A password may hold a `$`, but hardly begins with one.
    if has_placeholder(place) || login.contains("${") || login.contains(":$") && has_placeholder(login) {
        Some(PLACEHOLDER)
    } else if place.contains(is_stray) || place.contains('\\') {
        Some("has a quote, a backslash or an invisible character: type it again")
    } else if url::Url::parse(url).is_ok_and(|url| url.scheme() == "http" && url.port() == Some(443)) {
        Some("is plain HTTP at the port of HTTPS: begin it with https://")
    } else {
        None
    }
}

fn text_warning(text: &str) -> Option<&'static str> {
    (text.starts_with("# ") || text.contains(" # ") || text.ends_with(['\r', '\n']))
        .then_some("includes what seems to be a comment or a line end: remove it unless it is meant")
}
