//! A stand-in for the operator, for readers of the contract's state that have no key.

use crypto::bls::SecretKey;
use crypto::rsa::ShareError;
use store::{FileId, Generation};
use types::PublicKeyBytes;

use crate::state::ports::{ArmFailed, Armer, Arming, HistoryVersion, ShareDecryptor, SharePlace, ShareToArm};
use crate::state::set::ExitRequest;

/// Decrypts no share and arms none.
#[derive(Debug, Clone, Copy)]
pub struct Nobody;

impl ShareDecryptor for Nobody {
    fn decrypt(&self, _ciphertext: &[u8], _registered: &PublicKeyBytes) -> Result<SecretKey, ShareError> {
        Err(ShareError::Decrypt)
    }
}

impl Armer for Nobody {
    fn claim(&self, _given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        Ok(Vec::new())
    }

    fn arm(&self, _shares: Vec<ShareToArm>, _arming: Arming) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn rebind(&self, _firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn disarm(&self, _places: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn remove_exits(&self, _validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn keep_exits(&self, _requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn history_version(&self) -> HistoryVersion {
        HistoryVersion { id: FileId([0; 16]), generation: Generation(0) }
    }
}
