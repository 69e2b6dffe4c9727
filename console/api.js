// Requests to the node that served the page. The browser adds the login, except during a visit.
// SPDX-License-Identifier: Apache-2.0

const READ_TIMEOUT_MS = 10000;

const timely = () => ({ signal: AbortSignal.timeout(READ_TIMEOUT_MS) });
const asJson = body => ({ method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });

/** With the browser's own login, also during a visit. An error has `status` if the node answered. */
async function send(path, options) {
  // Not the bare path: that would inherit a login from the page's URL, which fetch refuses.
  const response = await fetch(location.origin + path, { cache: 'no-store', ...options }).catch(() => {
    throw new Error('The node does not answer.');
  });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  const message = body.error ?? body.RemoteException?.message ?? `HTTP status ${response.status}`;
  throw Object.assign(new Error(message), { status: response.status });
}

// ---- visits: the cluster's administrator has entered a project in this tab ----

export const visited = sessionStorage.getItem('project');
let visit; // the promise of its login

/** `name` is empty for the cluster. Loading the page anew drops all that it knows of another project. */
export function switchTo(name) {
  if (name) sessionStorage.setItem('project', name);
  else sessionStorage.removeItem('project');
  history.replaceState(null, '', location.pathname);
  location.reload();
}

async function enter() {
  try {
    return await (await send('/api/projects/enter', asJson({ name: visited }))).json();
  } catch (error) {
    if (!error.status || error.status >= 500) visit = null; // the next request tries again
    throw error;
  }
}

/** After a refusal the browser would repeat the request with its own login, and so in the default project. 'omit' prevents that. */
async function sendAsVisitor(path, options) {
  const { user, password } = await (visit ??= enter());
  const headers = { ...options.headers, Authorization: `Basic ${btoa(`${user}:${password}`)}` };
  return send(path, { ...options, headers, credentials: 'omit' }).catch(error => {
    if (error.status !== 401) throw error;
    return visit = Promise.reject(Object.assign(new Error('Your visit has ended. Reload the page to enter the project again.'), { status: 401 }));
  });
}

export const request = (path, options = timely()) => visited ? sendAsVisitor(path, options) : send(path, options);
export const get = async path => (await request(path)).json();
export const getOfCluster = async path => (await send(path, timely())).json();
export const post = async (name, body) => (await request(`/api/console/${name}`, asJson(body))).json();
export const changeProjects = async (verb, body) => (await request(`/api/projects/${verb}`, asJson(body))).json();

// ---- SQL ----

export const OWN_MARK = 'WITH console_page'; // not a comment, which pg_stat_statements would drop

/** Means the same whatever `standard_conforming_strings` is. */
export const literal = text => `E'${text.replace(/['\\]/g, '$&$&')}'`;
export const identifier = name => `"${name.replaceAll('"', '""')}"`;

/** Runs a SELECT of the console's own, and marks it as such. Gives its first rows as objects of texts, and how many there are in all. */
export async function query(sql, database, options = {}) {
  const { results: [result], error, notices } = await post('sql', { sql: `${OWN_MARK} AS (SELECT) ${sql}`, database, ...options });
  if (error) throw Object.assign(new Error(error.message), { code: error.code });
  const rows = result.rows.map(row => Object.fromEntries(row.map((value, index) => [result.columns[index].name, value])));
  return { rows, total: result.row_count, notices };
}

/** Runs it in one database after the other. Gives the `name` of each, with its `rows` or an `error`. */
export async function queryEachDatabase(sql) {
  const results = [];
  for (const { datname: name } of (await query('SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1')).rows) {
    results.push({ name, ...await query(sql, name).catch(error => ({ error })) });
  }
  return results;
}
