//! `proposerconsensusdata.ProposerConsensusDataTest` (Boole), `validatorconsensusdata.ValidatorConsensusDataTest` (Alan, Gloas): what a
//! duty's data can check on themselves.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use qbft::ValueCheck;
use serde::Deserialize;
use types::consensus_data::{AlanDataError, ProposerConsensusData};
use types::{BeaconFork, ByteList, Encode, PresetName, RefusalCode};

use crate::codes;
use crate::duties::ValidatorDutyJson;
use crate::json::Base64;
use crate::runners::check_of_duty;
use crate::source::Files;
use crate::suite::{Edition, Vector};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Test {
    consensus_data: DataJson,
    expected_error_code: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct DataJson {
    duty: ValidatorDutyJson,
    version: String,
    #[serde(rename = "DataSSZ")]
    data_ssz: Base64,
}

impl DataJson {
    pub(super) fn decode(&self) -> Result<ProposerConsensusData> {
        let version = BeaconFork::from_name(&self.version).context("unknown version")?.data_version();
        let data_ssz = ByteList::try_from(self.data_ssz.bytes())?;
        Ok(ProposerConsensusData { duty: self.duty.decode()?, version, data_ssz })
    }
}

/// Numbers that Alan alone has.
const REGISTRATION: u64 = 10;
const EXIT: u64 = 11;

pub(super) fn run(vector: &Vector<'_>) -> Result<()> {
    let test: Test = vector.parse()?;
    let data = test.consensus_data.decode()?;
    let expected = test.expected_error_code;
    let by_alan =
        || data.validate_alan(PresetName::Mainnet).err().map(|error| (alan(error), error.to_string()));
    match vector.archive.edition {
        Edition::Boole => {
            codes::check_code(Edition::Boole, expected, data.validate(PresetName::Mainnet).err())
        }
        Edition::Alan => codes::check_number(expected, by_alan()),
        Edition::Gloas => {
            // The reference knows Gloas alone. Our data do not know their fork, so the value check has those rules.
            let by_data = codes::check_number(expected, by_alan());
            let by_slot = codes::check(Edition::Gloas, expected, at_gloas_slot(&data));
            if expected == 0 { by_data.and(by_slot) } else { by_data.or(by_slot) }
        }
    }
}

fn at_gloas_slot(data: &ProposerConsensusData) -> Option<(Option<RefusalCode>, String)> {
    let refusal = check_of_duty(Edition::Gloas, &data.duty, None).check(&data.as_ssz_bytes()).err();
    refusal.map(|refusal| (refusal.code, refusal.to_string()))
}

fn alan(error: AlanDataError) -> Option<u64> {
    match error {
        AlanDataError::Rule(code) => Some(codes::number(Edition::Alan, code)),
        AlanDataError::Registration => Some(REGISTRATION),
        AlanDataError::Exit => Some(EXIT),
        AlanDataError::UnknownAggregateVersion => None,
    }
}

/// The first full block of each fork that the vectors show.
#[must_use]
pub fn blocks(files: &Files) -> BTreeMap<BeaconFork, Vec<u8>> {
    let mut blocks = BTreeMap::new();
    for (_, bytes) in files.below(&super::SUITE.tests()) {
        let Ok(test) = serde_json::from_slice::<Test>(bytes) else { continue };
        let block = test.consensus_data.decode().map(|data| data.block(PresetName::Mainnet));
        if let Ok(Ok(block)) = block
            && test.expected_error_code == 0
            && !block.is_blinded()
        {
            blocks.entry(block.fork()).or_insert_with(|| block.as_ssz_bytes());
        }
    }
    blocks
}
