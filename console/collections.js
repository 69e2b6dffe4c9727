// MongoDB's collections with their sizes, and the documents of one of them. Both are read through SQL.
// SPDX-License-Identifier: Apache-2.0
import { literal, query } from './api.js';
import { card, folded, h, loader, numbers, partsOf, table } from './dom.js';
import { bytes, count, shownOf } from './format.js';
import { pagerCard, queryPages } from './pager.js';

const LISTING = `SELECT * FROM (SELECT *, count(*) OVER () AS total FROM cairn.collections() ORDER BY 1, 2 LIMIT 200) c,
  cairn.collection_size(database, name) ORDER BY database, name`;

const pathOf = (...names) => `#collections/${names.map(encodeURIComponent).join('/')}`;

async function collectionList() {
  const { rows } = await query(LISTING);
  const sizes = row => row.documents ? [count(row.documents), bytes(row.bytes), bytes(row.index_bytes)] : ['', '', ''];
  return card('Collections', `${shownOf(rows, 'collection')} in the databases that you administer`,
    table(['Name', 'Database', ...numbers('Documents', 'Size', 'Indexes')],
      rows.map(row => [h('a', { href: pathOf(row.database, row.name) }, row.name), row.database, ...sizes(row)]), 'None.'));
}

function documentsCard(database, name) {
  const filter = h('input.mono', { type: 'search', spellcheck: 'false', placeholder: '{"total": {"$gt": 100}}' });
  const source = () => `cairn.documents(${[database, name, filter.value.trim() || '{}'].map(literal).join(', ')}::text, 'relaxed')`;
  const draw = rows => table([['Document', 'mono']], rows.map(row => [folded(row.document, 240)]), 'No documents.');
  return pagerCard({
    title: [h('a', { href: '#collections' }, database), ' / ', name],
    remark: 'the filter is a MongoDB query in Extended JSON',
    fields: h('label.grow', {}, 'Filter', filter),
    begin: () => queryPages(`SELECT document FROM ${source()}`, undefined, draw),
  });
}

/** For the collections that the user may read, but that are not listed. */
function openingForm() {
  const [database, name] = [h('input', { required: true }), h('input', { required: true })];
  const submit = event => { event.preventDefault(); location.hash = pathOf(database.value, name.value); };
  return h('form.card', { submit }, h('div.row', {},
    h('label', {}, 'Database', database), h('label.grow', {}, 'Collection', name), h('button.primary', {}, 'Open')));
}

/** The argument may be "DATABASE/NAME". */
export function collectionsPage(root, argument) {
  const [database, name] = partsOf(argument);
  if (name) {
    root.append(documentsCard(database, name));
    return;
  }
  root.append(openingForm());
  loader(root.appendChild(h('div')))(collectionList);
}
