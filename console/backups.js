// How well the cluster's data is backed up, and this node's checkpoints.
// SPDX-License-Identifier: Apache-2.0
import { get, post, request } from './api.js';
import { ask } from './dialog.js';
import { card, figure, h, loader, notice, table } from './dom.js';
import { duration, moment } from './format.js';

const command = text => h('code', {}, text);

function archiveFigure(archive, ago) {
  if (!archive) return figure('Archive', 'Off', ['see ', command('cairn backup archive')]);
  if (archive.lost) return figure('Archive', 'Broken', 'the archiver fell too far behind', 'bad');
  return figure('Archive', `${ago(archive.until_ms)} behind`, `has all changes until ${moment(archive.until_ms)}`);
}

function restorableCard(restorable) {
  if (!restorable) return false;
  const { place, spans, backups, oldest_backup_ms: oldest, newest_backup_ms: newest, verified_backup_ms: verified } = restorable;
  const absent = restorable.tables_in_no_backup ?? [];
  const unarchived = (restorable.unarchived_tables ?? []).filter(name => !absent.includes(name));
  return card('What can be restored', `from ${place}`, table(['Moments', 'From', 'To'], [
    ...spans.map(span => ['Any second', moment(span.from_ms), moment(span.until_ms)]),
    backups === 0 ? ['No backup is known to be whole', '', '']
      : [backups === 1 ? '1 backup' : `${backups} backups`, moment(oldest), moment(newest)],
    verified ? ['The verified backup', moment(verified), ''] : ['No backup is verified', '', ''],
  ]), unarchived.length > 0 && h('p.muted', {}, `These tables are only in the backups, and not in the archive: ${unarchived.join(', ')}`),
  absent.length > 0 && h('p.muted', {}, `These tables can't be restored at all: ${absent.join(', ')}`));
}

function scheduleFigure(schedule) {
  if (!schedule) return figure('Schedule', 'None', ['see ', command('cairn backup schedule set')]);
  const retention = schedule.retain_ms ? `retained for ${duration(schedule.retain_ms)}` : 'all are kept';
  return figure('Schedule', `Every ${duration(schedule.every_ms)}`, `${retention}, verified every ${duration(schedule.verify_every_ms)}`);
}

/** The request of `cairn backup dismiss`. Its zeros stand for the id of any cluster. */
const dismissReminders = () => request('/api/backup/dismiss', {
  method: 'POST', headers: { 'Content-Type': 'application/octet-stream' }, body: new Uint8Array(16),
});

function remindersCard(unrestored, dismiss) {
  if (!unrestored) return false;
  const withCommands = text => text.split('`').map((part, index) => index % 2 ? command(part) : part);
  return card('Not restored', 'the cluster that was backed up had these', h('ul', {}, unrestored.map(text => h('li', {}, withCommands(text)))),
    h('div.row', {}, h('button', { id: 'dismiss-reminders', click: dismiss }, 'Dismiss')));
}

async function state(dismiss) {
  const { now_ms: now, last_ms: last, max_age_ms: maxAge, overdue, running, restoring, archive, schedule, restorable, problems, unrestored } =
    await post('backups', {});
  const ago = time => duration(Math.max(now - time, 0));
  return [
    ...problems.map(problem => notice('bad', 'Backups need attention:', problem)),
    running && notice('plain', 'A backup is running.', 'Meanwhile tables keep their history, and deleted files their space.'),
    restoring && notice('warn', 'A restore is not finished.', 'If it was interrupted, run it again with ', command('--resume'), '.'),
    h('div.figures', {},
      last ? figure('Last good backup', `${ago(last)} ago`, moment(last), overdue && 'bad')
        : figure('Last good backup', 'None', ['see ', command('cairn backup create')], 'warn'),
      maxAge ? figure('Expected every', duration(maxAge), 'or an alert fires') : figure('Expected every', 'Not set', ['see ', command('cairn backup expect')]),
      archiveFigure(archive, ago),
      scheduleFigure(schedule)),
    remindersCard(unrestored, dismiss),
    restorableCard(restorable),
  ];
}

async function checkpoints() {
  const { checkpoints: paths } = await get('/api/checkpoints');
  const made = path => /\d{13}$/.test(path) && moment(Number(path.slice(-13)));
  return card('Checkpoints of this node', 'on its own disk, so they are no backups', table([['Name', 'mono'], 'Made'],
    paths.toSorted().toReversed().map(path => [path, made(path)]), 'None.'));
}

export function backupsPage(root) {
  const [loadState, loadCheckpoints] = [loader(root.appendChild(h('div.stack'))), loader(root.appendChild(h('div')))];
  loadCheckpoints(checkpoints);
  const refresh = () => loadState(() => state(dismiss));
  const dismiss = () => ask({ title: 'Dismiss all reminders', text: 'They say what was not restored, and do not come back.', verb: 'Dismiss all' },
    dismissReminders).then(refresh);
  return refresh;
}
