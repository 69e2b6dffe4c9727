// The history of statements that the nodes keep, added up over the nodes.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { coverage, fromEachNode } from './cluster.js';
import { h } from './dom.js';

const SPANS = [{ title: 'The last hour', step: 'minute', stepMs: 60000, steps: 60 }, { title: 'The last day', step: 'hour', stepMs: 3600000, steps: 24 }];
let chosen = SPANS[0];

export const spanChoice = changed => h('div.row', {}, h('label', {}, 'Period',
  h('select', { change: event => { chosen = SPANS[event.target.selectedIndex]; changed(); } },
    SPANS.map(span => h('option', { selected: span === chosen }, span.title)))));

/** Where a bucket begins, in milliseconds: see src/base/run_times.h. */
const bucketStart = bucket => (bucket < 4 ? bucket : (4 + bucket % 4) * 2 ** (Math.floor(bucket / 4) - 1)) / 1000;

/** Times are in milliseconds. `quantile` interpolates within a bucket, and gives null if there was no call. */
export function summary(periods) {
  const sum = field => periods.reduce((total, period) => total + period[field], 0);
  const [calls, total] = [sum('calls'), sum('total_ns') / 1e6], counts = [];
  const longest = periods.reduce((most, period) => Math.max(most, period.max_ns / 1e6), 0);
  for (const [bucket, count] of periods.flatMap(period => period.buckets)) counts[bucket] = (counts[bucket] ?? 0) + count;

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

  return { calls, rows: sum('rows'), total, longest, mean: calls > 0 ? total / calls : null, quantile };
}

/** One statement for each text and database, with a part for each node and user. With an id, the parts have plans and all periods. */
export async function statementHistory(id = 0) {
  const span = chosen;
  const [answers, databases] = await Promise.all([fromEachNode(`api/console/statements/${span.steps * span.stepMs}/${id}`),
    report('databases').then(result => result.rows, () => [])]);
  const byPath = new Map();
  for (const [node, page] of answers) {
    for (const part of page.statements) {
      const path = `${part.id}/${part.database}`, database = databases.find(row => Number(row.oid) === part.database)?.datname;
      if (!byPath.has(path)) byPath.set(path, { path, database, text: part.text, protocol: part.protocol, parts: [], periods: [] });
      byPath.get(path).parts.push({ ...part, node });
      byPath.get(path).periods.push(...part.periods);
    }
  }
  return { statements: [...byPath.values()], span, covered: coverage(answers.length), now: Math.max(...answers.map(([, page]) => page.now_ms)) };
}
