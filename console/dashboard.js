// The first page within a project: its use, its connection strings and its branches.
// SPDX-License-Identifier: Apache-2.0
import { get, post, visited } from './api.js';
import { cluster, hasRole } from './cluster.js';
import { connectionStrings } from './connect.js';
import { badge, card, fill, h, loader, oneAtATime, table } from './dom.js';
import { moment } from './format.js';
import { branchButton, connectButton, dropBranchButton, loginOf, resetButton } from './project_actions.js';
import { meters, readShares } from './project_use.js';

/** `moreButtons` may give further ones for a branch. */
export async function projectBranches(changed, moreButtons) {
  const { branches } = await get('/api/projects/branches');
  const actions = each => each.state === 'ready' && h('div.row.end', {}, moreButtons?.(each), connectButton(each), resetButton(each, changed), dropBranchButton(each, changed));
  return card('Branches', hasRole('admin') && branchButton({ name: cluster.project || 'default' }, changed),
    table(['Name', 'Of', ['Login and address', 'mono'], 'State', 'Masked', 'As of', 'Expires', ['Actions', 'number']], branches.map(each => [
      each.name, each.project, `${loginOf(each)}@${location.host}`, badge(each.state === 'ready' ? 'good' : 'warn', each.state), each.masked ? 'yes' : 'no',
      each.branched_ms && moment(each.branched_ms), each.expires_ms ? moment(each.expires_ms) : 'never', actions(each)]), hasRole('admin') ? 'There is none.' : 'Only a user with the role admin sees branches.'));
}

/** A project sees one share: its own, or as a branch its parent's. */
async function use() {
  const [[[name, ofShare] = []], project] = await Promise.all([readShares(), post('project', { use: true })]);
  return card('Use and limits', name && name !== cluster.project && `it counts against the share of ${name}`, meters(project, ofShare));
}

export function dashboardPage(root) {
  const [ofUse, connect, ofBranches] = [h('div'), h('div'), h('div')];
  const [loadUse, loadBranches] = [loader(ofUse), loader(ofBranches)];
  const showBranches = () => loadBranches(() => projectBranches(showBranches));
  const show = oneAtATime(() => Promise.all([loadUse(use), showBranches()]));
  root.append(ofUse, connect, ofBranches);
  return () => {
    // A visitor's login expires, so it is of no use to an application.
    const user = loginOf(visited ? cluster.projects?.find(each => each.name === visited) ?? { name: visited } : { name: cluster.project, administrator: cluster.login.user });
    if (!connect.firstChild) fill(connect, card('Connect', '', connectionStrings({ user }, cluster.nodes)));
    show();
  };
}
