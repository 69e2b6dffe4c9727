// A query's plan as a tree of boxes, from EXPLAIN's JSON. Rows flow upwards.
// SPDX-License-Identifier: Apache-2.0
import { bar, card, h } from './dom.js';
import { bytes, count, counted, duration } from './format.js';

const IN_HEADING = new Set(['Node Type', 'Relation Name', 'Alias', 'Index Name', 'Subplan Name', 'Plans', 'Total Cost', 'Plan Rows',
  'Actual Total Time', 'Actual Rows', 'Actual Loops', 'Own Time', 'Parent Relationship', 'Startup Cost', 'Plan Width']);

const inputsOf = step => step.Plans ?? [];
const allSteps = step => [step, ...inputsOf(step).flatMap(allSteps)];

/** Subplans hang from the root, whose cost does not include theirs. */
const ownCost = step => Math.max(inputsOf(step).filter(input => !input['Subplan Name'])
  .reduce((rest, input) => rest - (input['Total Cost'] ?? 0), step['Total Cost'] ?? 0), 0);

function figures(step, milliseconds) {
  const [rows, runs, expected] = [step['Actual Rows'], step['Actual Loops'], step['Plan Rows']];
  if (runs === 0) return 'never ran';
  if (runs == null) return expected != null && `about ${counted(expected, 'row')}`;
  return [counted(rows, 'row') + (runs > 1 ? ` × ${count(runs)}` : ''), expected != null && `${count(expected)} expected`,
    milliseconds != null && duration(milliseconds)].filter(Boolean).join(' · ');
}

export function planCard({ Plan: root, 'Execution Time': took, 'Time Spent': spent }, origin) {
  const timed = 'Own Time' in root;
  const own = step => timed ? step['Own Time'] : ownCost(step);
  const total = allSteps(root).reduce((sum, step) => sum + own(step), 0);

  function draw(step) {
    const share = total > 0 ? own(step) / total : 0;
    const source = [step['Relation Name'], step['Index Name'] && `using ${step['Index Name']}`].filter(Boolean).join(' ');
    const details = Object.entries(step).filter(([label]) => !IN_HEADING.has(label));
    return h('li', {}, h('div.step', {},
      step['Subplan Name'] && h('small.muted', {}, step['Subplan Name']),
      h('strong', {}, step['Node Type']), source && h('span.mono', {}, source),
      h('small.muted', {}, figures(step, timed ? own(step) : null)),
      bar(`${count(100 * share)} % of the ${timed ? 'time' : 'cost'}`, [[share, share > 0.3 ? 1 : 0]]),
      details.map(([label, value]) => h('small', {}, h('span.muted', {}, `${label}: `),
        typeof value !== 'number' ? String(value) : label.startsWith('Bytes') ? bytes(value) : count(value)))),
    inputsOf(step).length > 0 && h('ul', {}, inputsOf(step).map(draw)));
  }

  const remark = `${took != null ? `ran for ${duration(took)} · ` : ''}a bar is the step's own share of the ${timed ? 'time' : 'estimated cost'}`;
  const parts = Object.entries(spent ?? {}).filter(([, time]) => time >= took / 100).sort((a, b) => b[1] - a[1]);
  const where = parts.length > 0 && h('p.muted', {}, `Time spent: ${parts.map(([kind, time]) => `${kind} ${duration(time)}`).join(', ')}`);
  return card('Plan', [origin && `${origin} · `, remark], where, h('div.plan', {}, h('ul', {}, draw(root))));
}
