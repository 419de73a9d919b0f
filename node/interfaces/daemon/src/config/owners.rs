//! `proposals.owners`: each entry is a table with an owner, and the builder settings that differ for it.

use std::collections::BTreeSet;

use config::{Value, ValueKind};
use operator::OwnerRules;
use serde::Deserialize;
use types::Address;

use super::builders::{self, BuilderSection};
use super::problem::Fault;
use super::spelling;

const MAX_OWNERS: usize = 1_000;

/// One entry, checked.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Value")]
pub struct OwnerSection {
    /// The account that has registered the validators.
    pub owner: Address,
    /// Builder overrides.
    pub rules: OwnerRules,
    /// The entries from which `rules` has its builders.
    pub(super) builders: Vec<BuilderSection>,
}

impl TryFrom<Value> for OwnerSection {
    type Error = String;

    fn try_from(entry: Value) -> Result<Self, Self::Error> {
        let fields = entry
            .into_table()
            .map_err(|_| "expected a table such as { owner = \"0x...\", builder = false }")?;
        let mut owner = None;
        let mut rules = OwnerRules::default();
        let mut builders: Vec<BuilderSection> = Vec::new();
        for (name, value) in fields {
            let text = || value.clone().into_string().map_err(|_| format!("{name} takes one value"));
            let number =
                || spelling::number(&name, &text()?).ok_or_else(|| format!("{name} must be a whole number"));
            match name.as_str() {
                "owner" => {
                    owner = Some(super::observer::owner(&text()?).map_err(|why| format!("owner: {why}"))?);
                }
                "builder" => {
                    let is_on = spelling::word(&text()?).parse();
                    rules.builder = Some(is_on.map_err(|_| "builder must be true or false")?);
                }
                "gas_limit" => rules.gas_limit = Some(number()?),
                "gloas_gas_limit" => rules.gloas_gas_limit = Some(number()?),
                "builder_boost_factor" => rules.builder_boost_factor = Some(number()?),
                "min_bid_gwei" => rules.min_bid = Some(number()?),
                "builders" => {
                    let (_, entries) = builders::read(&value).map_err(|fault| format!("builders {fault}"))?;
                    let entries = Value::new(None, entries).into_array().unwrap_or_default();
                    builders = entries.into_iter().map(BuilderSection::try_from).collect::<Result<_, _>>()?;
                    rules.builders = Some(builders.iter().map(|entry| entry.builder.clone()).collect());
                }
                _ => {
                    return Err(format!(
                        "unknown key {name}: expected owner, builder, builder_boost_factor, gas_limit, gloas_gas_limit, min_bid_gwei or builders"
                    ));
                }
            }
        }
        if rules.gas_limit == Some(0) {
            return Err("gas_limit must be above 0".to_owned());
        }
        if rules.gloas_gas_limit == Some(0) {
            return Err("gloas_gas_limit must be above 0".to_owned());
        }
        Ok(Self { owner: owner.ok_or("owner is required")?, rules, builders })
    }
}

impl OwnerSection {
    /// Formats the rules for the status and settings table. Builders appear by name only, as a URL may be
    /// secret.
    pub(crate) fn shown(owner: Address, rules: &OwnerRules) -> api::OwnerRules {
        api::OwnerRules {
            owner: format!("{owner:#x}"),
            builder: rules.builder,
            builder_boost_factor: rules.builder_boost_factor,
            gas_limit: rules.gas_limit,
            gloas_gas_limit: rules.gloas_gas_limit,
            min_bid_gwei: rules.min_bid,
            builders: rules.builders.as_ref().map(|all| all.iter().map(|one| one.name.clone()).collect()),
            validators: None,
        }
    }
}

/// Returns the display text and parsed list.
pub(super) fn read(value: &Value) -> Result<(String, ValueKind), Fault> {
    let entries = value.clone().into_array().unwrap_or_else(|_| vec![value.clone()]);
    if entries.len() > MAX_OWNERS {
        return Err(Fault::TooMany { given: entries.len(), limit: MAX_OWNERS });
    }
    let (mut owners, mut shown) = (BTreeSet::new(), Vec::new());
    for (position, entry) in entries.iter().enumerate() {
        let OwnerSection { owner, rules, .. } =
            entry.clone().try_into().map_err(|why| Fault::Table { position, why })?;
        if !owners.insert(owner) {
            return Err(Fault::Source { position, why: "duplicate owner: put its settings into one entry" });
        }
        shown.push(OwnerSection::shown(owner, &rules).to_string());
    }
    Ok((shown.join("; "), ValueKind::Array(entries)))
}
