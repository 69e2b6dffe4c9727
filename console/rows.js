// The rows of a table or a view, with the columns that the user may read.
// SPDX-License-Identifier: Apache-2.0
import { identifier, literal } from './api.js';
import { card, empty, folded, h, nullValue, table } from './dom.js';
import { pagerCard, queryPages } from './pager.js';

/** From a column and a value, both as SQL, to a condition. */
const TESTS = {
  contains: (column, value) => `strpos(lower(${column}::text COLLATE "default"), lower(${value})) > 0`,
  ...Object.fromEntries(['=', '<>', '<', '<=', '>', '>='].map(sign => [sign, (column, value) => `${column} ${sign} ${value}`])),
  'is null': column => `${column} IS NULL`,
  'is not null': column => `${column} IS NOT NULL`,
};

const choice = (label, texts) => h('select', { 'aria-label': label }, texts.map(text => h('option', {}, text)));
const isReadable = column => column.readable === 't';
const nameOf = column => identifier(column.attname);

/** The ORDER BY clauses by their titles. Pages have a certain order only by a key, but that may mean sorting the whole table. */
function ordersOf(columns) {
  const key = columns.filter(column => column.in_key).sort((a, b) => a.in_key - b.in_key);
  const by = direction => `ORDER BY ${key.map(column => `${nameOf(column)} ${direction}`).join(', ')}`;
  return { ...key.length > 0 && key.every(isReadable) && { 'by key': by('ASC'), 'last key first': by('DESC') }, unsorted: '' };
}

/** The relation's `name` is that of its regclass, and so is quoted already. */
export function rowsCard(title, database, relation, allColumns) {
  const columns = allColumns.filter(isReadable), orders = ordersOf(allColumns);
  if (columns.length === 0) return card(title, '', empty('It has no column that you may read.'));
  const column = choice('Column', ['any column', ...columns.map(each => each.attname)]);
  const [test, order] = [choice('Comparison', Object.keys(TESTS)), choice('Order', Object.keys(orders))];
  const value = h('input.grow', { type: 'search', spellcheck: 'false', 'aria-label': 'Value' });

  /** A value can't have the types of all columns, so "any column" compares their texts. */
  function where() {
    if (test.value === 'contains' && !value.value) return '';
    const tested = column.selectedIndex > 0 ? [nameOf(columns[column.selectedIndex - 1])] : columns.map(each => `${nameOf(each)}::text`);
    return `WHERE ${tested.map(each => TESTS[test.value](each, literal(value.value))).join(' OR ')}`;
  }

  const draw = rows => table(columns.map(each => [each.attname, each.category === 'N' ? 'number' : 'mono']),
    rows.map(row => columns.map(({ attname }) => row[attname] == null ? nullValue() : folded(row[attname], 100))), 'No rows.');
  return pagerCard({
    title,
    remark: columns.length < allColumns.length && 'only the columns that you may read',
    fields: [h('span.muted', {}, 'Rows where'), column, test, value, order],
    begin: () => queryPages(`SELECT ${columns.map(nameOf).join(', ')} FROM ${relation.name} ${where()} ${orders[order.value]}`, database, draw),
    waiting: relation.relkind === 'v' && 'Show runs the query of this view.',
  });
}
