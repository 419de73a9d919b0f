//! Replays exchanges with a real beacon node: the same question is asked, and its answer understood.

use crate::support::*;
use beacon::BeaconNodes;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::path::Path;
use std::time::UNIX_EPOCH;

/// The exchanges in a directory of `../answers`, of a chain with 12 s slots.
#[derive(Clone, Copy)]
pub struct Recording {
    pub client: &'static str,
    /// The head in its sync report.
    pub head_slot: u64,
}

impl Recording {
    pub fn file(self, name: &str) -> Vec<u8> {
        let answers = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/answers");
        std::fs::read(answers.join(self.client).join(name)).unwrap()
    }

    /// One exchange, by its name in the index.
    pub fn exchange(self, name: &str) -> Exchange {
        let mut index: Value = serde_json::from_slice(&self.file("index.json")).unwrap();
        // The mock wants its headers for the life of the program.
        Exchange { recording: self, entry: Box::leak(Box::new(index[name].take())) }
    }

    /// The recorded node. Its genesis is moved so that its head's slot is now.
    pub async fn start(self) -> FakeNode {
        let node = FakeNode::start().await;
        for name in ["spec", "version", "syncing", "finality"] {
            self.exchange(name).serve(&node);
        }
        let genesis_time = UNIX_EPOCH.elapsed().unwrap().as_secs() - self.head_slot * 12;
        node.on(
            PATH_GENESIS,
            changed(&self.exchange("genesis").text(), "genesis_time", &genesis_time.to_string()),
        );
        node
    }

    /// What a call makes of the answer of this exchange.
    pub async fn replay<T>(self, name: &str, call: impl AsyncFnOnce(&BeaconNodes, Exchange) -> T) -> T {
        let node = self.start().await;
        let exchange = self.exchange(name);
        exchange.serve(&node);
        let nodes = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap().0;
        let outcome = call(&nodes, exchange).await;
        exchange.assert_asked(&node);
        outcome
    }
}

#[derive(Clone, Copy)]
pub struct Exchange {
    recording: Recording,
    entry: &'static Value,
}

impl Exchange {
    pub fn path_and_query(self) -> (&'static str, &'static str) {
        let path = self.entry["path"].as_str().unwrap();
        path.split_once('?').unwrap_or((path, ""))
    }

    pub fn parameter<T: DeserializeOwned>(self, name: &str) -> T {
        let mut pairs = self.path_and_query().1.split('&').filter_map(|pair| pair.split_once('='));
        serde_json::from_value(pairs.find(|(key, _)| *key == name).unwrap().1.into()).unwrap()
    }

    pub fn number(self, name: &str) -> u64 {
        self.parameter::<String>(name).parse().unwrap()
    }

    pub fn request<T: DeserializeOwned>(self) -> T {
        serde_json::from_slice(&self.recording.file(self.entry["request"].as_str().unwrap())).unwrap()
    }

    pub fn text(self) -> String {
        self.entry["answer"]
            .as_str()
            .map(|name| String::from_utf8(self.recording.file(name)).unwrap())
            .unwrap_or_default()
    }

    pub fn answer(self) -> Answer {
        let Some(name) = self.entry["answer"].as_str().filter(|name| name.contains(".ssz")) else {
            return Answer::Json(serde_json::from_value(self.entry["status"].clone()).unwrap(), self.text());
        };
        let headers = self.entry["headers"].as_object().into_iter().flatten();
        let headers: Vec<_> = headers.map(|(name, value)| (name.as_str(), value.as_str().unwrap())).collect();
        Answer::SszWith(self.recording.file(name), headers.leak())
    }

    pub fn serve(self, node: &FakeNode) {
        node.on(self.path_and_query().0, self.answer());
    }

    /// The node was asked what the real one was asked.
    pub fn assert_asked(self, node: &FakeNode) {
        let (path, query) = self.path_and_query();
        let seen = node.seen(path).swap_remove(0);
        assert_eq!(
            (seen.method.as_str(), seen.query.as_str()),
            (self.entry["method"].as_str().unwrap(), query)
        );
        match self.entry["request"].as_str() {
            Some(name) if name.contains(".ssz") => assert_eq!(seen.body, self.recording.file(name), "{path}"),
            Some(_) => {
                assert_eq!(serde_json::from_slice::<Value>(&seen.body).unwrap(), self.request::<Value>());
            }
            None => {}
        }
    }
}
