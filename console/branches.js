// Lists, creates, resets and drops branches, through SQL's functions.
// SPDX-License-Identifier: Apache-2.0
import { get, literal, query } from './api.js';
import { cluster } from './cluster.js';
import { badge, card, fill, h, loader, notice, table } from './dom.js';
import { moment } from './format.js';

const milliseconds = column => `(extract(epoch FROM ${column}) * 1000)::bigint`;
const LISTING = `SELECT branch, state, creator, ${milliseconds('branched_at')} AS at, ${milliseconds('expires_at')} AS expires,
  json_agg(concat(kind, ' ', source, ' → ', name, ' (SELECT ' || redis_database || ')')) AS parts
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

async function projectBranches() {
  const { branches } = await get('/api/projects/branches');
  return card('Branches of the whole project', `cairn branch create NAME --project ${cluster.project} makes one`,
    table(['Name', 'Of', 'State', 'Masked', 'As of', 'Expires'], branches.map(each => [
      each.name, each.project, badge(each.state === 'ready' ? 'good' : 'warn', each.state), each.masked ? 'yes' : 'no',
      each.branched_ms && moment(each.branched_ms), each.expires_ms ? moment(each.expires_ms) : 'never']), 'None that you administer.'));
}

export function branchesPage(root) {
  const loadOfProject = cluster.project && loader(root.appendChild(h('div')));
  const inputs = FIELDS.map(([name, , placeholder]) => h('input', { placeholder, required: name === 'name' }));
  root.append(h('form.card', { submit }, h('div.row', {},
    FIELDS.map(([, label], index) => h('label', {}, label, inputs[index])), h('button.primary', {}, 'Create'))));
  const outcome = root.appendChild(h('div', { role: 'status' }));
  const load = loader(root.appendChild(h('div')));
  const database = inputs[FIELDS.findIndex(([name]) => name === 'database')];
  database.addEventListener('change', () => load(report));

  /** Any database will do, and the administrator of one may have no grant on the default one. */
  const ask = sql => query(sql).catch(error => {
    if (!error.message.includes("grant 'connect'")) throw error;
    if (!database.value.trim()) throw new Error('Enter a SQL database that you may connect to.');
    return query(sql, database.value.trim());
  });

  async function change(call, done) {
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

  async function report() {
    const { rows } = await ask(LISTING);
    return card(cluster.project ? 'Branches within the project' : 'Branches',  'those that you administer', table(['Name', 'State', 'Parts', 'As of', 'Expires', 'Created by', 'Change'],
      rows.map(({ branch, state, parts, at, expires, creator }) => [
        branch, badge(state === 'ready' ? 'good' : 'warn', state), JSON.parse(parts).map(part => h('div', {}, part)),
        moment(Number(at)), expires ? moment(Number(expires)) : 'never', creator,
        h('div.row', {}, state === 'ready' && button(branch, 'Reset', 'reset'), button(branch, 'Drop', 'dropped'))]),
      'There are no branches.'));
  }

  load(report); // a user without the grant `monitor` gets no updates
  return () => {
    loadOfProject?.(projectBranches);
    load(report);
  };
}
