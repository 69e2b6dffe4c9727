// The sessions of all nodes and protocols. When the page opens, those that block others come first. After that none changes its place.
// SPDX-License-Identifier: Apache-2.0
import { OWN_MARK, query } from './api.js';
import { administers, overseesProjects } from './cluster.js';
import { ask } from './dialog.js';
import { badge, card, fill, h, loader, notice, table } from './dom.js';
import { counted, duration } from './format.js';

const ROWS = 200;
// Without the console's own requests, and the idle connections that browsers keep.
const sessionsOf = (source, columns) => `SELECT pid, usename, datname, application_name, state, query, ${columns},
    replace(backend_type, 'client backend', 'postgresql') AS protocol,
    extract(epoch FROM clock_timestamp() - coalesce(xact_start, query_start)) * 1000 AS ms
  FROM ${source} WHERE (application_name <> 'console' OR NOT starts_with(query, '${OWN_MARK}'))
    AND (backend_type <> 'http' OR (state = 'active' AND query NOT LIKE '% /api/console'))
  ORDER BY state = 'idle', wait_event_type IS NOT DISTINCT FROM 'IPC', xact_start, pid`;
const OF_OWN_PROJECT = sessionsOf('pg_stat_activity', "host(client_addr) AS client, array_to_string(pg_blocking_pids(pid), ' ') AS blockers");
const OF_ALL_PROJECTS = sessionsOf('cairn.all_sessions()', "project, client_host AS client, array_to_string(blocked_by, ' ') AS blockers");

async function querySessions() {
  if (!overseesProjects()) return { ...await query(OF_OWN_PROJECT), scope: 'all nodes' };
  return { ...await query(OF_ALL_PROJECTS), scope: 'all nodes and projects', hasProjects: true };
}

/** How many sessions wait for this one, directly or behind others. */
function heldUp(pid, waitersOf) {
  const found = new Set([pid]);
  for (const each of found) waitersOf.get(each)?.forEach(waiter => found.add(waiter));
  return found.size - 1;
}

async function readSessions() {
  const answer = await querySessions(), { rows } = answer;
  const waitersOf = new Map();
  for (const session of rows) {
    session.blockers = session.blockers ? session.blockers.split(' ') : [];
    for (const pid of session.blockers) waitersOf.set(pid, [...waitersOf.get(pid) ?? [], session.pid]);
  }
  for (const session of rows) session.heldUp = heldUp(session.pid, waitersOf);
  return { ...answer, sessions: rows.sort((a, b) => b.heldUp - a.heldUp).slice(0, ROWS) };
}

const twoLines = (first, second) => [h('div', {}, first), ' ', h('div.muted', {}, second)];

function waits({ blockers, heldUp: blocked }) {
  const names = blockers.map(pid => pid === '0' ? 'an unlisted transaction' : pid);
  return [blocked > 0 && badge('bad', `blocks ${counted(blocked, 'session')}`), names.map(name => badge('warn', `waits for ${name}`))];
}

export function sessionsPage(root) {
  const outcome = root.appendChild(h('div', { role: 'status' }));
  const load = loader(root.appendChild(h('div.stack')));
  let places = new Map(); // by pid

  function inShownOrder(sessions) {
    const placeOf = ({ pid }) => places.get(pid) ?? places.size;
    sessions.sort((a, b) => placeOf(a) - placeOf(b));
    places = new Map(sessions.map(({ pid }, place) => [pid, place]));
    return sessions;
  }

  /** A row moves up when one above it ends, perhaps just before a click. So the question says whose session it is. */
  async function signal(name, { pid, usename, datname, query: statement }, question, done, refused) {
    const text = [[usename, datname].filter(Boolean).join(' on '), statement?.slice(0, 300)].filter(Boolean).join(': ');
    const answer = await ask({ ...question, text, isHarmful: true }, () => query(`SELECT ${name}(${Number(pid)}) AS found`));
    if (answer) fill(outcome, answer.rows[0].found === 't' ? notice('good', done) : notice('plain', refused));
    load(report);
  }

  // Only ending its session takes the locks from a transaction that runs no statement.
  function buttons(session) {
    const { pid, state } = session, [cancel, end] = [`Cancel the statement of session ${pid}`, `End session ${pid}`];
    return h('div.row', {},
      state === 'active' && h('button', { id: `cancel-${pid}`, 'aria-label': cancel,
        click: () => signal('pg_cancel_backend', session, { title: cancel, verb: 'Cancel statement' },
          `The statement of session ${pid} was cancelled.`,
          `Nothing was cancelled: session ${pid} has ended, or its request cannot be cancelled.`) }, 'Cancel'),
      h('button', { id: `end-${pid}`, 'aria-label': end,
        click: () => signal('pg_terminate_backend', session, { title: end, verb: 'End session' },
          `Session ${pid} was ended.`, `Session ${pid} has ended already.`) }, 'End'));
  }

  async function report() {
    const { sessions, total, scope, hasProjects, notices } = await readSessions();
    const remark = `${total > sessions.length ? `${sessions.length} of ` : ''}${counted(total, 'session')} · ${scope}`;
    const only = (isShown, content) => isShown ? [content] : [];
    return card('Sessions', remark, [...new Set(notices)].map(text => h('p.muted', {}, text)), table(
      ['Session', ...only(hasProjects, 'Project'), 'User and database', 'Client', 'State', ['Last statement', 'mono long'], ...only(administers(), 'Stop')],
      inShownOrder(sessions).map(each => [twoLines(each.pid, each.protocol), ...only(hasProjects, h('strong', {}, each.project)),
        twoLines(each.usename, each.datname), twoLines(each.client, each.application_name),
        [twoLines(each.state, each.ms && `for ${duration(Math.max(Number(each.ms), 0))}`), waits(each)], each.query,
        ...only(administers(), buttons(each))]),
      'No client is connected.'));
  }

  return () => load(report);
}
