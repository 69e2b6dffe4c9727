// The sizes of databases and buckets. They are measured once, when the page opens.
// SPDX-License-Identifier: Apache-2.0
import { post, query, queryEachDatabase, request } from './api.js';
import { cluster, hasRole } from './cluster.js';
import { bar, card, fill, h, loader, numbers, table } from './dom.js';
import { bytes, count, counted, moment } from './format.js';
import { limitedToReadable } from './rights.js';

const DATABASE = `SELECT pg_database_size(current_database()) AS size, count(*) AS tables FROM pg_stat_user_tables`;
const COLLECTIONS = `SELECT database, count(*) AS collections, sum(documents) AS documents, sum(bytes + index_bytes) AS size
  FROM cairn.collections(), cairn.collection_size(database, name) GROUP BY 1`;
const AGEING_SHOWN = 20;
const ESTIMATES = 'estimates for one replica, with indexes';

/** An item has a `name`, and either a `size` and further `cells`, or a `remark` that says why it has none. */
function sizeTable(titles, items, whenEmpty) {
  const largest = Math.max(1, ...items.map(item => item.size ?? 0));
  return table(['Name', ...numbers(...titles, 'Size'), 'Beside the largest'],
    [...items].sort((a, b) => (b.size ?? -1) - (a.size ?? -1)).map(({ name, size, cells, remark }) => size == null
      ? [name, ...titles.map(() => ''), '', h('span.muted', {}, remark)]
      : [name, ...cells, bytes(size), bar(bytes(size), [[size / largest, 0]])]), whenEmpty);
}

const link = (page, name) => h('a', { href: `#${page}/${encodeURIComponent(name)}` }, name);

async function databases() {
  const all = await queryEachDatabase(DATABASE);
  return card('SQL databases', `${ESTIMATES} · CQL and DynamoDB tables are included`, sizeTable(['Tables'], all.map(({ name, rows, error }) =>
    ({ name: link('tables', name), remark: error?.message, ...rows && { size: Number(rows[0].size), cells: [count(rows[0].tables)] } }))));
}

async function documentDatabases() {
  const { rows } = await query(COLLECTIONS);
  return card('MongoDB databases', ESTIMATES, sizeTable(['Collections', 'Documents'],
    rows.map(row => ({ name: row.database, size: Number(row.size), cells: [count(row.collections), count(row.documents)] })), 'None that you administer.'));
}

/** A bucket is measured by listing it, which can take long. So there is no timeout, and each result is shown as it comes. */
async function buckets(parent, load) {
  const names = (await post('files', {})).entries.map(each => each.key);
  const items = names.map(name => ({ remark: 'measuring', bucket: name }));
  const draw = async () => card('Buckets', 'the current version of each file', sizeTable(['Files', 'With redundancy'],
    items.map(item => ({ ...item, name: link('files', item.bucket) })), 'There is no bucket to show.'));
  await load(draw);
  for (const item of items) {
    if (!parent.isConnected) return;
    try {
      const { ContentSummary: sum } = await (await request(`/webhdfs/v1/${encodeURIComponent(item.bucket)}?op=GETCONTENTSUMMARY`, {})).json();
      Object.assign(item, { size: sum.length, cells: [count(sum.fileCount), bytes(sum.spaceConsumed)] });
    } catch (error) {
      item.remark = error.message;
    }
    await load(draw);
  }
}

const nameOf = object => `${object.kind} ${object.database ? `${object.database}: ` : ''}${object.name}`;

function coldData(objects) {
  const { cold_bytes: stored, cold_waiting_bytes: waiting } = cluster.status?.files ?? {};
  return card('Cold data', stored == null ? '' : `the cold store holds ${bytes(stored)}, and ${bytes(waiting)} are on their way`,
    sizeTable(['Local', 'Cold'], objects.map(each => ({
      name: nameOf(each), size: each.bytes, cells: [bytes(each.bytes - each.cold_bytes), bytes(each.cold_bytes)],
    }))));
}

function nextToGo(objects) {
  const dropTime = ({ ageing }) => ageing.drop_at_ms ?? 0;
  const when = ({ drop_at_ms: time, ttl_column: column, paused }) => paused ? 'paused' : time ? moment(time) : `rows by ${column}`;
  return card('Next to go', `the first ${Math.min(objects.length, AGEING_SHOWN)} of ${counted(objects.length, 'table')} that age`, table(['Name', 'When', ...numbers('Size')],
    objects.toSorted((a, b) => dropTime(a) - dropTime(b)).slice(0, AGEING_SHOWN).map(each => [nameOf(each), when(each.ageing), bytes(each.bytes)])));
}

async function oldData() {
  const { objects } = await (await request('/api/sizes', {})).json();
  const [cold, ageing] = [objects.filter(each => each.cold_bytes), objects.filter(each => each.ageing)];
  return h('div', {}, cold.length > 0 && coldData(cold), ageing.length > 0 && nextToGo(ageing));
}

export function sizesPage(root) {
  const [ofSql, ofBuckets, ofOld, ofDocuments] = [h('div'), h('div'), h('div'), h('div')];
  const loadBuckets = loader(ofBuckets);
  fill(root, ofSql, limitedToReadable('buckets'), ofBuckets, ofOld, ofDocuments);
  loader(ofSql)(databases);
  buckets(ofBuckets, loadBuckets).catch(error => loadBuckets(() => Promise.reject(error)));
  if (hasRole('monitor')) loader(ofOld)(oldData);
  let hasAsked = false;
  return () => { // asking would create the table of documents
    if (hasAsked || ![...cluster.tables.values()].some(each => each.name === '_documents')) return;
    hasAsked = true;
    loader(ofDocuments)(documentDatabases);
  };
}
