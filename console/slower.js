// The statements that have become slower, and whether their plans changed.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { badge, card, fill, h, loader, numbers } from './dom.js';
import { count, decimal, duration } from './format.js';
import { PERIODS, gaps, interval, periodChoice, projectTable, questionForm, statementLink } from './question.js';
import { limitedWithout } from './rights.js';

const choice = periodChoice(PERIODS.day);

const planChange = ({ plan_changed: isChanged, planid_now: plan, reads_before: before, reads_now: now }) => isChanged !== 't' ? plan && badge('plain', 'the same')
  : [badge('warn', 'changed'), before !== now && [h('div.muted', {}, `before: ${before}`), h('div', {}, `now: ${now}`)]];

async function slowdowns() {
  const answer = await report('slower', choice.period === PERIODS.day ? '' : interval(choice.period.ms));
  return [gaps(answer), card('Statements that got slower', 'their mean time, against the day before the period · the worst first', projectTable(
    [['Statement', 'mono long'], 'Database', ...numbers('Calls', 'Before', 'Now', 'Slower by'), 'Plan'], answer.rows,
    row => [statementLink(row), row.database ?? row.protocol, count(row.calls), duration(row.before_ms), duration(row.now_ms), `${decimal(row.factor)} ×`, planChange(row)],
    'No statement got slower.'))];
}

export function slowerPage(root) {
  const list = h('div.stack'), load = loader(list), show = () => load(slowdowns);
  fill(root, limitedWithout('admin', 'your own statements'), questionForm(show, choice.field(show)), list);
  show();
}
