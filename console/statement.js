// One kind of statement: its percentiles, their history, who ran it where, and its plan.
// SPDX-License-Identifier: Apache-2.0
import { UNITS, clusterLines, lineChart } from './charts.js';
import { card, empty, figure, fill, h, loader, numbers, table } from './dom.js';
import { count, duration, durationOrDash, moment } from './format.js';
import { planCard } from './plan.js';
import { spanChoice, statementHistory, summary } from './statement_times.js';

const PERCENTILES = [['Median', 0.5], ['95th percentile', 0.95], ['99th percentile', 0.99]];

function samplesOf(periods, { stepMs, steps }, now) {
  return Array.from({ length: steps }, (_, index) => {
    const time = (Math.floor(now / stepMs) - steps + 1 + index) * stepMs;
    const { calls, quantile } = summary(periods.filter(period => period.start_ms >= time && period.start_ms < time + stepMs));
    return { time, calls, median: quantile(0.5), slow: quantile(0.99) };
  });
}

function heading({ text, protocol, database, periods }, covered) {
  const all = summary(periods);
  return [
    card([h('a', { href: '#statements' }, 'Statements'), ' / ', [protocol, database].filter(Boolean).join(' · ')], covered, h('pre', {}, text)),
    h('div.figures', {}, figure('Calls', count(all.calls), `${duration(all.total)} in all`),
      PERCENTILES.map(([label, share]) => figure(label, durationOrDash(all.quantile(share)))),
      figure('Longest', durationOrDash(all.quantile(1)), `the mean is ${durationOrDash(all.mean)}`)),
  ];
}

function plan({ parts, protocol }) {
  const [newest] = parts.filter(part => part.plan).sort((a, b) => b.planned_ms - a.planned_ms);
  if (newest) return planCard(JSON.parse(newest.plan)[0], `as it ran on node ${newest.node.id} at ${moment(newest.planned_ms)}`);
  return protocol === 'postgresql' && card('Plan', '', empty('None was kept. The statement has no plan, or a very large one.'));
}

const callers = parts => card('By node and user', '', table(['Node', 'User', ...numbers('Calls', ...PERCENTILES.map(([label]) => label), 'Total')],
  parts.filter(part => part.periods.length > 0).map(({ node, user, periods }) => {
    const { calls, total, quantile } = summary(periods);
    return [node.id, user, count(calls), ...PERCENTILES.map(([, share]) => durationOrDash(quantile(share))), duration(total)];
  }), 'It has not run in this period.'));

/** The path is "ID/DATABASE". */
export function statementPage(root, path) {
  const source = { samples: [], stepMs: 60000 };
  const calls = lineChart(clusterLines({ calls: 'Calls' }), UNITS.count, source);
  const latency = lineChart(clusterLines({ median: 'Median', slow: '99th percentile' }), UNITS.milliseconds, source);
  const [above, below, remark] = [h('div.stack'), h('div.stack'), h('span')];
  const load = loader(above);
  const show = () => load(async () => {
    const { statements, span, covered, now } = await statementHistory(path.split('/')[0]);
    const statement = statements.find(each => each.path === path);
    if (!statement || !above.isConnected) return card('Statement', covered, empty('No node has a history of this statement.'));
    Object.assign(source, { samples: samplesOf(statement.periods, span, now), stepMs: span.stepMs });
    for (const chart of [calls, latency]) chart.update();
    fill(remark, `in each ${span.step}`);
    fill(below, plan(statement), callers(statement.parts));
    return heading(statement, covered);
  });
  root.append(spanChoice(show), above, h('div.columns', {}, card('Calls', remark, calls.element), card('Latency', '', latency.element)), below);
  return show;
}
