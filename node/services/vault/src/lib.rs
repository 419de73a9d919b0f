//! Key shares and the slashing protection database: the only place where a validator signature is made.
//!
//! # Terms
//!
//! * **Watermarks** ([`Watermarks`]): the highest source epoch, target epoch and block slot of a key share,
//!   as in the "minimal" strategy of EIP-3076. They are never lowered.
//! * **Permit** ([`Permit`]): proof that one attestation or block passed the slashing checks and is recorded
//!   on disk.
//! * **Loaded** (`armed` in the database): a share can sign once [`Vault::load_shares`] has stored its
//!   watermarks and loaded its key.
//! * **Watermark floor** ([`WatermarkFloor`]): the values to which loading raises the watermarks, so that no
//!   new signature conflicts with one that may have been made elsewhere. See [`floor`].
//! * **Temporary (open) floor**: a watermark floor that is incomplete, because the current slot or the
//!   justified epoch is not known yet ([`FloorStatus`]). It is enforced from memory until
//!   [`Vault::finalize_watermark_floors`] stores it.
//!
//! In names, `history` is the slashing protection database (`history.redb`).
//!
//! # Rules
//!
//! 1. **No slashable signature without a permit.** [`Vault::sign`] first gets one for each attestation and
//!    block. [`Vault::permit_attestations`] and [`Vault::permit_blocks`] check and record a batch in one
//!    database transaction, and return only when it is on disk. [`Vault::sign_permitted`] consumes the
//!    permits. A [`Permit`] cannot be constructed, copied or deserialised outside this crate.
//! 2. **The vault computes what it signs.** A request holds a [`types::Signable`], whose signing root is
//!    computed for the chain to which the database is bound. No function signs bytes or a root that a caller
//!    supplies.
//! 3. **A check has three results:** safe, the same data as before (safe too: the signature is the same), or
//!    refused with a reason. See [`rules`].
//! 4. **A share without a record cannot sign.** It must first be loaded, which stores its watermarks durably.
//! 5. **A failed write stops the shares concerned.** They sign nothing, slashable or not, until
//!    [`Vault::recover`] has verified the database. Requests get [`SignRefusal::Stopped`], and the node is
//!    not ready while [`Vault::disabled_shares`] lists a share.
//! 6. **The start of consensus is recorded too.** [`Vault::begin_consensus`] stores the slot before this node
//!    sends its first message for it, so a restarted node does not take part twice in one consensus instance.
//! 7. **A voluntary exit needs a request.** An exit is irreversible, so it is signed only while the database
//!    holds the owner's request for it ([`Vault::put_exit`]), which survives a restart.
//! 8. **Secret keys are held in memory only,** in one place ([`Vault::load_shares`] moves them in), and are
//!    zeroized when dropped.
//! 9. **In a standby group the shared database is written first** ([`group`]). If that write is not
//!    confirmed, nothing is recorded locally and no permit is granted.
//! 10. **With a [`RemoteSigning`] signer two databases must allow a signature:** the node's and the signer's
//!     ([`SignerVault`]).
//!
//! # The records
//!
//! The database keeps one row of watermarks per share. It also keeps the recent attestations and blocks with
//! their signing roots. These distinguish a repeated request from a double vote, and let an auditor check
//! that no two recorded attestations are slashable ([`interchange::share_reports`]). Rows are keyed by the
//! share's public key, since the share is what signs (ssv `ssvsigner/ekm`). A validator's new share starts
//! with the watermarks of its earlier ones.
//!
//! # Deviations from ssv 2.3
//!
//! * Watermarks survive the removal of a validator. ssv 2.3 deletes them, and relies on the watermark
//!   floor when the validator is added again.
//! * The same attestation may be signed again, as EIP-3076 allows. ssv 2.3 refuses it.
//! * The source floor follows the justified epoch of a synced beacon node; [`floor`] shows why that is safe.

mod arming;
mod backup;
mod brake;
mod error;
mod exits;
#[cfg(feature = "faulty-disk")]
mod faulty_disk;
pub mod floor;
pub mod group;
mod history;
pub mod interchange;
mod keys;
mod last_slot;
mod open_floors;
mod permit;
mod recovery;
mod remote;
mod request;
mod retire;
pub mod rules;
mod served;
mod sign;
mod stopwatch;
mod vault;
mod watch;

pub use arming::LoadReason;
pub use backup::HistoryBackup;
pub use brake::{DoubleVoteEpochs, SlashingPause, read_pauses};
pub use error::{HistoryError, LoadError, SignRefusal};
pub use exits::{ExitError, MAX_PENDING, PendingExit};
pub use floor::{FloorStatus, WatermarkFloor};
pub use history::Watermarks;
pub use keys::SecretShare;
pub use permit::{AttestationRequest, BlockRequest, Permit, SignerId};
pub use remote::{EncryptedShare, PendingSignatures, RemoteSigning};
pub use request::{Request, SigningRootCache};
pub use retire::retire_shares;
pub use served::{MAX_SERVED_SHARES, Session, SignerVault};
pub use sign::ShareSignature;
pub use stopwatch::{SigningIo, SigningIoTimer};
pub use vault::{ConsensusStart, HistoryVersion, Vault};

#[cfg(test)]
mod tests;
