// The buttons that create, branch, reset, drop and bring back projects. Each calls `changed` once it has done so.
// SPDX-License-Identifier: Apache-2.0
import { changeProjects, get } from './api.js';
import { connectionStrings } from './connect.js';
import { ask, inform } from './dialog.js';
import { h, notice } from './dom.js';
import { zone } from './format.js';

const HOUR_MS = 3600000;
const LIFETIMES = [['Never', ''], ['In an hour', HOUR_MS], ['In a day', 24 * HOUR_MS], ['In a week', 7 * 24 * HOUR_MS]];

const nameInput = (value = '') => h('input', { value, required: true, pattern: '[a-z][a-z0-9_\\-]*', autocomplete: 'off', spellcheck: 'false',
  title: 'Lower-case letters, digits, _ and -, with a letter first' });
const timeInput = () => h('input', { type: 'datetime-local', step: 1 });
const momentOf = input => input.value && { at_us: 1000 * new Date(input.value).getTime() };
const AS_OF = `As of an earlier time in ${zone} (optional; it needs a retention)`;

const button = (verb, { id, name }, click) => h('button', { id: `${verb}-project-${id ?? name}`, 'aria-label': `${verb} ${name}`, click }, verb);

async function showLogin(title, login, ...notices) {
  const { nodes } = await get('/api/project').catch(() => ({ nodes: [] }));
  inform(title, notices, connectionStrings(login, nodes));
}

function showNewLogin(login) {
  return showLogin(`${login.name} is ready`, login, notice('warn', 'Save this now.', 'Cairn can’t show the password and the secret key again.'),
    login.notices?.map(text => notice('plain', 'Note.', text)));
}

async function run(dialog, verb, body, changed) {
  const answer = await ask(dialog, () => changeProjects(verb, body()));
  if (answer) changed();
  if (answer?.password) await showNewLogin(answer);
}

export const loginOf = project => `${project.administrator ?? 'USER'}~${project.name}`;
export const connectButton = project => button('Connect', project, () => showLogin(`Connect to ${project.name}`, { user: loginOf(project) }));

export const createButton = changed => h('button.primary', { id: 'new-project', click: () => {
  const name = nameInput();
  run({ title: 'New project', text: 'It gets its own databases, keys, topics, buckets and users.', fields: { Name: name }, verb: 'Create' },
    'create', () => ({ name: name.value }), changed);
} }, 'New project');

export const branchButton = (project, changed) => button('Branch', project, () => {
  const [name, time] = [nameInput(), timeInput()];
  const lifetime = h('select', {}, LIFETIMES.map(([text, value]) => h('option', { value }, text)));
  run({ title: `Branch ${project.name}`, text: 'A branch is a writable copy of the whole project, with its own credentials.',
    fields: { Name: name, [AS_OF]: time, Expires: lifetime }, verb: 'Create branch' },
  'branch', () => ({ name: name.value, project: project.name, ...momentOf(time), ...lifetime.value && { lifetime_ms: Number(lifetime.value) } }), changed);
});

export const resetButton = (branch, changed) => button('Reset', branch, () => {
  const time = timeInput();
  run({ title: `Reset ${branch.name}`, text: 'It becomes a new copy of its parent. All that was written to it is lost, and its connections close.',
    fields: { [AS_OF]: time }, verb: 'Reset branch', isHarmful: true }, 'reset', () => ({ name: branch.name, ...momentOf(time) }), changed);
});

export const dropBranchButton = (branch, changed) => button('Drop', branch, () => run(
  { title: `Drop ${branch.name}`, text: 'All that was written to the branch is lost. There is no undo.', verb: 'Drop branch', isHarmful: true },
  'drop-branch', () => ({ name: branch.name }), changed));

export const dropButton = (project, changed) => button('Drop', project, () => run(
  { title: `Drop ${project.name}`, text: 'Its connections close. You can undo the drop until its retention ends.', verb: 'Drop project', isHarmful: true },
  'drop', () => ({ name: project.name, id: project.id }), changed));

export const undoButton = (project, changed) => button('Undo', project, () => {
  const name = nameInput(project.name);
  run({ title: `Bring back ${project.name}`, text: 'It keeps its passwords and keys. If you change the name, its logins end with the new one.',
    fields: { Name: name }, verb: 'Undo the drop' },
  'undo', () => ({ name: project.name, id: project.id, ...name.value !== project.name && { as: name.value } }), changed);
});
