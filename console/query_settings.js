// The settings that are stored for a query id. They change its plan without a change of the client.
// SPDX-License-Identifier: Apache-2.0
import { literal, query, queryEachDatabase, switchTo } from './api.js';
import { ask } from './dialog.js';
import { card, h, leftOut, loader, table } from './dom.js';
import { shownProject, statementLink } from './question.js';

const LISTING = 'SELECT * FROM cairn.query_settings()';
const SUGGESTED = ['cairn.avoid_indexes', 'enable_seqscan', 'enable_indexscan', 'enable_hashjoin', 'enable_nestloop', 'cairn.distribute',
  'cairn.distributed_joins', 'cairn.cache_tables', 'cairn.rewrites', 'cairn.statement_memory'];

const idOf = ({ queryid }) => `${literal(queryid)}::int8`;

const removeButton = (setting, changed) => h('button', { 'aria-label': `Remove ${setting.name}`, click: () => ask(
  { title: `Remove ${setting.name}`, text: `The statement is planned without it again: ${setting.query?.slice(0, 300) ?? setting.queryid}`, verb: 'Remove setting' },
  () => query(`SELECT cairn.reset_query_settings(${idOf(setting)}, ${literal(setting.name)})`, setting.database)).then(changed) }, 'Remove');

const storeButton = (statement, changed) => h('button', { click: () => {
  const input = properties => h('input', { required: true, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', ...properties });
  const [name, value] = [input({ list: 'query-settings' }), input({ placeholder: 'such as off, or the names of indexes' })];
  ask({ title: 'Store a setting', text: ['It applies to this statement in every session of the database.',
    h('datalist', { id: 'query-settings' }, SUGGESTED.map(each => h('option', { value: each })))], fields: { Setting: name, Value: value }, verb: 'Store' },
  () => query(`SELECT cairn.set_query_setting(${idOf(statement)}, ${literal(name.value.trim())}, ${literal(value.value)})`, statement.database)).then(changed);
} }, 'Store a setting');

/** Only a project's own SQL reaches its settings. */
export function settingsOfStatement(statement) {
  const { project, database } = statement, title = `Stored settings in database ${database}`;
  if (project !== shownProject()) return card(title, '', h('p', {}, h('button.link', { click: () => switchTo(project, location.hash) }, `Open project ${project}`), ' to see or change them.'));
  const element = h('div'), load = loader(element);
  const show = () => load(async () => {
    const { rows } = await query(`${LISTING} WHERE queryid = ${idOf(statement)} ORDER BY name`, database);
    return card(title, storeButton(statement, show), table([['Setting', 'mono'], ['Value', 'mono'], ['Actions', 'number']],
      rows.map(row => [row.name, row.value, removeButton({ ...row, database }, show)]), 'None. A setting mends a plan without touching the client.'));
  });
  show();
  return element;
}

export async function allSettings(changed) {
  const databases = await queryEachDatabase(`${LISTING} ORDER BY queryid, name`);
  const settings = databases.flatMap(({ name: database, rows = [] }) => rows.map(row => ({ ...row, database })));
  return card('Stored settings of statements', 'a statement’s page stores them', leftOut(databases), databases.some(each => each.rows) && table(
    [['Statement', 'mono long'], 'Database', ['Setting', 'mono'], ['Value', 'mono'], ['Actions', 'number']],
    settings.map(each => [statementLink(each), each.database, each.name, each.value, removeButton(each, changed)]), 'None.'));
}
