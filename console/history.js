// The last hour of the cluster's load and of each node's resources. The nodes keep it; this adds their samples up.
// SPDX-License-Identifier: Apache-2.0

export const STEP_MS = 5000;
const HOUR_MS = 3600000;

const slots = new Map(); // time → node id → what that node measured
const newest = new Map(); // node id → the time of its last sample
let boundsMs = []; // of the buckets of latencies

export const historyPage = node => `api/console/history/${newest.get(node.id) ?? 0}`;

/** Takes a node's answer to historyPage. */
export function addHistory(node, page) {
  boundsMs = page.bounds_us.map(bound => bound / 1000);
  for (const [time, memory, freeDisk, elapsedUs, cpuUs, reads, writes, ...requests] of page.samples) {
    if (!slots.has(time)) slots.set(time, new Map());
    slots.get(time).set(node.id, { memory, freeDisk, cores: cpuUs / elapsedUs, reads: 1e6 * reads / elapsedUs, writes: 1e6 * writes / elapsedUs, requests });
    newest.set(node.id, time);
  }
}

const sum = numbers => numbers.reduce((total, number) => total + number, 0);

/** The first request of a bucket lies at its start. So do all above a quarter of a second, where buckets are so wide that interpolating
 * would name a time that no request took. */
function quantile(buckets, share) {
  let wanted = share * sum(buckets);
  for (const [index, number] of buckets.entries()) {
    const lower = boundsMs[index - 1] ?? 0, upper = lower < 250 ? boundsMs[index] : lower;
    if (number > 0 && wanted <= number) return lower + (upper - lower) * (Math.ceil(wanted) - 1) / number;
    wanted -= number;
  }
  return null;
}

function sampleAt(time) {
  const nodes = slots.get(time), all = [...nodes.values()];
  const requests = all[0].requests.map((_, index) => sum(all.map(each => each.requests[index])));
  return { time, nodes, reads: sum(all.map(each => each.reads)), writes: sum(all.map(each => each.writes)),
    median: quantile(requests, 0.5), slow: quantile(requests, 0.99) };
}

/** In the order of time. The newest slot is left out while one of the nodes that answer may still add to it. */
export function samples(answering) {
  const times = [...slots.keys()].sort((a, b) => a - b), last = times.at(-1);
  while (times[0] <= last - HOUR_MS) slots.delete(times.shift());
  if (answering.some(node => newest.get(node.id) === last - STEP_MS)) times.pop();
  return times.map(sampleAt);
}
