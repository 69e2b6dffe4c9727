// One kind of statement: its percentiles, their history, its plans, its stored settings, and who ran it where.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { UNITS, clusterLines, lineChart } from './charts.js';
import { card, empty, figure, fill, h, loader, numbers, table } from './dom.js';
import { bytes, count, decimal, duration, durationOrDash, moment } from './format.js';
import { planCard } from './plan.js';
import { settingsOfStatement } from './query_settings.js';
import { askWhy, gaps, interval, questionForm, timestamp } from './question.js';
import { summary } from './statement_times.js';

const PERCENTILES = [['Median', 0.5], ['95th percentile', 0.95], ['99th percentile', 0.99]];

function samplesOf(steps, since, { ms, stepMs }) {
  const byIndex = Map.groupBy(steps, step => Math.floor((Date.parse(step.time) - since) / stepMs));
  return Array.from({ length: ms / stepMs }, (_, index) => {
    const { calls, quantile } = summary(byIndex.get(index) ?? []);
    return { time: since + index * stepMs, calls, median: quantile(0.5), slow: quantile(0.99) };
  });
}

function figures(all, isSql) {
  const [read, spilled] = [all.sum('rows_read'), all.sum('spilled_bytes')];
  return h('div.figures', {}, figure('Calls', count(all.calls), `${duration(all.total)} in all`),
    PERCENTILES.map(([label, share]) => figure(label, durationOrDash(all.quantile(share)))),
    figure('Longest', durationOrDash(all.quantile(1)), `the mean is ${durationOrDash(all.mean)}`),
    isSql && figure('Rows read a call', decimal(read / all.calls), spilled > 0 ? `${bytes(spilled)} spilled in all` : `for ${decimal(all.sum('rows') / all.calls)} returned`));
}

/** It draws the newest, or the one that the user chooses. A plan has times if a run after a slow one was measured. */
function plansCards(plans) {
  if (plans.length === 0) return card('Plan', '', empty('None was kept. The statement has no plan, or a very large one.'));
  const drawn = h('div');
  const draw = ({ plan, timed_plan: timed, first }) => drawn.replaceChildren(timed ?? plan
    ? planCard(JSON.parse(timed ?? plan)[0], `first used at ${moment(first)}`) : card('Plan', '', empty('It was too large to be kept.')));
  draw(plans[0]);
  return [plans.length > 1 && card('Plans', 'the last one used comes first', table(['Reads', 'From', 'To', ...numbers('Calls', 'Mean')], plans.map(each =>
    [h('button.link', { click: () => draw(each) }, each.reads ?? 'no table'), moment(each.first), moment(each.last), count(each.calls), duration(each.mean_ms)]))), drawn];
}

const callers = parts => card('By node and user', '', table(['Node', 'User', 'Database', ...numbers('Calls', ...PERCENTILES.map(([label]) => label), 'Total')],
  parts.map(({ node, usename, database, steps }) => {
    const { calls, total, quantile } = summary(steps);
    return [node, usename, database, count(calls), ...PERCENTILES.map(([, share]) => durationOrDash(quantile(share))), duration(total)];
  })));

/** `choice` is that of the period. */
export function statementPage(root, { queryid, project, database }, choice) {
  const source = { samples: [], pick: askWhy };
  const charts = [lineChart(clusterLines({ calls: 'Calls' }), UNITS.count, source), lineChart(clusterLines({ median: 'Median', slow: '99th percentile' }), UNITS.milliseconds, source)];
  const [above, below, remark] = [h('div.stack'), h('div.stack'), h('span')], load = loader(above);
  const history = h('div.columns', { hidden: true }, card('Calls', remark, charts[0].element), card('Latency', 'click to ask why', charts[1].element));
  const trail = (...names) => [h('a', { href: '#statements' }, 'Statements'), ' / ', names.filter(Boolean).join(' · ')];

  async function read() {
    const { period } = choice, since = (Math.floor(Date.now() / period.stepMs) + 1) * period.stepMs - period.ms;
    const answers = await Promise.all([report('statement', queryid, project, timestamp(since), interval(period.stepMs)), report('plans', queryid, project, timestamp(since))]);
    if (period !== choice.period || !above.isConnected) return null;
    const parts = answers[0].rows.filter(row => !database || row.database === database).map(row => ({ ...row, steps: JSON.parse(row.steps) }));
    history.hidden = below.hidden = parts.length === 0;
    if (parts.length === 0) return [gaps(...answers), card(trail(queryid), '', empty('The record has no successful run of it in this period.'))];
    const [{ query, protocol }] = parts, steps = parts.flatMap(part => part.steps), isSql = protocol === 'postgresql';
    Object.assign(source, { samples: samplesOf(steps, since, period), stepMs: period.stepMs });
    for (const chart of charts) chart.update();
    fill(remark, `in each ${period.step}`);
    below.replaceChildren(h('div.stack', {}, isSql && [plansCards(answers[1].rows),
      [...new Set(parts.map(part => part.database))].map(each => settingsOfStatement({ queryid, project, database: each }))], callers(parts)));
    return [gaps(...answers), card(trail(project !== 'default' && project, protocol, database), `query id ${queryid}`, h('pre', {}, query)), figures(summary(steps), isSql)];
  }

  const show = () => load(read);
  root.append(questionForm(show, choice.field(show)), above, history, below);
  show();
}
