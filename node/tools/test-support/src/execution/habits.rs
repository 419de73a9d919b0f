//! How the five execution clients differ: `habits/execution.json`, which the proxies of the local networks read too.
//!
//! An *error* is `code`, `message`, perhaps `data`, and the HTTP `status` if that is not 200. An *answer* is an error or a `result`.
//!
//! | Key | Holds |
//! |---|---|
//! | `version`, `source` | `web3_clientVersion`; where each habit was read |
//! | `lacks`, `unknown_method` | the methods that it does not have, and their error |
//! | `calls`, `blocks`, `results` | the `most` in a batch, a range and an answer by default, and the `error` beyond; `null` for no limit |
//! | `calls.form` | the error of a batch is the only item of a list, with the id of the `first` call, or an `object` without an id |
//! | `beyond_head`, `unknown_hash` | the errors of `eth_getLogs` |
//! | `no_finality` | the answer for the finalized block while there is none |
//! | `pruned` | the answer of each method for a dropped block; the others answer as if it had no logs |
//! | `index_alone` | the logs of an address in one block come from the index |
//! | `syncing` | the `result` of `eth_syncing` with an empty database, and whether it `tells_distance` later |
//! | `statuses`, `host_flag` | HTTP statuses for a wrong host name or port, and the flag that allows a name |
//! | `revert`, `transactions` | the errors of a revert with `0x961e3e8c`; of a transaction that is `known`, `outbid` or `mined` |

use std::sync::LazyLock;

use serde_json::Value;

/// JSON-RPC code and words, and the HTTP status.
pub type Refused = (i32, &'static str, u16);

/// The keys of the file.
pub const CLIENTS: [&str; 5] = ["geth", "nethermind", "besu", "reth", "erigon"];

static ALL: LazyLock<Value> =
    LazyLock::new(|| serde_json::from_str(include_str!("../../habits/execution.json")).unwrap());

/// The habits of one client.
#[derive(Clone, Copy, Debug)]
pub struct Habits {
    /// One of [`CLIENTS`].
    pub name: &'static str,
}

impl Habits {
    /// Those of each client.
    pub fn all() -> [Self; 5] {
        CLIENTS.map(|name| Self { name })
    }

    /// The habit at a JSON pointer, such as `/calls/most`, if the client has it.
    pub fn get(self, pointer: &str) -> Option<&'static Value> {
        ALL[self.name].pointer(pointer).filter(|habit| !habit.is_null())
    }

    /// The error at a pointer, if there is one.
    pub fn error(self, pointer: &str) -> Option<Refused> {
        let error = self.get(pointer)?;
        let status = error["status"].as_u64().unwrap_or(200).try_into().unwrap();
        Some((error["code"].as_i64()?.try_into().unwrap(), error["message"].as_str()?, status))
    }

    /// The answer at a pointer, if there is one.
    pub fn answer(self, pointer: &str) -> Option<Result<Value, Refused>> {
        let answer = self.get(pointer)?;
        Some(self.error(pointer).map_or_else(|| Ok(answer["result"].clone()), Err))
    }

    /// The default limit of `calls`, `blocks` or `results`.
    pub fn most(self, of: &str) -> u64 {
        self.get(&format!("/{of}/most")).and_then(Value::as_u64).unwrap_or(u64::MAX)
    }

    /// Whether it has a method.
    pub fn has(self, method: &str) -> bool {
        !ALL[self.name]["lacks"].as_array().unwrap().contains(&method.into())
    }
}

/// Makes a test of each of these `async fn(Habits)` for each client, in a module with the client's name.
#[macro_export]
macro_rules! with_each_execution_client {
    (@client $client:ident: $($test:ident),+) => {
        mod $client {
            $(#[tokio::test(flavor = "multi_thread")]
            async fn $test() {
                Box::pin(super::$test($crate::execution::habits::Habits { name: stringify!($client) })).await;
            })+
        }
    };
    ($($test:ident),+ $(,)?) => {
        $crate::with_each_execution_client!(@client geth: $($test),+);
        $crate::with_each_execution_client!(@client nethermind: $($test),+);
        $crate::with_each_execution_client!(@client besu: $($test),+);
        $crate::with_each_execution_client!(@client reth: $($test),+);
        $crate::with_each_execution_client!(@client erigon: $($test),+);
    };
}
