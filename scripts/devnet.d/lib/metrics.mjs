// Metrics in Prometheus' text format.

/** @typedef {{ name: string, labels: string, value: number }} Sample */

/**
 * @param {string} text
 * @returns {Sample[]}
 */
export const readMetrics = (text) => [...text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(([, name, labels = "", value]) => ({ name, labels, value: Number(value) }));

/**
 * @param {Sample[]} samples
 * @param {string} name
 */
export const totalOf = (samples, name) => samples.reduce((sum, sample) => sum + (sample.name === name ? sample.value : 0), 0);

/** @param {string} url without the path */
export async function metricsAt(url) {
  const answer = await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(10_000) });
  return readMetrics(await answer.text());
}
