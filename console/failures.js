// The requests that failed or timed out, and the failed runs of jobs.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { card, fill, h, loader, numbers, remarks } from './dom.js';
import { count } from './format.js';
import { PERIODS, extent, gaps, interval, periodChoice, projectTable, questionForm, statementLink, whyLink } from './question.js';
import { limitedWithout } from './rights.js';

const choice = periodChoice(PERIODS.day);

const cause = ({ code, reason }) => [h('code', {}, code), reason && h('div', {}, reason.replaceAll('_', ' '))];
const times = ({ first, last, count: number }) => [count(number), [whyLink(last), number > 1 && h('div.muted', {}, 'first ', whyLink(first))]];

async function failures() {
  const answer = await report('failures', interval(choice.period.ms)), common = ['User', 'Error', ...numbers('Times'), 'Last'];
  return [gaps(answer), remarks([extent(answer, 'kind')]),
    card('Jobs', '', projectTable(['Job', ...common], answer.rows.filter(row => row.job), row => [row.job, row.usename, cause(row), ...times(row)], 'No job failed.')),
    card('Requests', '', projectTable([['Statement', 'mono long'], 'Protocol', ...common], answer.rows.filter(row => !row.job),
      row => [statementLink(row), row.protocol, row.usename, cause(row), ...times(row)], 'No request failed.')),
    remarks(['The record keeps an error’s code but not its message, which can hold data.'])];
}

export function failuresPage(root) {
  const list = h('div.stack'), load = loader(list), show = () => load(failures);
  fill(root, limitedWithout('admin', 'your own failures'), questionForm(show, choice.field(show)), list);
  show();
}
