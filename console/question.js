// What the pages share that ask the record. They read it when they open and on request, so nothing moves while the user reads.
// SPDX-License-Identifier: Apache-2.0
import { cluster, overseesProjects } from './cluster.js';
import { folded, h, notice, table } from './dom.js';
import { count, counted, moment } from './format.js';

const HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS;
const TEXT_SHOWN = 300;

export const PERIODS = {
  hour: { title: 'The last hour', ms: HOUR_MS, step: 'minute', stepMs: 60000 },
  day: { title: 'The last day', ms: DAY_MS, step: 'hour', stepMs: HOUR_MS },
  week: { title: 'The last week', ms: 7 * DAY_MS, step: '6 hours', stepMs: 6 * HOUR_MS },
  fortnight: { title: 'The last 14 days', ms: 14 * DAY_MS, step: '6 hours', stepMs: 6 * HOUR_MS },
};

/** The parameters of reports. */
export const interval = milliseconds => `${milliseconds} milliseconds`;
export const timestamp = time => new Date(time).toISOString();

/** A page's choice of a period, which lasts while the user looks at other pages. */
export function periodChoice(period) {
  const all = Object.values(PERIODS), choice = { period };
  choice.field = changed => h('label', {}, 'Period', h('select', { change: ({ target }) => { choice.period = all[target.selectedIndex]; changed(); } },
    all.map(each => h('option', { selected: each === choice.period }, each.title))));
  return choice;
}

export const questionForm = (ask, ...fields) => h('form.card', { submit: event => { event.preventDefault(); ask(); } },
  h('div.row', {}, fields, h('button.primary', {}, 'Show')));

/** The record names each node that did not answer. */
export const gaps = (...answers) => [...new Set(answers.flatMap(answer => answer.notices))].map(text => notice('warn', 'Incomplete:', text));

export const extent = ({ rows, total }, noun) =>
  `${total > rows.length ? `the newest ${count(rows.length)} of ` : ''}${counted(total, noun)} · read at ${moment(Date.now())}`;

/** A table with a row of `cellsOf` for each of `rows`. The cluster's administrator also gets their `project`. */
export const projectTable = (columns, rows, cellsOf, whenEmpty) => overseesProjects()
  ? table(['Project', ...columns], rows.map(row => [row.project, ...cellsOf(row)]), whenEmpty) : table(columns, rows.map(cellsOf), whenEmpty);

export const shownProject = () => cluster.project || 'default';

/** Without a `database`, it leads to the statement in all of them. */
export function statementLink({ project = shownProject(), database, queryid, query }) {
  if (!queryid) return query && folded(query, TEXT_SHOWN);
  const text = query?.length > TEXT_SHOWN ? `${query.slice(0, TEXT_SHOWN)}…` : query ?? queryid;
  return h('a', { href: `#statements/${[queryid, project, database].filter(Boolean).map(encodeURIComponent).join('/')}` }, text);
}

export const askWhy = time => { location.hash = `why/${timestamp(time)}`; };
export const whyLink = time => h('a', { href: `#why/${timestamp(time)}`, title: 'What else happened then' }, moment(time));
