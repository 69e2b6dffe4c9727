// The kinds of statement and request that have taken the most time, and what each user's share uses, on all nodes.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { card, fill, h, loader, numbers, oneAtATime, partsOf, shareBar, table } from './dom.js';
import { bytes, count, duration, durationOrDash, moment } from './format.js';
import { PERIODS, gaps, periodChoice, projectTable, questionForm, statementLink, timestamp } from './question.js';
import { limitedWithout } from './rights.js';
import { statementPage } from './statement.js';
import { summary } from './statement_times.js';

const SHARES_SHOWN = 50;
const choice = periodChoice(PERIODS.hour);

async function shares() {
  const { rows } = await report('shares', '');
  const ofLimit = (used, limit, show) => [used, limit].filter(each => each !== null).map(each => show(Number(each))).join(' of ');
  return card('Shares', 'who uses what, and who was held back, since each node started', table(
    ['User or role', ...numbers('Weight', 'Running', 'Queued', 'Refused', 'Long statements', 'Memory', 'Stored')],
    rows.slice(0, SHARES_SHOWN).map(row => [row.role, row.weight, duration(row.running_ms), duration(row.queued_ms), count(row.refusals),
      ofLimit(row.long_statements, row.long_statements_limit, count), ofLimit(row.memory_bytes, row.memory_limit, bytes),
      ofLimit(row.stored_bytes, row.stored_limit, bytes)])));
}

/** Of the report `statements`. */
export const statementsCard = ({ rows }) => card('Statements', `by total time · read at ${moment(Date.now())}`, projectTable(
  [['Statement', 'mono long'], 'Protocol', 'Database', ...numbers('Calls', 'Rows', 'Median', '99th', 'Total'), 'Share of all time'], rows, row => {
    const { quantile, total } = summary([row]);
    return [statementLink(row), row.protocol, row.database, count(row.calls), row.protocol === 'postgresql' && count(row.rows),
      ...[quantile(0.5), quantile(0.99), total].map(durationOrDash), shareBar(total / row.whole_ms || 0)];
  }, 'No statement has run.'));

async function statements() {
  const answer = await report('statements', timestamp(Date.now() - choice.period.ms), '');
  return [gaps(answer), statementsCard(answer)];
}

/** The argument may name a statement: "QUERYID/PROJECT" or "QUERYID/PROJECT/DATABASE". */
export function statementsPage(root, argument) {
  const [queryid, project, database] = partsOf(argument);
  if (project) return statementPage(root, { queryid, project, database }, choice);
  const [list, ofShares] = [h('div.stack'), h('div')], [load, loadShares] = [loader(list), loader(ofShares)], show = () => load(statements);
  fill(root, limitedWithout('admin', 'your own statements'), questionForm(show, choice.field(show)), list, ofShares);
  show();
  return oneAtATime(() => loadShares(shares));
}
