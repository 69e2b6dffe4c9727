// Users and roles, and what each may do. It only reads.
// SPDX-License-Identifier: Apache-2.0
import { get } from './api.js';
import { badge, card, h, loader, notice, table } from './dom.js';
import { counted, moment } from './format.js';

const lines = texts => texts.map(text => h('div', {}, text));
const grantText = ({ level, on, name, database }) => `${level} on ${[on, name, database && `in database ${database}`].filter(Boolean).join(' ')}`;

function passwordBadge(user) {
  if (!user.has_password) return badge('plain', 'none');
  if (user.valid_until_ms === undefined) return badge('good', 'set');
  if (user.valid_until_ms < Date.now()) return badge('warn', 'expired');
  return badge('good', `until ${moment(user.valid_until_ms)}`);
}

async function report() {
  const { users: all } = await get('/api/users');
  const [users, roles] = [all.filter(each => each.login), all.filter(each => !each.login)];
  const rights = each => [lines(each.roles), lines(each.grants.map(grantText))];
  const members = role => lines(all.filter(each => each.roles.includes(role.name)).map(each => each.name));
  return [
    users.length === 0 && notice('warn', 'The cluster has no users.', 'Whoever reaches it may do everything. ',
      h('code', {}, 'cairn user create NAME --role admin'), ' locks it.'),
    users.length > 0 && card('Users', counted(users.length, 'user'), table(['Name', 'Password', 'Member of', 'Grants', ['Access keys', 'mono']],
      users.map(each => [h('strong', {}, each.name), passwordBadge(each), ...rights(each), lines(each.keys)]))),
    roles.length > 0 && card('Roles', 'they cannot log in', table(['Name', 'Members', 'Member of', 'Grants'],
      roles.map(each => [h('strong', {}, each.name), members(each), ...rights(each)]))),
    h('p.muted', {}, 'To change them, use ', h('code', {}, 'cairn user'), ', or CREATE ROLE and GRANT in ', h('a', { href: '#sql' }, 'SQL'), '.'),
  ];
}

export function usersPage(root) {
  const load = loader(root.appendChild(h('div.stack')));
  load(report);
  return () => load(report);
}
