// The locks and replication slots of all projects, for the cluster's administrator. Reading them asks every partition, so the page does
// so only on request.
// SPDX-License-Identifier: Apache-2.0
import { literal, query } from './api.js';
import { ask } from './dialog.js';
import { badge, card, h, loader, numbers, remarks, table } from './dom.js';
import { bytes, count, counted, duration } from './format.js';

const ROWS = 200;
const LOCKS = `SELECT t.*, usename, query FROM (
    SELECT project, pid, node, count(*) FILTER (WHERE granted) AS held, bool_or(NOT granted) AS waits, extract(epoch FROM max(age)) * 1000 AS ms
    FROM cairn.all_locks() GROUP BY project, transaction, pid, node) t
  LEFT JOIN cairn.all_sessions() USING (project, pid) ORDER BY ms DESC`;
const SLOTS = 'SELECT *, extract(epoch FROM age) * 1000 AS ms FROM cairn.all_slots() ORDER BY age DESC';

async function locks(changed) {
  const { rows, total, notices } = await query(LOCKS);
  const end = ({ project, pid, usename, query: statement }) => h('button', { 'aria-label': `End session ${pid}`, click: () => ask(
    { title: `End session ${pid} of ${project}`, text: `${usename}: ${statement?.slice(0, 300) ?? ''}`, verb: 'End session', isHarmful: true },
    () => query(`SELECT pg_terminate_backend(${Number(pid)}, 5000)`)).then(changed) }, 'End');
  return card('Transactions with locks', `${total > ROWS ? `the oldest ${ROWS} of ` : ''}${counted(total, 'transaction')} · all projects`, remarks(notices),
    table(['Project', 'Session', 'Node', 'User', ['Last statement', 'mono long'], 'State', ...numbers('Locks held', 'Age'), 'Stop'], rows.slice(0, ROWS).map(each => [
      each.project, each.pid ?? 'no client’s', each.node, each.usename, each.query,
      each.waits === 't' ? badge('warn', 'waits') : badge('plain', 'holds'),
      count(each.held), duration(Number(each.ms)), each.pid && end(each)]), 'No transaction holds a lock.'));
}

async function slots(changed) {
  const { rows } = await query(SLOTS);
  const state = ({ lost, active }) => lost === 't' ? badge('bad', 'lost') : active === 't' ? badge('good', 'active') : active && badge('warn', 'unused');
  const drop = ({ project, slot_name: name }) => h('button', { 'aria-label': `Drop slot ${name} of ${project}`, click: () => ask(
    { title: `Drop slot ${name} of ${project}`, text: 'Its reader will have to copy the tables again.', verb: 'Drop slot', isHarmful: true },
    () => query(`SELECT cairn.drop_slot(${literal(project)}, ${literal(name)})`)).then(changed) }, 'Drop');
  return card('Replication slots', 'all projects', table(['Project', 'Slot', 'Database', 'State', ...numbers('Behind', 'Kept'), 'Remove'],
    rows.map(each => [each.project, each.slot_name, each.database, state(each), duration(Number(each.ms)), each.bytes && bytes(Number(each.bytes)),
      each.active !== 't' && drop(each)]), 'No project has a replication slot.'));
}

export function locksPage(root) {
  const [ofLocks, ofSlots] = [h('div'), h('div')], [loadLocks, loadSlots] = [loader(ofLocks), loader(ofSlots)];
  function show() {
    loadLocks(() => locks(show));
    loadSlots(() => slots(show));
  }
  root.append(h('div.row.end', {}, h('button', { click: show }, 'Read again')), ofLocks, ofSlots);
  show();
}
