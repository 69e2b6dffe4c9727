// A browser for the keys of key-value tables. It only reads.
// SPDX-License-Identifier: Apache-2.0
import { get, post } from './api.js';
import { badge, card, empty, failure, fill, h, loader, setOptions, table } from './dom.js';
import { bytes, count, duration, textOf } from './format.js';

const hexOf = text => Array.from(new TextEncoder().encode(text), byte => byte.toString(16).padStart(2, '0')).join('');

const pairs = list => list.flatMap((item, index) => index % 2 ? [] : [[textOf(item), textOf(list[index + 1])]]);
const mono = (...titles) => titles.map(title => [title, 'mono']);

/** By type: from what the node read to [columns, rows]. */
const COLLECTIONS = {
  hash: ([, fields]) => [mono('Field', 'Value'), pairs(fields)],
  set: ([, members]) => [mono('Member'), members.map(member => [textOf(member)])],
  list: items => [['Index', ...mono('Value')], items.map((item, index) => [index, textOf(item)])],
  zset: members => [mono('Member', 'Score'), pairs(members.flat())],
  stream: entries => [mono('Id', 'Fields'), entries.map(([id, fields]) => [textOf(id), pairs(fields).map(pair => pair.join(' = ')).join('\n')])],
};

async function valueCard(tableName, key) {
  const { type, ttl_ms: ttl, length, content } = await post('value', { table: tableName, key });
  const title = h('span.row', {}, h('span.mono', {}, textOf(key)), badge('plain', type));
  const expiry = ttl >= 0 ? ` · expires in ${duration(ttl)}` : '';
  if (type === 'string') {
    const part = content.length / 2 < length ? `the first ${bytes(content.length / 2)} of ` : '';
    return card(title, part + bytes(length) + expiry, h('pre', {}, textOf(content)));
  }
  if (!COLLECTIONS[type]) return card(title, '', empty(type === 'none' ? 'There is no such key.' : 'Its value is not shown.'));
  const [columns, rows] = COLLECTIONS[type](content);
  return card(title, `${count(rows.length)} of ${count(length)}${expiry}`, table(columns, rows));
}

export function keysPage(root) {
  const choice = h('select', { change: () => list() });
  const prefix = h('input', { type: 'search', spellcheck: 'false' });
  const [keys, value] = [h('div'), h('div', { 'aria-live': 'polite' }, card('Value', '', empty('Choose a key.')))];
  const [loadKeys, loadValue] = [loader(keys), loader(value)];
  const submit = event => { event.preventDefault(); list(); };
  root.append(
    h('form.card', { submit }, h('div.row', {}, h('label', {}, 'Table', choice), h('label.grow', {}, 'Keys that begin with', prefix), h('button.primary', {}, 'List'))),
    h('div.columns', {}, keys, value));

  function list(query = { table: choice.value, prefix: hexOf(prefix.value) }) {
    loadKeys(async () => {
      const page = await post('keys', query);
      const open = key => h('button.link', { click: () => loadValue(() => valueCard(query.table, key)) }, textOf(key) || '(the empty key)');
      const further = page.next && h('button', { id: 'more-keys', 'data-from': page.next, click: () => list({ ...query, from: page.next }) }, 'More');
      return card(query.table, `${count(page.keys.length)} on this page`, table([['Key', 'mono'], 'Type'], page.keys.map(each => [open(each.key), each.type]),
        page.next ? 'None so far.' : 'No keys.'), h('div.row', {}, further));
    });
  }

  get('/api/tables').then(answer => {
    setOptions(choice, answer.tables.map(each => [each.name, each.name]));
    if (answer.tables.length > 0) list();
    else fill(keys, card('Keys', '', empty('No keys.')));
  }, error => fill(keys, failure(error)));
}
