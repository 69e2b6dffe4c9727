// The tables of a SQL database with their sizes and usage, and the rows and the definition of one of them.
// SPDX-License-Identifier: Apache-2.0
import { literal, query } from './api.js';
import { badge, bar, card, empty, h, loader, numbers, partsOf, setOptions, table } from './dom.js';
import { bytes, count, shownOf } from './format.js';
import { rowsCard } from './rows.js';

const TABLES_SHOWN = 200;
const KINDS = { r: 'table', p: 'partitioned table', m: 'materialized view', v: 'view', cql: 'CQL table' };

// Sizes are estimated from samples, so only those of the tables that are shown are asked for.
// A CQL table is a view `t` of the table `t$rows`, in a schema that has `$keyspace`. It is listed once, with the figures of its rows.
const listTables = search => `SELECT t.*, n_live_tup AS rows, pg_table_size(stored) AS size, pg_indexes_size(stored) AS index_size,
    seq_scan, idx_scan, n_tup_ins + n_tup_upd + n_tup_del AS written
  FROM (WITH cql AS (SELECT oid, relnamespace, relname FROM pg_class WHERE (relname = '$keyspace' OR relname LIKE '%$rows')
      AND relnamespace IN (SELECT relnamespace FROM pg_class WHERE relname = '$keyspace'))
    SELECT c.oid, coalesce(cql.oid, c.oid) AS stored, nspname, c.relname, count(*) OVER () AS total,
      CASE WHEN cql.oid IS NULL THEN relkind::text ELSE 'cql' END AS relkind
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      LEFT JOIN cql ON cql.relnamespace = c.relnamespace AND cql.relname::text = c.relname || '$rows'
    WHERE relkind IN ('r', 'p', 'm', 'v') AND nspname NOT IN ('pg_catalog', 'information_schema')
      AND c.oid NOT IN (SELECT oid FROM cql) AND NOT (nspname = 'dynamodb' AND c.relname = ':tokens')
      AND strpos(lower(nspname || '.' || c.relname), lower(${literal(search)})) > 0 ORDER BY 3, 4 LIMIT ${TABLES_SHOWN}) t
  LEFT JOIN pg_stat_all_tables ON relid = stored ORDER BY nspname, t.relname`;

