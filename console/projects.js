// The cluster's projects, with their use, limits and branches. It only reads.
// SPDX-License-Identifier: Apache-2.0
import { get, query } from './api.js';
import { badge, card, h, loader, numbers, oneAtATime, table } from './dom.js';
import { bytes, count, counted, duration, moment } from './format.js';

const TONES = { open: 'good', building: 'warn', dropped: 'plain', purging: 'warn' };
const state = project => badge(TONES[project.state], project.state);
const expiry = project => project.expires_ms ? moment(project.expires_ms) : 'never';
const ofLimit = (used, limit, show) => `${used == null ? '–' : show(Number(used))}${limit ? ` of ${show(limit)}` : ''}`;

/** By the name of the project. The list is shown without it if SQL does not answer. */
async function readUse() {
  const { rows } = await query("SELECT * FROM cairn.shares() WHERE starts_with(role, '~')").catch(() => ({ rows: [] }));
  return new Map(rows.map(row => [row.role.slice(1), row]));
}

function projectRow(project, branches, use = {}) {
  const { name, users, partitions, share = {} } = project;
  return [h('strong', {}, name), state(project), count(users), count(partitions), count(branches.filter(each => each.branch_of === name).length),
    share.weight ?? 1, use.running_ms ? duration(Number(use.running_ms)) : '–', ofLimit(use.long_statements, share.long_statements, count),
    ofLimit(use.memory_bytes, share.memory_bytes, bytes), ofLimit(use.stored_bytes, share.stored_bytes, bytes)];
}

async function report() {
  const { projects: all } = await get('/api/projects');
  const use = all.length > 0 ? await readUse() : new Map();
  const isDropped = each => ['dropped', 'purging'].includes(each.state);
  const live = all.filter(each => !isDropped(each)).sort((a, b) => a.name.localeCompare(b.name));
  const [projects, branches, dropped] = [live.filter(each => !each.branch_of), live.filter(each => each.branch_of), all.filter(isDropped)];
  return [
    card('Projects', `${counted(projects.length, 'project')} · use and limits include their branches`, table(
      ['Name', 'State', ...numbers('Users', 'Partitions', 'Branches', 'Weight', 'Running', 'Long statements', 'Memory', 'Stored')],
      projects.map(each => projectRow(each, branches, use.get(each.name))), 'There is only the default project.')),
    branches.length > 0 && card('Branches', '', table(['Name', 'Of', 'State', ...numbers('Partitions'), 'Created', 'Expires'],
      branches.map(each => [h('strong', {}, each.name), each.branch_of, state(each), count(each.partitions), moment(each.created_ms), expiry(each)]))),
    dropped.length > 0 && card('Dropped', 'a drop can be undone until the project is purged', table(['Name', 'State', ...numbers('Partitions'), 'Purged from'],
      dropped.map(each => [h('strong', {}, each.name), state(each), count(each.partitions), each.state === 'dropped' ? expiry(each) : 'now']))),
    h('p.muted', {}, 'To change them, use ', h('code', {}, 'cairn project'), '. To look into one, ',
      h('a', { href: '/?project' }, 'log in as its user'), '.'),
  ];
}

export function projectsPage(root) {
  const load = loader(root.appendChild(h('div.stack')));
  return oneAtATime(() => load(report));
}
