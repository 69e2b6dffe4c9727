// What the console knows of the cluster, and how it keeps that up to date.
// SPDX-License-Identifier: Apache-2.0
import { get, request } from './api.js';

const POLL_MS = 2000;
const SAMPLES_KEPT = 90;
const METADATA = { id: 0, name: 'metadata', replication: 'raft', consistency: 'strong' };

export const cluster = {
  status: null, // the last /status.json
  error: null, // why it could not be renewed
  seenAt: 0,
  nodes: [], // the members
  tables: new Map(), // by id, each with its `parts`: its partitions
  alerts: [],
  reporting: 0, // nodes in the last sample
  samples: [], // { time, reads, writes, requests, median, slow }; null values where nothing was measured
};

export const isDown = node => node.state === 'down';
export const isInternal = table => table.id === 0 || table.name.startsWith('_');
export const tableName = id => cluster.tables.get(id)?.name ?? `table ${id}`;

/** Asks every node that is not down for one of its pages. Returns [node, body] of those that answer. */
export async function fromEachNode(page) {
  const ask = async node => {
    const response = await request(node.self ? `/${page}` : `/api/console/nodes/${node.id}/${page}`);
    return [node, await (page.endsWith('.json') ? response.json() : response.text())];
  };
  const answers = await Promise.allSettled(cluster.nodes.filter(node => !isDown(node)).map(ask));
  return answers.filter(answer => answer.status === 'fulfilled').map(answer => answer.value);
}

export const coverage = answered => answered === cluster.nodes.length
  ? 'all nodes' : `only ${answered} of ${cluster.nodes.length} nodes report`;

// ---- rates, from the counters of /metrics ----

/** A counter's name, or the upper bound of a bucket of latencies in milliseconds → its value. */
function readCounters(text) {
  const counters = new Map();
  const pattern = /^cairn_(?:(reads|reads_here|writes)_total|request_duration_seconds_bucket\{protocol="(\w+)",le="([^"]+)"\}) (\d+)$/gm;
  for (const [, name, protocol, bound, value] of text.matchAll(pattern)) {
    if (protocol === 'http') continue; // mostly the console itself
    const key = name ?? (bound === '+Inf' ? Infinity : 1000 * bound);
    counters.set(key, (counters.get(key) ?? 0) + Number(value));
  }
  return counters;
}

/** Interpolates within a bucket, as Prometheus does. */
function quantile(rates, share) {
  const wanted = share * rates.get(Infinity);
  let [lowerBound, below] = [0, 0];
  for (const [bound, upTo] of rates) {
    if (typeof bound !== 'number' || !wanted) continue;
    if (upTo >= wanted) return bound === Infinity ? lowerBound : lowerBound + (bound - lowerBound) * (wanted - below) / (upTo - below);
    [lowerBound, below] = [bound, upTo];
  }
  return null;
}

const earlier = new Map(); // node id → its last readings
const READINGS_KEPT = 3; // a node sums its counters only once a second, so the rate between two readings would be jagged

async function takeSample() {
  const rates = new Map();
  const answers = await fromEachNode('metrics');
  const time = Date.now();
  for (const [node, text] of answers) {
    const now = { time, counters: readCounters(text) };
    const [before, ...others] = earlier.get(node.id) ?? [];
    earlier.set(node.id, [before, ...others, now].filter(Boolean).slice(-READINGS_KEPT));
    if (!before) continue;
    for (const [key, value] of now.counters) {
      const grown = Math.max(value - before.counters.get(key), 0); // a restart begins at zero
      rates.set(key, (rates.get(key) ?? 0) + 1000 * grown / (time - before.time));
    }
  }
  cluster.reporting = answers.length;
  const measured = rates.size > 0;
  return {
    time,
    reads: measured ? rates.get('reads') + rates.get('reads_here') : null,
    writes: measured ? rates.get('writes') : null,
    median: quantile(rates, 0.5),
    slow: quantile(rates, 0.99),
  };
}

// ---- polling ----

function takeStatus(status) {
  const tables = new Map([METADATA, ...status.tables].map(table => [table.id, { ...table, parts: [] }]));
  for (const partition of status.partitions) tables.get(partition.table)?.parts.push(partition);
  const nodes = status.nodes.filter(node => node.state !== 'removed');
  Object.assign(cluster, { status, tables, nodes, error: null, seenAt: Date.now() });
}

/** Never returns. Pauses while the page is hidden, and slows down if the node is slow to answer. */
export async function watchCluster(changed) {
  for (;;) {
    const began = performance.now();
    let statusTook = 0;
    if (!document.hidden) {
      try {
        const [status, alerts] = await Promise.all([get('/status.json'), get('/api/alerts/history')]);
        statusTook = performance.now() - began;
        takeStatus(status);
        cluster.alerts = alerts;
        changed();
        cluster.samples.push(await takeSample());
      } catch (error) {
        cluster.error = error;
        cluster.samples.push({ time: Date.now(), reads: null, writes: null, median: null, slow: null });
      }
      cluster.samples = cluster.samples.slice(-SAMPLES_KEPT);
      changed();
    }
    await new Promise(resolve => setTimeout(resolve, Math.max(POLL_MS, Math.min(5 * statusTook, 5 * POLL_MS))));
  }
}