const definitionQueries = oid => [
  `SELECT oid::regclass AS name, relname, relkind, obj_description(oid, 'pg_class') AS comment,
    CASE WHEN relkind IN ('v', 'm') THEN pg_get_viewdef(oid, true) END AS view FROM pg_class WHERE oid = ${oid}`,
  `SELECT attname, format_type(atttypid, atttypmod) AS type, attnotnull, attidentity, attgenerated, pg_get_expr(adbin, adrelid) AS default,
    col_description(attrelid, attnum) AS comment, has_column_privilege(attrelid, attnum, 'SELECT') AS readable,
    (SELECT typcategory FROM pg_type WHERE oid = atttypid) AS category,
    (SELECT array_position(conkey, attnum) FROM pg_constraint WHERE conrelid = ${oid} AND contype = 'p') AS in_key
    FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = ${oid} AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
  `SELECT indexrelid::regclass AS name, pg_get_indexdef(indexrelid) AS definition, indisvalid, indisprimary,
    pg_relation_size(indexrelid) AS size, idx_scan FROM pg_index LEFT JOIN pg_stat_all_indexes USING (indexrelid)
    WHERE indrelid = ${oid} ORDER BY indisprimary DESC, indexrelid`,
  `SELECT conname, pg_get_constraintdef(oid) AS definition, conrelid, conrelid::regclass AS owner, confrelid, confrelid::regclass AS parent
    FROM pg_constraint WHERE conrelid = ${oid} OR confrelid = ${oid} ORDER BY conrelid <> ${oid}, conname`,
];

const countOrBlank = number => number && count(number);
const link = (database, oid, text) => h('a', { href: `#tables/${encodeURIComponent(database)}/${oid}` }, text);

async function tableList(database, search) {
  const { rows } = await query(listTables(search), database);
  const whole = row => Number(row.size) + Number(row.index_size);
  const largest = Math.max(1, ...rows.map(whole));
  const sizes = row => row.relkind === 'v' ? ['', '', '', ''] : [countOrBlank(row.rows), bytes(row.size), bytes(row.index_size),
    bar(bytes(whole(row)), [[row.size / largest, 0], [row.index_size / largest, 2]])];
  const usage = row => [row.seq_scan, row.idx_scan, row.written].map(number => row.relkind === 'p' ? '' : countOrBlank(number));
  return card('Tables and views', `${shownOf(rows, 'table')} · sizes are estimates, of one replica · use is counted since the nodes started`, table(
    ['Name', 'Schema', 'Kind', ...numbers('Rows', 'Size', 'Indexes'), 'Beside the largest', ...numbers('Whole scans', 'Index scans', 'Rows written')],
    rows.sort((a, b) => whole(b) - whole(a)).map(row => [link(database, row.oid, row.relname), row.nspname, KINDS[row.relkind], ...sizes(row), ...usage(row)]),
    search ? 'No name matches.' : 'This database has no tables.'));
}

const defaultOf = column => column.attidentity ? 'identity' : column.attgenerated ? `generated as ${column.default}` : column.default;

async function definition(database, oid) {
  const [[relation], columns, indexes, constraints] =
    (await Promise.all(definitionQueries(oid).map(sql => query(sql, database)))).map(result => result.rows);
  const trail = [h('a', { href: `#tables/${encodeURIComponent(database)}` }, database), ' / ', relation?.name];
  if (!relation) return card(trail, '', empty('There is no such table.'));
  const other = each => Number(each.conrelid) !== oid ? ['from ', link(database, each.conrelid, each.owner)]
    : each.confrelid !== '0' && ['to ', link(database, each.confrelid, each.parent)];
  return [
    rowsCard(trail, database, relation, columns),
    card('Columns', [KINDS[relation.relkind], ' · ', h('a', { href: `#changes/${encodeURIComponent(relation.relname)}` }, 'Who changed it')], relation.comment && h('p', {}, relation.comment),
      table([['Column', 'mono'], ['Type', 'mono'], 'Nulls', ['Default', 'mono'], 'Comment'],
        columns.map(each => [each.attname, each.type, each.attnotnull === 't' ? 'not null' : '', defaultOf(each), each.comment]), 'No columns.')),
    relation.view && card('Query', '', h('pre', {}, relation.view)),
    indexes.length > 0 && card('Indexes', '', table(['Name', ['Definition', 'mono'], ...numbers('Size', 'Scans')], indexes.map(each => [
      [each.name, ' ', each.indisvalid !== 't' && badge('warn', 'not valid')], each.definition,
      each.indisprimary === 't' ? 'orders the rows' : bytes(each.size), countOrBlank(each.idx_scan)]))),
    constraints.length > 0 && card('Constraints', '', table(['Name', ['Definition', 'mono'], 'Reference'],
      constraints.map(each => [each.conname, each.definition, other(each)]))),
  ];
}

/** The argument is "DATABASE" or "DATABASE/OID". */
export function tablesPage(root, argument) {
  const [named, oid] = partsOf(argument);
  const [database, list] = [named || 'cairn', h('div.stack')];
  const load = loader(list);
  if (/^\d{1,10}$/.test(oid)) {
    root.append(list);
    load(() => definition(database, Number(oid)));
    return;
  }
  const choice = h('select', { change: () => { location.hash = `tables/${encodeURIComponent(choice.value)}`; } }, h('option', {}, database));
  const search = h('input', { type: 'search', spellcheck: 'false' });
  const show = () => load(() => tableList(database, search.value));
  root.append(h('form.card', { submit: event => { event.preventDefault(); show(); } }, h('div.row', {},
    h('label', {}, 'Database', choice), h('label.grow', {}, 'Names that contain', search), h('button.primary', {}, 'List'))), list);
  show();
  query('SELECT datname FROM pg_database ORDER BY 1', database).then(({ rows }) => setOptions(choice, rows.map(row => [row.datname, row.datname])), () => {});
}
