// The kinds of statement and request that have taken the most time, on all nodes.
// SPDX-License-Identifier: Apache-2.0
import { OWN_MARK, query } from './api.js';
import { bar, card, h, loader, table } from './dom.js';
import { count, duration } from './format.js';

// Without the statements of the console's own pages, which would soon lead the list of a quiet cluster.
const STATEMENTS = `SELECT query, protocol, datname, calls, rows, total_exec_time AS total, mean_exec_time AS mean, max_exec_time AS longest,
    total_exec_time / nullif(sum(total_exec_time) OVER (), 0) AS share
  FROM pg_stat_statements LEFT JOIN pg_database d ON d.oid = dbid
  WHERE NOT starts_with(query, '${OWN_MARK}') AND (protocol <> 'http' OR query NOT LIKE '% /api/console')
  ORDER BY total_exec_time DESC LIMIT 50`;

async function report() {
  const { rows } = await query(STATEMENTS);
  const share = part => h('div.row', {}, bar(`${count(100 * part)} %`, [[part, 1]]), `${count(100 * part)} %`);
  return card('Statements', 'by total time, since each node started', table(
    [['Statement', 'mono'], 'Protocol', 'Database',
      ...['Calls', 'Rows', 'Mean', 'Longest', 'Total'].map(title => [title, 'number']), 'Share of all time'],
    rows.map(row => [row.query, row.protocol, row.datname, count(row.calls), row.rows && count(row.rows),
      ...[row.mean, row.longest, row.total].map(duration), share(Number(row.share))]), 'No statement has run.'));
}

export function statementsPage(root) {
  const load = loader(root.appendChild(h('div.stack')));
  return () => load(report);
}
