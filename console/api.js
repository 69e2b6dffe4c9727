// Requests to the node that served the page, with the login of this tab.
// SPDX-License-Identifier: Apache-2.0

const READ_TIMEOUT_MS = 10000;

export const timely = () => ({ signal: AbortSignal.timeout(READ_TIMEOUT_MS) });
const asJson = body => ({ method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
const basic = ({ user, password }) => `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;

/** Without a `login`, the browser may still have a certificate. An error has `status` if the node answered. */
async function send(path, options, login) {
  const headers = { ...options.headers, 'X-Cairn-Console': '1', ...login && { Authorization: basic(login) } }; // see http_challenge.h
  // Not the bare path: that would inherit a login from the page's URL, which fetch refuses.
  const response = await fetch(location.origin + path, { cache: 'no-store', ...options, headers }).catch(() => {
    throw new Error('The node does not answer.');
  });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  const message = body.error ?? body.RemoteException?.message ?? `HTTP status ${response.status}`;
  throw Object.assign(new Error(message), { status: response.status });
}

// ---- signing in: the tab keeps the login until it is closed ----

const ownLogin = JSON.parse(sessionStorage.getItem('login'));
export const signedInAs = ownLogin?.user;
export let loginRefusal; // the error, once the node has asked for another login

/** Loading the page anew drops all that it knows of another user or project. */
function restart(hash = '') {
  history.replaceState(null, '', location.pathname + hash);
  location.reload();
}

/** A cluster without users looks at no password but those of projects. */
export async function signIn(login, hash) {
  const { user } = await (await send('/api/console/project', asJson({}), login)).json();
  if (!user) throw new Error('This cluster has no users of its own. A project’s user has a name such as app~shop.');
  if (login.user !== signedInAs) sessionStorage.clear();
  sessionStorage.setItem('login', JSON.stringify(login));
  restart(hash);
}

export function signOut() {
  sessionStorage.clear();
  restart();
}

/** A refused password is not sent again, because the node would count each request as a guess. */
async function sendAsUser(path, options) {
  if (loginRefusal) throw loginRefusal;
  return send(path, options, ownLogin).catch(error => {
    if (error.status === 401) loginRefusal = error;
    throw error;
  });
}

// ---- visits: the cluster's administrator has entered a project in this tab ----

export const visited = sessionStorage.getItem('project');
let visit; // the promise of its login
export let isVisitAudited = false;

/** `name` is empty for the cluster. */
export function switchTo(name, hash) {
  if (name) sessionStorage.setItem('project', name);
  else sessionStorage.removeItem('project');
  restart(hash);
}

async function enter() {
  try {
    const login = await (await sendAsUser('/api/projects/enter', asJson({ name: visited }))).json();
    isVisitAudited = login.audited;
    return login;
  } catch (error) {
    if (!error.status || error.status >= 500) visit = null; // the next request tries again
    throw error;
  }
}

async function sendAsVisitor(path, options) {
  return send(path, options, await (visit ??= enter())).catch(error => {
    if (error.status !== 401) throw error;
    return visit = Promise.reject(Object.assign(new Error('Your visit has ended. Reload the page to enter the project again.'), { status: 401 }));
  });
}

export const request = (path, options = timely()) => visited ? sendAsVisitor(path, options) : sendAsUser(path, options);
export const get = async path => (await request(path)).json();
export const getOfCluster = async path => (await sendAsUser(path, timely())).json();
export const postForResponse = (name, body, options) => request(`/api/console/${name}`, { ...asJson(body), ...options });
export const post = async (name, body, options) => (await postForResponse(name, body, options)).json();
export const changeProjects = async (verb, body) => (await request(`/api/projects/${verb}`, asJson(body))).json();

// ---- SQL ----

export const OWN_MARK = 'WITH console_page'; // not a comment, which pg_stat_statements would drop

/** Means the same whatever `standard_conforming_strings` is. */
export const literal = text => `E'${text.replace(/['\\]/g, '$&$&')}'`;
export const identifier = name => `"${name.replaceAll('"', '""')}"`;

const TIMESTAMPTZ = 1184;

/** The first rows as objects of texts, and how many there are in all. */
function resultOf({ results: [result], error, notices }, valueOf = text => text) {
  if (error) throw Object.assign(new Error(error.message), { code: error.code });
  const { columns, rows = [], row_count: total } = result;
  const objectOf = row => Object.fromEntries(columns.map(({ name, type }, index) => [name, valueOf(row[index], type)]));
  return { rows: rows.map(objectOf), total, notices: [...new Set(notices)] };
}

/** Runs a SELECT of the console's own, and marks it as such. */
export const query = async (sql, database, options = {}) => resultOf(await post('sql', { sql: `${OWN_MARK} AS (SELECT) ${sql}`, database, ...options }));

/** Runs reports/NAME.sql, for which a user with the role `monitor` needs no grant on a database. Its times are milliseconds. */
export const report = async (name, ...parameters) => resultOf(await post('report', { name, parameters: parameters.map(String) }),
  (text, type) => type === TIMESTAMPTZ && text ? Date.parse(text.replace(' ', 'T').replace(/[+-]\d\d$/, '$&:00')) : text);

/** Runs a statement that the user has confirmed, however long it takes. */
export const change = async (sql, database) => resultOf(await post('sql', { sql, database, patient: true }));

/** Runs it in one database after the other. Gives the `name` of each, with its `rows` or an `error`. */
export async function queryEachDatabase(sql) {
  const results = [];
  for (const { datname: name } of (await report('databases')).rows) {
    results.push({ name, ...await query(sql, name).catch(error => ({ error })) });
  }
  return results;
}
