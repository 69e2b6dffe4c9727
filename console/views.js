// The continuous views of all databases: how far each is behind, how fast it takes rows, and the pipelines that they form.
// SPDX-License-Identifier: Apache-2.0
import { queryEachDatabase } from './api.js';
import { card, failure, h, leftOut, loader, numbers, oneAtATime, table } from './dom.js';
import { count, durationOrDash } from './format.js';
import { rateMeter } from './rates.js';
import { viewPipelines } from './view_pipelines.js';

const VIEWS = 'SELECT *, 1000 * extract(epoch FROM lag) AS lag_ms FROM cairn.continuous_views ORDER BY schema_name, name';

async function views(rate) {
  const databases = await queryEachDatabase(VIEWS);
  const pipelines = [];
  for (const { name, rows = [] } of databases) {
    for (const view of rows) view.rate = rate(`${name}/${view.schema_name}/${view.name}`, Number(view.input_rows));
    if (rows.length > 0) pipelines.push(await viewPipelines(name, rows).catch(failure));
  }
  const rows = databases.flatMap(({ name, rows = [] }) => rows.map(view => [
    `${view.schema_name}.${view.name}`, name, durationOrDash(view.lag_ms), view.rate,
    ...[view.input_rows, view.late_rows, view.skipped_rows, view.rejected_rows].map(count), view.job && h('a', { href: `#jobs/${view.job}` }, `Job ${view.job}`)]));
  const unread = databases.filter(each => each.error);
  return [
    leftOut(databases),
    unread.length < databases.length && card('Continuous views', 'a view without input shows a lag of a second or two', table(
      ['Name', 'Database', ...numbers('Lag', 'Rows a second', 'Rows taken', 'Late', 'Skipped', 'Rejected'), 'Kept by'], rows,
      unread.length > 0 ? 'The other databases have none.' : 'There is none. CREATE MATERIALIZED VIEW … WITH (continuous) makes one.')),
    pipelines,
  ];
}

export function viewsPage(root) {
  const [load, rate] = [loader(root.appendChild(h('div.stack'))), rateMeter()];
  const update = oneAtATime(() => load(() => views(rate)));
  update();
  return update;
}
