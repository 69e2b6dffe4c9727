// How a branch differs from its parent, as `cairn branch diff` finds it.
// SPDX-License-Identifier: Apache-2.0
import { changeProjects } from './api.js';
import { badge, card, empty, failure, fill, folded, h, notice, numbers, table } from './dom.js';
import { count } from './format.js';

const SHOWN_MAX = 1000;

function report({ differences: all, cut }) {
  const differences = all.slice(0, SHOWN_MAX), within = (name, database) => database ? `${name} of ${database}` : name;
  const [definitions, counts, remarks] = ['side', 'kind', 'left_out'].map(field => differences.filter(each => each[field]));
  return [
    (cut || all.length > SHOWN_MAX) && notice('warn', 'There are more differences.', h('code', {}, 'cairn branch diff'), ' prints them.'),
    remarks.map(each => notice('plain', 'Note:', each.left_out)),
    definitions.length + counts.length === 0 && empty(`The ${remarks.length ? 'rest of the ' : ''}branch does not differ from its parent.`),
    definitions.length > 0 && table(['Only in the', 'Object', ['Definition', 'mono']],
      definitions.map(({ side, object, database, text }) =>
        [badge(side === 'parent' ? 'bad' : 'good', side), within(object, database), folded(text, 240)])),
    counts.length > 0 && table(['Content', ...numbers('Added', 'Changed', 'Removed')],
      counts.map(({ kind, name, database, added, changed, removed }) =>
        [within(`${kind} ${name}`, database), ...[added, changed, removed].map(count)])),
  ];
}

export function diffCard(name) {
  const [result, since] = [h('div'), h('input', { type: 'checkbox', change: compare })];

  async function compare() {
    const own = h('div.stack', {}, empty('Comparing…'));
    result.replaceChildren(own);
    fill(own, await changeProjects('diff', { name, since_branching: since.checked }).then(report, failure));
  }

  compare();
  return card(`How ${name} differs from its parent`, h('label', {}, since, 'Take the parent as it was at the branching'), result);
}
