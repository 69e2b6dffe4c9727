// Lists, creates, compares, resets and drops branches, through SQL's functions.
// SPDX-License-Identifier: Apache-2.0
import { literal, query } from './api.js';
import { diffCard } from './branch_diff.js';
import { cluster } from './cluster.js';
import { projectBranches } from './dashboard.js';
import { badge, card, empty, fill, h, loader, notice, table } from './dom.js';
import { moment } from './format.js';

const milliseconds = column => `(extract(epoch FROM ${column}) * 1000)::bigint`;
const LISTING = `SELECT branch, state, creator, ${milliseconds('branched_at')} AS at, ${milliseconds('expires_at')} AS expires,
  json_agg(json_build_array(kind, source, name, redis_database)) AS parts
  FROM cairn.branches() GROUP BY 1, 2, 3, 4, 5 ORDER BY 1`;

const names = text => `ARRAY[${text.split(/[\s,]+/).filter(Boolean).map(literal).join()}]::text[]`;

/** The parameter of cairn.create_branch, the field's label and example, and its text as SQL. */
const FIELDS = [
  ['name', 'Name', 'rehearsal', literal],
  ['database', 'SQL database', '', literal],
  ['mongo_database', 'MongoDB database', '', literal],
  ['tables', 'Key-value tables', '', names],
  ['buckets', 'Buckets', '', names],
  ['topics', 'Topics', '', names],
  ['at', 'How long ago', 'now, or such as 5 min', text => `now() - ${literal(text.replace(/^-|\s+ago$/g, ''))}::interval`],
  ['expires_in', 'Expires in', 'never, or such as 2 days', text => `${literal(text)}::interval`],
];

/** As `cairn branch list` gives it, for the address by which the browser has reached this node. */
function address(kind, name, redisDatabase) {
  const secure = location.protocol === 'https:', path = encodeURIComponent(name);
  const node = `${location.hostname}:${location.port || (secure ? 443 : 80)}`;
  if (kind === 'database') return `postgresql://${node}/${path}`;
  if (kind === 'MongoDB database') return `mongodb://${node}/${path}${secure ? '?tls=true' : ''}`;
  if (kind === 'bucket') return `${location.protocol}//${node}/${path}`;
  if (kind === 'topic') return `kafka://${node}/${path}`;
  return redisDatabase == null ? `TABLE USE ${name}` : `${secure ? 'rediss' : 'redis'}://${node}/${redisDatabase}`;
}

const partsTable = parts => table(['Kind', 'Source', 'Copy', ['Address', 'mono']],
  parts.map(([kind, source, name, redisDatabase]) => [kind, source, name, address(kind, name, redisDatabase)]));

export function branchesPage(root) {
  const loadOfProject = cluster.project && loader(root.appendChild(h('div')));
  const showOfProject = () => loadOfProject?.(() => projectBranches(showOfProject));
  const inputs = FIELDS.map(([name, , placeholder]) => h('input', { placeholder, required: name === 'name' }));
  root.append(h('form.card', { submit }, h('h2', {}, 'Branch single databases, tables, buckets and topics'), h('div.fields', {},
    FIELDS.map(([, label], index) => h('label', {}, label, inputs[index])), h('button.primary', {}, 'Create'))));
  const outcome = root.appendChild(h('div', { role: 'status' }));
  const load = loader(root.appendChild(h('div.stack')));
  const difference = root.appendChild(h('div'));
  let askedIn; // the database that has answered, unless it is the default one
  const database = inputs[FIELDS.findIndex(([name]) => name === 'database')];
  database.addEventListener('change', () => load(report));

  /** Any database will do, and the administrator of one may have no grant on the default one. */
  const ask = sql => query(sql).catch(error => {
    if (!error.message.includes("grant 'connect'")) throw error;
    if (!database.value.trim()) throw new Error('Enter a SQL database that you may connect to.');
    askedIn = database.value.trim();
    return query(sql, askedIn);
  });

  async function change(call, done) {
    difference.replaceChildren();
    fill(outcome, notice('plain', 'Working…'));
    fill(outcome, await ask(`SELECT cairn.${call}`).then(() => notice('good', done), error => notice('bad', 'That failed.', error.message)));
    load(report);
  }

  function submit(event) {
    event.preventDefault();
    const texts = inputs.map(input => input.value.trim());
    const given = FIELDS.flatMap(([name, , , toSql], index) => texts[index] ? [`${name} => ${toSql(texts[index])}`] : []);
    change(`create_branch(${given.join(', ')})`, `Branch ${texts[0]} is ready.`);
  }

  const button = (branch, verb, done) => h('button', {
    id: `${verb}-${branch}`,
    'aria-label': `${verb} branch ${branch}`,
    click: () => window.confirm(`${verb} branch ${branch}? All that was written to it is lost.`) &&
      change(`${verb.toLowerCase()}_branch(${literal(branch)})`, `Branch ${branch} was ${done}.`),
  }, verb);

  const compare = branch => h('button', {
    id: `Compare-${branch}`,
    'aria-label': `Compare branch ${branch}`,
    click: () => {
      difference.replaceChildren(diffCard(branch, askedIn));
      difference.scrollIntoView();
    },
  }, 'Compare');

  async function report() {
    const { rows } = await ask(LISTING);
    const title = cluster.project ? 'Branches within the project' : 'Branches';
    if (rows.length === 0) return card(title, 'those that you administer', empty('There are no branches.'));
    return rows.map(({ branch, state, parts, at, expires, creator }) => card(
      h('span.row', {}, branch, badge(state === 'ready' ? 'good' : 'warn', state)),
      [`as of ${moment(Number(at))}`, expires && ` · expires ${moment(Number(expires))}`, creator && ` · created by ${creator}`],
      partsTable(JSON.parse(parts)),
      h('div.row', {}, state === 'ready' && [compare(branch), button(branch, 'Reset', 'reset')], button(branch, 'Drop', 'dropped'))));
  }

  load(report); // a user without the grant `monitor` gets no updates
  return () => {
    showOfProject();
    load(report);
  };
}
