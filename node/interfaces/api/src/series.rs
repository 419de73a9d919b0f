//! Helpers that register precomputed series in a registry that lives for one scrape.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};
use types::timings::{BUCKETS_MICROS, Timings};

pub(crate) type Labels = Vec<(&'static str, String)>;

pub(crate) fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

/// Rows with one label.
pub(crate) fn by<T>(
    label: &'static str,
    rows: impl IntoIterator<Item = (impl ToString, T)>,
) -> Vec<(Labels, T)> {
    rows.into_iter().map(|(name, value)| (vec![(label, name.to_string())], value)).collect()
}

pub(crate) fn gauge(registry: &mut Registry, name: &str, help: &str, value: u64) {
    signed_gauge(registry, name, help, signed(value));
}

pub(crate) fn signed_gauge(registry: &mut Registry, name: &str, help: &str, value: i64) {
    registry.register(name, help, ConstGauge::new(value));
}

/// Of rows with equal labels the last one counts.
pub(crate) fn signed_gauges(
    registry: &mut Registry,
    name: &str,
    help: &str,
    rows: impl IntoIterator<Item = (Labels, i64)>,
) {
    let rows = rows.into_iter().map(|(labels, value)| (labels, ConstGauge::new(value)));
    registry.register(name, help, Rows(MetricType::Gauge, rows.collect()));
}

pub(crate) fn fractional_gauges(registry: &mut Registry, name: &str, help: &str, rows: Vec<(Labels, f64)>) {
    let rows = rows.into_iter().map(|(labels, value)| (labels, ConstGauge::new(value)));
    registry.register(name, help, Rows(MetricType::Gauge, rows.collect()));
}

pub(crate) fn counter(registry: &mut Registry, name: &str, help: &str, value: u64) {
    registry.register(name, help, ConstCounter::new(value));
}

/// Registers gauges, summing rows with equal labels: Prometheus takes a series once.
pub(crate) fn gauges(
    registry: &mut Registry,
    name: &str,
    help: &str,
    rows: impl IntoIterator<Item = (Labels, u64)>,
) {
    signed_gauges(registry, name, help, sums(rows).map(|(labels, sum)| (labels, signed(sum))));
}

pub(crate) fn counters(
    registry: &mut Registry,
    name: &str,
    help: &str,
    rows: impl IntoIterator<Item = (Labels, u64)>,
) {
    let rows = sums(rows).map(|(labels, sum)| (labels, ConstCounter::new(sum)));
    registry.register(name, help, Rows(MetricType::Counter, rows.collect()));
}

pub(crate) fn histograms<'a>(
    registry: &mut Registry,
    name: &str,
    help: &str,
    rows: impl IntoIterator<Item = (Labels, &'a Timings)>,
) {
    let mut all = BTreeMap::<Labels, Histogram>::new();
    for (labels, more) in rows {
        let Histogram(sum) = all.entry(labels).or_default();
        sum.sum_micros = sum.sum_micros.saturating_add(more.sum_micros);
        sum.counts.iter_mut().zip(more.counts).for_each(|(sum, more)| *sum = sum.saturating_add(more));
    }
    registry.register_with_unit(name, help, Unit::Seconds, Rows(MetricType::Histogram, all));
}

pub(crate) fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn sums(rows: impl IntoIterator<Item = (Labels, u64)>) -> impl Iterator<Item = (Labels, u64)> {
    let mut sums = BTreeMap::<Labels, u64>::new();
    for (labels, value) in rows {
        let sum = sums.entry(labels).or_default();
        *sum = sum.saturating_add(value);
    }
    sums.into_iter()
}

#[derive(Debug)]
struct Rows<M>(MetricType, BTreeMap<Labels, M>);

impl<M: EncodeMetric> EncodeMetric for Rows<M> {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        if let Some(unlabelled) = self.1.get(&Vec::new()) {
            return unlabelled.encode(encoder);
        }
        self.1.iter().try_for_each(|(labels, metric)| metric.encode(encoder.encode_family(labels)?))
    }

    fn metric_type(&self) -> MetricType {
        self.0
    }
}

#[derive(Debug, Default)]
struct Histogram(Timings);

impl EncodeMetric for Histogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let seconds = |micros: u64| Duration::from_micros(micros).as_secs_f64();
        let bounds = BUCKETS_MICROS.iter().map(|micros| seconds(*micros)).chain([f64::INFINITY]);
        let buckets: Vec<_> = bounds.zip(self.0.counts).collect();
        encoder.encode_histogram::<NoLabelSet>(seconds(self.0.sum_micros), self.0.count(), &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}
