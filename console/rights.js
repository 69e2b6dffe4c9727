// What the pages say to a user who lacks a right.
// SPDX-License-Identifier: Apache-2.0
import { cluster, hasRole } from './cluster.js';
import { h, notice } from './dom.js';

const theRole = role => ['the role ', h('code', {}, role), ` in the ${cluster.project ? 'project' : 'cluster'}`];

export const missingRole = role => notice('warn', 'A right is missing.', 'This page needs ', theRole(role), `, which ${cluster.login.user} lacks.`);

/** For a list that leaves out what the user may not see, unless the user has the role. `shown` says what remains. */
export const limitedWithout = (role, ...shown) => !hasRole(role) && notice('plain', 'Not all is shown.', 'You see only ', shown, '. The others need ', theRole(role), '.');
export const limitedToReadable = things => limitedWithout('read', `the ${things} on which you have the grant `, h('code', {}, 'read'));
