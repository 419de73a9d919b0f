//! Compares the client in use with its spares: it has failed once a spare delivers what it does not.
//!
//! So no way of being slow, silent or behind needs a rule of its own, and a lone client keeps all its time. A
//! spare's answer only decides who is asked next. It is never used: one read has one client's view.
//!
//! A quick refusal, a chain that stands still and the blocks of another branch are no delivery.

use std::future::pending;
use std::sync::Arc;

use common::time::unix_seconds;
use futures::future::{BoxFuture, join_all};
use futures::stream::{FuturesUnordered, StreamExt as _};
use jsonrpsee::core::params::ArrayParams;
use jsonrpsee::core::traits::ToRpcParams;
use jsonrpsee::rpc_params;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use tokio::time::{sleep, timeout};

use crate::clients::Fallback;
use crate::{BlockRef, CallError, Client, Header};

/// The parameters of a call, as JSON.
#[derive(Clone)]
pub(crate) struct RawParams(pub Option<Box<RawValue>>);

impl ToRpcParams for RawParams {
    fn to_rpc_params(self) -> Result<Option<Box<RawValue>>, serde_json::Error> {
        Ok(self.0)
    }
}

/// A request that can be sent to several clients.
pub(crate) enum Request {
    Call(RawParams),
    Batch(Vec<ArrayParams>),
}

/// A block as a spare reports it.
pub struct SpareBlock {
    /// The spare's name.
    pub spare: Arc<str>,
    /// The block.
    pub header: Header,
}

impl Client {
    fn spares(&self) -> impl Iterator<Item = &Fallback> {
        self.fallbacks.iter().filter(|other| !other.is_for_history)
    }

    /// The number of other clients that could take over.
    pub fn spare_count(&self) -> usize {
        self.spares().count()
    }

    /// Completes, with the error for this client, once a spare has answered the same request.
    pub(crate) fn overtaken(&self, method: &'static str, request: Request) -> BoxFuture<'_, CallError> {
        Box::pin(async move {
            let mut races = FuturesUnordered::new();
            for spare in self.spares().filter(|_| self.raced_on_chain.is_some()) {
                races.push(self.race(spare, method, &request));
            }
            while let Some(winner) = races.next().await {
                if let Some(name) = winner {
                    return CallError::Lost(format!(
                        "no response to {method} in time, while {name} responds"
                    ));
                }
            }
            pending().await
        })
    }

    /// Sends the request to a spare when it is overdue. Returns the spare's name if it answers, and its head
    /// is not late.
    async fn race(&self, spare: &Fallback, method: &'static str, request: &Request) -> Option<Arc<str>> {
        sleep(spare.max_wait().max(spare.rest_left())).await;
        let client = spare.client(self).await.ok()?;
        let head = client.head().await.ok()?;
        if unix_seconds().saturating_sub(head.timestamp()) > spare.late_after.as_secs() {
            return None;
        }
        let answers: Result<Vec<Option<IgnoredAny>>, _> = match request {
            Request::Call(parameters) => client.call(method, parameters.clone()).await.map(|one| vec![one]),
            Request::Batch(questions) => client.batch(method, questions.clone()).await,
        };
        let has_answered = match answers {
            Ok(answers) => answers.iter().all(Option::is_some),
            // A read from that spare would do with another method.
            Err(error) => error.is_unknown_method(),
        };
        has_answered.then(|| Arc::clone(&client.name))
    }

    /// The newest blocks of the spares that answer promptly, and have `shared` in their chain.
    pub async fn spare_heads(&self, shared: BlockRef) -> Vec<SpareBlock> {
        self.spare_blocks("latest", shared).await
    }

    /// The finalized blocks of the spares that answer promptly, and have `shared` in their chain.
    pub async fn spare_finalized(&self, shared: BlockRef) -> Vec<SpareBlock> {
        self.spare_blocks("finalized", shared).await
    }

    async fn spare_blocks(&self, tag: &'static str, shared: BlockRef) -> Vec<SpareBlock> {
        let mut asked = Vec::new();
        for spare in self.spares().filter(|spare| !spare.is_resting()) {
            asked.push(self.spare_block(spare, tag, shared));
        }
        join_all(asked).await.into_iter().flatten().collect()
    }

    async fn spare_block(&self, spare: &Fallback, tag: &'static str, shared: BlockRef) -> Option<SpareBlock> {
        let ask = async {
            let client = spare.client(self).await.ok()?;
            client.header(shared.number).await.ok()?.filter(|theirs| theirs.hash == shared.hash)?;
            let header: Option<Header> =
                client.call("eth_getBlockByNumber", rpc_params![tag, false]).await.ok()?;
            Some(SpareBlock { spare: Arc::clone(&client.name), header: header? })
        };
        let answer = timeout(spare.max_wait(), Box::pin(ask)).await;
        if answer.is_err() {
            spare.failed();
        }
        answer.ok().flatten()
    }
}
