// The indexes to create or to drop in each database of the project, and the settings that are stored for statements.
// SPDX-License-Identifier: Apache-2.0
import { change, queryEachDatabase } from './api.js';
import { overseesProjects } from './cluster.js';
import { ask } from './dialog.js';
import { card, empty, fill, h, leftOut, loader, notice, table } from './dom.js';
import { count, counted, duration } from './format.js';
import { allSettings } from './query_settings.js';
import { gaps, statementLink } from './question.js';

const STATEMENTS_LINKED = 3;

function runButton({ action, statement, table_name: name, database }, changed) {
  const question = action === 'create' ? { title: `Create an index on ${name}`, verb: 'Create index' } : { title: `Drop an index of ${name}`, verb: 'Drop index', isHarmful: true };
  return h('button', { 'aria-label': question.title, click: () => ask({ ...question, text: [`In database ${database}: `, h('code', {}, statement)] },
    () => change(statement, database)).then(answer => answer && changed()) }, action === 'create' ? 'Create' : 'Drop');
}

function saving({ saved_ms: saved, saved_share: share, calls, queryids, database }) {
  const links = queryids.match(/-?\d+/g).slice(0, STATEMENTS_LINKED).map((queryid, index) => statementLink({ queryid, database, query: `statement ${index + 1}` }));
  return [h('strong', {}, duration(saved)), h('div.muted', {}, `${count(100 * share)} % of the cost of ${counted(Number(calls), 'call')}`), h('div.row', {}, links)];
}

async function indexes(changed) {
  const databases = await queryEachDatabase('SELECT * FROM cairn.advise_indexes()'), answered = databases.filter(each => each.rows);
  const all = answered.flatMap(({ name: database, rows }) => rows.map(row => ({ ...row, database })));
  const [creates, drops] = ['create', 'drop'].map(action => all.filter(each => each.action === action));
  const cells = each => [each.database, each.statement, each.reason], columns = ['Database', ['Statement', 'mono long'], 'Why'];
  return [leftOut(databases), gaps(...answered), answered.length > 0 && [
    card('Indexes that would help', 'estimates, for the statements that have run', table([...columns, 'It would have saved', ['Actions', 'number']],
      creates.sort((a, b) => b.saved_ms - a.saved_ms).map(each => [...cells(each), saving(each), runButton(each, changed)]), 'None.')),
    card('Indexes that could go', '', table([...columns, ['Actions', 'number']], drops.map(each => [...cells(each), runButton(each, changed)]), 'None.'))]];
}

export function advicePage(root) {
  const [ofIndexes, ofSettings] = [h('div.stack', {}, empty('Planning the recorded statements again…')), h('div')];
  const [loadIndexes, loadSettings] = [loader(ofIndexes), loader(ofSettings)];
  const showIndexes = () => loadIndexes(() => indexes(showIndexes)), showSettings = () => loadSettings(() => allSettings(showSettings));
  fill(root, overseesProjects() && notice('plain', 'This is the default project.', 'Choose another in the switcher for its advice.'), ofIndexes, ofSettings);
  showIndexes();
  showSettings();
}
