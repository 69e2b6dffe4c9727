// Percentiles of a statement's times, added up over nodes, users and intervals.
// SPDX-License-Identifier: Apache-2.0

/** Where a bucket begins, in milliseconds: see src/base/run_times.h. */
const bucketStart = bucket => (bucket < 4 ? bucket : (4 + bucket % 4) * 2 ** (Math.floor(bucket / 4) - 1)) / 1000;

/** `parts` are rows of cairn.recorded_statements, with the `histogram` as text. Times are in milliseconds. `quantile` interpolates
 * within a bucket, never exceeds the longest call, and gives null if there was none. */
export function summary(parts) {
  const sum = field => parts.reduce((total, part) => total + Number(part[field]), 0);
  const [calls, total] = [sum('calls'), sum('total_ms')], counts = [];
  const longest = parts.reduce((most, part) => Math.max(most, part.max_ms), 0);
  for (const [, bucket, count] of parts.flatMap(part => [...part.histogram.matchAll(/(\d+) (\d+)/g)])) counts[bucket] = (counts[bucket] ?? 0) + Number(count);

  function quantile(share) {
    let rank = Math.ceil(share * calls);
    if (rank === calls) return calls > 0 ? longest : null;
    for (const [bucket, count = 0] of counts.entries()) {
      const [from, to] = [bucketStart(bucket), Math.min(bucketStart(bucket + 1), longest)];
      if (rank <= count) return from + (to - from) * (rank - 0.5) / count;
      rank -= count;
    }
    return longest;
  }

  return { calls, total, mean: calls > 0 ? total / calls : null, quantile, sum };
}
