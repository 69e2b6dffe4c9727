// The cluster's projects, with their use, limits and branches, for its administrator.
// SPDX-License-Identifier: Apache-2.0
import { switchTo } from './api.js';
import { cluster, renewProjects } from './cluster.js';
import { badge, card, empty, h, loader, numbers, oneAtATime, table } from './dom.js';
import { bytes, count, counted, moment } from './format.js';
import { branchButton, connectButton, createButton, dropBranchButton, dropButton, resetButton, undoButton } from './project_actions.js';
import { meters, readShares } from './project_use.js';

const SHOWN_MAX = 100;
const TONES = { open: 'good', building: 'warn' };
const state = project => badge(TONES[project.state], project.state);
const expiry = project => project.expires_ms ? moment(project.expires_ms) : 'never';
const isOpen = project => project.state === 'open';
const isDropped = project => ['dropped', 'purging'].includes(project.state);

const openButton = ({ id, name }) => h('button', { id: `open-project-${id}`, 'aria-label': `Open ${name}`, click: () => switchTo(name),
  title: 'Enters it as an administrator of the project' }, 'Open');

function stored({ use, limits }) {
  return use ? `${bytes(use.live_bytes)}${limits?.stored_bytes ? ` of ${bytes(limits.stored_bytes)}` : ''}` : '–';
}

function branchTable(branches, changed) {
  const isMeasured = branches.some(each => each.use);
  return table(['Branch', 'Of', 'State', [isMeasured ? 'Stored' : 'Partitions', 'number'], 'Created', 'Expires', ['Actions', 'number']],
    branches.map(each => [h('strong', {}, each.name), each.parent ?? 'a dropped project', state(each),
      isMeasured ? stored(each) : count(each.partitions), moment(each.created_ms),
      isOpen(each) && expiry(each),
      isOpen(each) && h('div.row.end', {}, openButton(each), connectButton(each), branchButton(each, changed), resetButton(each, changed), dropBranchButton(each, changed))]));
}

function projectCard(project, branches, ofShare, changed) {
  const facts = [counted(project.users, 'user'), counted(project.partitions, 'partition'), `weight ${project.share?.weight ?? 1}`,
    `created ${moment(project.created_ms)}`];
  return h('section.card.project', { 'aria-label': `Project ${project.name}` },
    h('div.row', {}, h('div.grow', {}, h('div.row', {}, h('h2', {}, project.name), state(project)), h('small.muted', {}, facts.join(' · '))),
      isOpen(project) && [openButton(project), connectButton(project), branchButton(project, changed), dropButton(project, changed)]),
    meters(project, ofShare), branches.length > 0 && branchTable(branches, changed));
}

const droppedCard = (dropped, changed) => card('Dropped', 'a drop can be undone until the project is purged', table(
  ['Name', ...numbers('Users', 'Partitions'), 'Created', 'Purged from', ['Actions', 'number']],
  dropped.map(each => [h('strong', {}, each.name), count(each.users), count(each.partitions), moment(each.created_ms), expiry(each),
    h('div.row.end', {}, undoButton(each, changed))])));

async function report(wanted, changed) {
  const all = await renewProjects(), shares = all.length > 0 ? await readShares() : new Map();
  const live = all.filter(each => !isDropped(each)).sort((a, b) => a.name.localeCompare(b.name));
  const roots = live.filter(each => !each.branch_of), matches = each => each.name.includes(wanted);
  const branchesOf = root => live.filter(each => each.branch_of === root.name && (matches(root) || matches(each)));
  const found = roots.filter(each => matches(each) || branchesOf(each).length > 0);
  const orphans = live.filter(each => each.branch_of && matches(each) && !roots.some(root => root.name === each.branch_of));
  const dropped = all.filter(each => each.state === 'dropped' && matches(each)), purging = all.filter(each => each.state === 'purging').length;
  return [
    found.slice(0, SHOWN_MAX).map(each => projectCard(each, branchesOf(each), shares.get(each.name), changed)),
    found.length > SHOWN_MAX && h('p.muted', {}, `These are the first ${SHOWN_MAX} of ${counted(found.length, 'project')}. Search for the others.`),
    found.length === 0 && h('div.card', {}, empty(wanted ? 'No open project has such a name.'
      : 'There is only the default project. A project gives an application its own databases, keys, topics, buckets and users.')),
    orphans.length > 0 && card('Branches of dropped projects', '', branchTable(orphans, changed)),
    dropped.length > 0 && droppedCard(dropped, changed),
    h('p.muted', {}, purging > 0 && `Cairn is removing the data of ${counted(purging, 'former project')}. `,
      h('code', {}, 'cairn project share'), ' sets limits.'),
  ];
}

export function projectsPage(root) {
  const search = h('input.grow', { type: 'search', placeholder: 'Search projects and branches', 'aria-label': 'Search projects and branches' });
  const show = () => load(() => report(search.value.trim().toLowerCase(), show));
  const tools = root.appendChild(h('div.row', { hidden: true }, search, createButton(show)));
  const load = loader(root.appendChild(h('div.stack'))), showAgain = oneAtATime(show);
  search.addEventListener('input', show);
  return () => {
    tools.hidden = !cluster.projects;
    showAgain();
  };
}
