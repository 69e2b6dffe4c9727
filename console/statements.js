// The kinds of statement and request that have taken the most time, and what each user's share uses, on all nodes.
// SPDX-License-Identifier: Apache-2.0
import { OWN_MARK, query, report } from './api.js';
import { cluster, hasRole, overseesProjects } from './cluster.js';
import { bar, card, failure, fill, h, loader, numbers, oneAtATime, table } from './dom.js';
import { bytes, count, duration, durationOrDash } from './format.js';
import { limitedWithout } from './rights.js';
import { statementPage } from './statement.js';
import { spanChoice, statementHistory, summary } from './statement_times.js';

const STATEMENTS_SHOWN = 50;

// The requests of the console's own pages would soon lead the list of a quiet cluster.
const isOwn = ({ text, protocol }) => text.startsWith(OWN_MARK) || (protocol === 'http' && text.endsWith(' /api/console'));

async function shares() {
  const { rows } = await report('shares', '');
  const ofLimit = (used, limit, show) => [used, limit].filter(each => each !== null).map(each => show(Number(each))).join(' of ');
  return card('Shares', 'who uses what, and who was held back, since each node started', table(
    ['User or role', ...['Weight', 'Running', 'Queued', 'Refused', 'Long statements', 'Memory', 'Stored'].map(title => [title, 'number'])],
    rows.slice(0, STATEMENTS_SHOWN).map(row => [row.role, row.weight, duration(row.running_ms), duration(row.queued_ms), count(row.refusals),
      ofLimit(row.long_statements, row.long_statements_limit, count), ofLimit(row.memory_bytes, row.memory_limit, bytes),
      ofLimit(row.stored_bytes, row.stored_limit, bytes)])));
}

async function statements() {
  const history = await statementHistory();
  const all = history.statements.filter(each => !isOwn(each)).map(each => ({ ...each, ...summary(each.periods) })).sort((a, b) => b.total - a.total);
  const whole = all.reduce((sum, each) => sum + each.total, 0) || 1;
  const share = part => h('div.row', {}, bar(`${count(100 * part)} %`, [[part, 1]]), `${count(100 * part)} %`);
  return card('Statements', `by total time · ${history.covered}`, table(
    [['Statement', 'mono long'], 'Protocol', 'Database', ...numbers('Calls', 'Rows', 'Median', '99th', 'Total'), 'Share of all time'],
    all.slice(0, STATEMENTS_SHOWN).map(each => [h('a', { id: `statement-${each.path}`, href: `#statements/${each.path}` }, each.text),
      each.protocol, each.database, count(each.calls), each.protocol === 'postgresql' && count(each.rows),
      ...[each.quantile(0.5), each.quantile(0.99), each.total].map(durationOrDash), share(each.total / whole)]), 'No statement has run.'));
}

const PROJECTS_TOTALS = `SELECT project, query AS text, sum(calls) AS calls, sum(total_exec_time) AS total, max(max_exec_time) AS longest
  FROM cairn.all_statements() WHERE project <> 'default' AND NOT starts_with(query, '${OWN_MARK}') AND query NOT LIKE '%/console'
  GROUP BY 1, 2 ORDER BY 4 DESC LIMIT ${STATEMENTS_SHOWN}`;

/** The nodes keep a history only for the default project. */
async function totals(ofProjects) {
  const { rows } = await (ofProjects ? query(PROJECTS_TOTALS) : report('statement_totals'));
  return card(ofProjects ? 'Statements of projects' : 'Statements', 'by total time, since each node started', table(
    [...ofProjects ? ['Project'] : [], ['Statement', 'mono long'], ...numbers('Calls', 'Mean', 'Longest', 'Total')],
    rows.map(({ project, text, calls, total, longest }) =>
      [...ofProjects ? [project] : [], text, count(calls), ...[total / calls, longest, total].map(duration)]), 'No statement has run.'));
}

export function statementsPage(root, path) {
  const hasHistory = !cluster.project && hasRole('monitor');
  if (hasHistory && /^\d+\/\d+$/.test(path)) return statementPage(root, path);
  const list = h('div.stack'), load = loader(list);
  const show = () => load(() => Promise.all([hasHistory ? statements() : totals(false), overseesProjects() && totals(true).catch(failure), shares()]));
  fill(root, limitedWithout('admin', 'your own statements'), hasHistory && spanChoice(show), list);
  return oneAtATime(show);
}
