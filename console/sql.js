// An SQL editor. Each run is a session of its own, as the user who has logged in.
// SPDX-License-Identifier: Apache-2.0
import { identifier, post, query, visited } from './api.js';
import { downloadCsv } from './csv.js';
import { card, failure, fill, folded, h, notice, nullValue, setOptions, table } from './dom.js';
import { count, counted, duration } from './format.js';
import { planCard } from './plan.js';

const LIST_TABLES = `SELECT table_schema, table_name FROM information_schema.tables
  WHERE table_schema NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2`;
const NUMBER_TYPES = new Set([20, 21, 23, 700, 701, 1700]);
const SHOWN_LENGTH = 2000;

// These are kept while the user looks at other pages, and a run goes on meanwhile. The draft also outlasts a reload.
const DRAFT = `draft in ${visited ?? ''}`;
const draft = JSON.parse(sessionStorage.getItem(DRAFT)) ?? { database: 'cairn', text: 'SELECT version()' };
const state = h('span.muted.grow.number', { role: 'status' }, 'Ctrl+Enter runs the text, or the selection');
const results = h('div.stack');
let isRunning = false;

function editDraft(change) {
  Object.assign(draft, change);
  try {
    sessionStorage.setItem(DRAFT, JSON.stringify(draft));
  } catch {
    sessionStorage.removeItem(DRAFT); // the text is too large for the browser's store
  }
}

addEventListener('beforeunload', event => isRunning && event.preventDefault());

const quoted = name => /^[a-z_][a-z0-9_]*$/.test(name) ? name : identifier(name);
const rowsOf = async sql => (await query(sql, draft.database)).rows.map(Object.values);

/** The plan, if the result is that of EXPLAIN (FORMAT JSON). */
function planOf(columns, rows) {
  try {
    const [whole] = columns[0].name === 'QUERY PLAN' ? JSON.parse(rows[0][0]) : [];
    return whole.Plan['Node Type'] && whole;
  } catch {
    return null;
  }
}

function resultCard({ tag, columns, rows, row_count: total, is_cut: isCut }) {
  if (!columns) return notice('good', tag);
  const plan = planOf(columns, rows);
  if (plan) return planCard(plan);
  const download = isCut ? 'a value is too long for the console and was cut, so there is no CSV'
    : h('button.link', { click: () => downloadCsv('result.csv', [columns.map(column => column.name), ...rows]) }, total > rows.length ? `Download these ${count(rows.length)} as CSV` : 'Download these as CSV');
  const remark = total > rows.length ? `the first ${count(rows.length)} of ${counted(total, 'row')}` : counted(total, 'row');
  return card('Result', [remark, rows.length > 0 && [' · ', download]], table(columns.map(column => [column.name, NUMBER_TYPES.has(column.type) ? 'number' : 'mono']),
    rows.map(row => row.map(value => value === null ? nullValue() : folded(value, SHOWN_LENGTH))), 'No rows.'));
}

function outcome({ results, notices, error, left_open: leftOpen }, isTrial) {
  if (isTrial) [results, leftOpen] = [results.slice(1), false]; // without the node's BEGIN
  return [
    error && notice('bad', `Error ${error.code}.`, [error.message, error.detail, error.hint].filter(Boolean).join(' — ')),
    error && results.length > 0 && notice('warn', 'Rolled back,', 'as far as the statements below were not committed explicitly.'),
    leftOpen && notice('warn', 'Rolled back.', 'The transaction was still open at the end: add COMMIT.'),
    notices.map(text => notice('plain', 'Notice.', text)),
    results.map(resultCard),
  ];
}

export function sqlPage(root) {
  const editor = h('textarea', { rows: 8, spellcheck: 'false', 'aria-label': 'SQL statements',
    input: () => editDraft({ text: editor.value }),
    keydown: event => { if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) run(); } }, draft.text);
  const database = h('select', { change: () => { editDraft({ database: database.value }); listTables(); } }, h('option', {}, draft.database));
  const tables = h('select', { change: () => {
    if (!tables.value) return;
    // The new statement is selected, so that Run leaves the rest of the text alone.
    const kept = editor.value.trim() && `${editor.value.trimEnd()}\n`;
    editor.value = `${kept}SELECT * FROM ${tables.value} LIMIT 100;`;
    editDraft({ text: editor.value });
    editor.focus();
    editor.setSelectionRange(kept.length, editor.value.length);
  } });
  const button = h('button.primary', { click: () => run() }, 'Run');
  const explain = h('button', { click: () => run('EXPLAIN (FORMAT JSON)') }, 'Plan');
  const analyze = h('button', { click: () => run('EXPLAIN (ANALYZE, FORMAT JSON)'), title: 'Runs the statement, and rolls it back' }, 'Plan with times');
  root.append(h('section.card', {}, editor, h('div.row', {}, button, explain, analyze, h('label', {}, 'Database', database), h('label', {}, 'Table', tables), state)), results);

  async function listTables() {
    const names = (await rowsOf(LIST_TABLES).catch(() => [])).map(parts => parts.map(quoted).join('.'));
    setOptions(tables, [['', names.length ? 'Choose one' : 'None'], ...names.map(name => [name, name.replace(/^public\./, '')])]);
  }

  async function listDatabases() {
    const names = (await rowsOf('SELECT datname FROM pg_database ORDER BY 1').catch(() => [])).flat();
    setOptions(database, [...new Set([draft.database, ...names])].map(name => [name, name]));
  }

  /** With a prefix, the text must be one statement, and changes nothing. */
  async function run(prefix) {
    if (isRunning) return;
    const sql = editor.value.slice(editor.selectionStart, editor.selectionEnd) || editor.value;
    const began = performance.now();
    isRunning = true;
    button.ariaDisabled = 'true'; // not `disabled`, which would lose the keyboard's focus
    fill(state, 'Running');
    const body = prefix ? { sql: `${prefix} ${sql}`, trial: true } : { sql };
    fill(results, await post('sql', { database: draft.database, whole: true, ...body }).then(answer => outcome(answer, body.trial), error =>
      error.status ? failure(error) : notice('bad', 'No answer.', 'The statements may or may not have run.')));
    fill(state, `Took ${duration(performance.now() - began)}`);
    isRunning = false;
    button.ariaDisabled = null;
    if (/\b(create|drop|alter)\b/i.test(sql)) await Promise.all([listDatabases(), listTables()]);
  }

  listDatabases();
  listTables();
}
