// What internal tables and their keys stand for. SQL is asked in the background, as the user who has logged in, so a page never
// waits for it. Until it has answered, or if it refuses, a plainer name is shown.
// SPDX-License-Identifier: Apache-2.0
import { literal, query, report } from './api.js';
import { cluster, isInternal } from './cluster.js';

const FRESH_MS = 30000;
const KNOWN_MAX = 5000;
const BATCH_MAX = 500;
const HIDDEN = '(hidden)';
const TITLES = { _documents: 'all collections', _files: 'all buckets', _topics: 'all topics', _jobs: 'all jobs' };

const databases = new Map([['1', 'cairn']]); // by oid
const known = new Map(); // "TABLE HEX" → { askedAt, object, key }
let wanted = []; // of { table, hex, entry }
let listedAt = 0, asking = false, changed;

export const onNewNames = callback => { changed = callback; };

/** [the oid of the database, that of a table with partitions of its own], as far as the name has them. */
const sqlParts = name => name.match(/^_sql\.(\d+)(?:\.(\d+))?$/)?.slice(1) ?? [];

async function listDatabases() {
  listedAt = Date.now();
  for (const { oid, datname } of (await report('databases')).rows) databases.set(oid, datname);
}

async function describeAll(database, batch) {
  const values = batch.map(({ table, hex }, index) => `(${index}, ${literal(table)}, '${hex}')`).join(', ');
  const { rows } = await query(`SELECT n, object, key FROM (VALUES ${values}) AS wanted (n, name, hex),
    cairn.describe_key(name, decode(hex, 'hex'))`, database);
  for (const { n, object, key } of rows) Object.assign(batch[n].entry, { object: object?.replace('table public.', 'table '), key });
}

async function ask() {
  while (wanted.length > 0) {
    const batch = wanted.splice(0, BATCH_MAX), oidOf = ({ table }) => sqlParts(table)[0] ?? '1';
    if (Date.now() > listedAt + FRESH_MS || batch.some(each => !databases.has(oidOf(each)))) await listDatabases().catch(() => {});
    for (const oid of new Set(batch.map(oidOf)))
      if (databases.has(oid)) await describeAll(databases.get(oid), batch.filter(each => oidOf(each) === oid)).catch(() => {});
    changed();
  }
  asking = false;
}

function lookUp(table, hex) {
  if (known.size > KNOWN_MAX) {
    known.clear();
    wanted = [];
  }
  const entry = known.get(`${table} ${hex}`) ?? { askedAt: 0 };
  known.set(`${table} ${hex}`, entry);
  if (Date.now() < entry.askedAt + FRESH_MS) return entry;
  entry.askedAt = Date.now();
  wanted.push({ table, hex, entry });
  if (!asking) setTimeout(ask);
  asking = true;
  return entry;
}

/** The status names a project's table NAME~PROJECT. Only that project's SQL could say more about it. */
function titleInProject(name, project) {
  const [database, home] = sqlParts(name), place = `database ${database === '1' ? 'cairn' : database}`;
  return `${project}: ${home ? `table ${home} in ${place}` : database ? place : TITLES[name] ?? name}`;
}

export function tableTitle({ name }) {
  if (name.includes('~')) return titleInProject(...name.split('~'));
  const [database, home] = sqlParts(name);
  if (!database) return TITLES[name] ?? name;
  const { object } = lookUp(name, ''), place = `database ${databases.get(database) ?? database}`;
  return home ? `${object ?? `table ${home}`} in ${place}` : place;
}

export const tableName = id => cluster.tables.has(id) ? tableTitle(cluster.tables.get(id)) : `table ${id}`;

/** Holds only what Cairn keeps for itself. */
export const isSystem = table => table.id === 0 || table.name.split('~')[0] === '_jobs';

/** Nodes write a key as ASCII, with a backslash before a quote, a backslash, or x and two digits. */
const hexOfEscaped = text => Array.from(text.matchAll(/\\x(..)|\\?(.)/g),
  ([, digits, character]) => digits ?? character.charCodeAt(0).toString(16).padStart(2, '0')).join('');

/** Gives { object, key } for the text that a node shows of a key. `object` is missing if it is not known. */
export function describeKey(tableId, text) {
  const table = cluster.tables.get(tableId);
  if (!table || !isInternal(table) || text === HIDDEN) return { key: text };
  if (isSystem(table)) return { object: tableTitle(table), key: '' };
  if (table.name.includes('~')) return { key: text };
  const { object, key } = lookUp(table.name, hexOfEscaped(text));
  return object ? { object, key: key ?? '' } : { key: text };
}
