// Who changed a definition, a right or a setting.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { card, fill, folded, h, loader, partsOf } from './dom.js';
import { PERIODS, extent, gaps, interval, periodChoice, projectTable, questionForm, whyLink } from './question.js';
import { limitedWithout } from './rights.js';

const choice = periodChoice(PERIODS.fortnight);

async function changes(name) {
  const answer = await report('changes', name, interval(choice.period.ms));
  return [gaps(answer), card('Changes', extent(answer, 'change'), projectTable(['Time', 'User', 'Kind', 'Database', 'Object', ['Change', 'mono long']], answer.rows,
    row => [whyLink(row.time), row.usename, row.kind, row.database, row.object, row.detail && folded(row.detail, 300)], 'The record has no such change.'))];
}

/** The argument may name the object. */
export function changesPage(root, argument) {
  const name = h('input', { type: 'search', spellcheck: 'false', value: partsOf(argument)[0], placeholder: 'a table, role, topic or bucket' });
  const list = h('div.stack'), load = loader(list), show = () => load(() => changes(name.value.trim()));
  fill(root, limitedWithout('admin', 'your own changes'), questionForm(show, h('label.grow', {}, 'Name', name), choice.field(show)), list);
  show();
}
