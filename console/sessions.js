// The sessions of all nodes and protocols. When the page opens, those that block others come first. After that none changes its place.
// SPDX-License-Identifier: Apache-2.0
import { OWN_MARK, query, report } from './api.js';
import { hasRole, overseesProjects } from './cluster.js';
import { ask } from './dialog.js';
import { badge, card, fill, h, loader, notice, remarks, table } from './dom.js';
import { counted, duration } from './format.js';
import { limitedWithout } from './rights.js';

const ROWS = 200;
const HIDDEN = '<insufficient privilege>';

const isOfConsole = ({ application_name: application, backend_type: type, query: text }) =>
  type === 'http' ? text === HIDDEN || text?.endsWith(' /api/console') : application === 'console' && text?.startsWith(OWN_MARK);

async function querySessions() {
  const hasProjects = overseesProjects(), { rows: all, total, notices } = await report(hasProjects ? 'all_sessions' : 'sessions');
  const rows = all.filter(each => !isOfConsole(each));
  return { rows, total: total - all.length + rows.length, notices, hasProjects, scope: hasProjects ? 'all nodes and projects' : 'all nodes' };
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
  fill(root, limitedWithout('admin', `the ${hasRole('monitor') ? 'statements' : 'details'} of your own sessions`));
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
    load(list);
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

  async function list() {
    const { sessions, total, scope, hasProjects, notices } = await readSessions();
    const remark = `${total > sessions.length ? `${sessions.length} of ` : ''}${counted(total, 'session')} · ${scope}`;
    const only = (isShown, content) => isShown ? [content] : [];
    return card('Sessions', remark, remarks(notices), table(
      ['Session', ...only(hasProjects, 'Project'), 'User and database', 'Client', 'State', ['Last statement', 'mono long'], ...only(hasRole('admin'), 'Stop')],
      inShownOrder(sessions).map(each => [twoLines(each.pid, each.backend_type.replace('client backend', 'postgresql')), ...only(hasProjects, h('strong', {}, each.project)),
        twoLines(each.usename, each.datname), twoLines(each.client, each.application_name),
        [twoLines(each.state, each.ms && `for ${duration(Math.max(Number(each.ms), 0))}`), waits(each)],
        each.query === HIDDEN ? h('i.muted', {}, 'hidden') : each.query,
        ...only(hasRole('admin'), buttons(each))]),
      'No client is connected.'));
  }

  return () => load(list);
}
