// The kinds of statement and request that have taken the most time, and what each user's share uses, on all nodes.
// SPDX-License-Identifier: Apache-2.0
import { OWN_MARK, query } from './api.js';
import { bar, card, h, loader, table } from './dom.js';
import { bytes, count, duration } from './format.js';

// Without the statements of the console's own pages, which would soon lead the list of a quiet cluster.
const STATEMENTS = `SELECT query, protocol, datname, calls, rows, total_exec_time AS total, mean_exec_time AS mean, max_exec_time AS longest,
    total_exec_time / nullif(sum(total_exec_time) OVER (), 0) AS share
  FROM pg_stat_statements LEFT JOIN pg_database d ON d.oid = dbid
  WHERE NOT starts_with(query, '${OWN_MARK}') AND (protocol <> 'http' OR query NOT LIKE '% /api/console')
  ORDER BY total_exec_time DESC LIMIT 50`;

const SHARES = 'SELECT * FROM cairn.shares() ORDER BY running_ms DESC LIMIT 50';

async function shares() {
  const { rows } = await query(SHARES);
  const ofLimit = (used, limit, show) => [used, limit].filter(each => each !== null).map(each => show(Number(each))).join(' of ');
  return card('Shares', 'who uses what, and who was held back, since each node started', table(
    ['User or role', ...['Weight', 'Running', 'Queued', 'Refused', 'Long statements', 'Memory', 'Stored'].map(title => [title, 'number'])],
    rows.map(row => [row.role, row.weight, duration(row.running_ms), duration(row.queued_ms), count(row.refusals),
      ofLimit(row.long_statements, row.long_statements_limit, count), ofLimit(row.memory_bytes, row.memory_limit, bytes),
      ofLimit(row.stored_bytes, row.stored_limit, bytes)])));
}

async function statements() {
  const { rows } = await query(STATEMENTS);
  const share = part => h('div.row', {}, bar(`${count(100 * part)} %`, [[part, 1]]), `${count(100 * part)} %`);
  return card('Statements', 'by total time, since each node started', table(
    [['Statement', 'mono'], 'Protocol', 'Database',
      ...['Calls', 'Rows', 'Mean', 'Longest', 'Total'].map(title => [title, 'number']), 'Share of all time'],
    rows.map(row => [row.query, row.protocol, row.datname, count(row.calls), row.rows && count(row.rows),
      ...[row.mean, row.longest, row.total].map(duration), share(Number(row.share))]), 'No statement has run.'));
}

const report = () => Promise.all([statements(), shares()]);

export function statementsPage(root) {
  const load = loader(root.appendChild(h('div.stack')));
  return () => load(report);
}
