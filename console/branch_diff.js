// How a branch differs from its parent, as `cairn branch diff` finds it.
// SPDX-License-Identifier: Apache-2.0
import { post } from './api.js';
import { badge, card, empty, failure, fill, folded, h, notice, numbers, table } from './dom.js';
import { count } from './format.js';

function report({ differences, cut }) {
  const [definitions, counts, remarks] = ['side', 'kind', 'left_out'].map(field => differences.filter(each => each[field]));
  return [
    cut && notice('warn', 'There are more differences.', h('code', {}, 'cairn branch diff'), ' prints them all.'),
    remarks.map(each => notice('plain', 'Note:', each.left_out)),
    definitions.length + counts.length === 0 && empty('The branch does not differ from its parent.'),
    definitions.length > 0 && table(['Only in the', 'Object', ['Definition', 'mono']],
      definitions.map(({ side, object, text }) => [badge(side === 'parent' ? 'bad' : 'good', side), object, folded(text, 240)])),
    counts.length > 0 && table(['Content', ...numbers('Added', 'Changed', 'Removed')],
      counts.map(({ kind, name, added, changed, removed }) => [`${kind} ${name}`, ...[added, changed, removed].map(count)])),
  ];
}

/** `database` is one to which the user may connect, or undefined for the default one. */
export function diffCard(branch, database) {
  const [result, since] = [h('div'), h('input', { type: 'checkbox', change: compare })];

  async function compare() {
    const own = h('div.stack', {}, empty('Comparing…'));
    result.replaceChildren(own);
    fill(own, await post('diff', { branch, database, since_branching: since.checked }).then(report, failure));
  }

  compare();
  return card(`How ${branch} differs from its parent`, h('label', {}, since, 'Take the parent as it was at the branching'), result);
}
