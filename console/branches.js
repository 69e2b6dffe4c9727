// Creates, compares, resets and drops branches. Suffixed ones are only listed and dropped, through SQL's functions.
// SPDX-License-Identifier: Apache-2.0
import { literal, query } from './api.js';
import { diffCard } from './branch_diff.js';
import { projectBranches } from './dashboard.js';
import { ask } from './dialog.js';
import { badge, card, h, loader, table } from './dom.js';
import { moment } from './format.js';

const milliseconds = column => `(extract(epoch FROM ${column}) * 1000)::bigint`;
const LISTING = `SELECT branch, state, ${milliseconds('branched_at')} AS at, ${milliseconds('expires_at')} AS expires,
  json_agg(json_build_array(kind, source, name, redis_database)) AS parts
  FROM cairn.branches() GROUP BY 1, 2, 3, 4 ORDER BY 1`;

async function suffixedBranches(changed) {
  const { rows } = await query(LISTING).catch(error => {
    if (error.message.includes("grant 'connect'")) return { rows: [] };
    throw error;
  });
  const drop = branch => h('button', {
    id: `Drop-${branch}`,
    'aria-label': `Drop suffixed branch ${branch}`,
    click: () => ask({ title: `Drop ${branch}`, text: 'All that was written to the branch is lost.', verb: 'Drop branch', isHarmful: true },
      () => query(`SELECT cairn.drop_branch(${literal(branch)})`)).then(changed),
  }, 'Drop');
  return rows.map(({ branch, state, parts, at, expires }) => card(
    h('span.row', {}, `Suffixed branch ${branch}`, badge(state === 'ready' ? 'good' : 'warn', state)),
    [`as of ${moment(Number(at))}`, expires && ` · expires ${moment(Number(expires))}`],
    table(['Kind', 'Source', 'Copy', 'Redis database'], JSON.parse(parts)), h('div.row', {}, drop(branch))));
}

export function branchesPage(root) {
  const [ofProjects, difference, ofSuffixed] = [h('div'), h('div'), h('div.stack')];
  const [load, loadSuffixed] = [loader(ofProjects), loader(ofSuffixed)];
  root.append(ofProjects, difference, ofSuffixed);

  const compare = ({ name }) => h('button', {
    id: `Compare-${name}`,
    'aria-label': `Compare ${name}`,
    click: () => {
      difference.replaceChildren(diffCard(name));
      difference.scrollIntoView();
    },
  }, 'Compare');

  function show() {
    load(() => projectBranches(show, compare));
    loadSuffixed(() => suffixedBranches(show));
  }

  show(); // a user without the grant `monitor` gets no updates
  return show;
}
