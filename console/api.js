// Requests to the node that served the page. The browser adds the login.
// SPDX-License-Identifier: Apache-2.0

const READ_TIMEOUT_MS = 10000;

/** An error has `status` if the node answered. */
export async function request(path, options = { signal: AbortSignal.timeout(READ_TIMEOUT_MS) }) {
  // Not the bare path: that would inherit a login from the page's URL, which fetch refuses.
  const response = await fetch(location.origin + path, { cache: 'no-store', ...options }).catch(() => {
    throw new Error('The node does not answer.');
  });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  const message = body.error ?? body.RemoteException?.message ?? `HTTP status ${response.status}`;
  throw Object.assign(new Error(message), { status: response.status });
}

export const get = async path => (await request(path)).json();

export const post = async (name, body) => (await request(`/api/console/${name}`, {
  method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body),
})).json();

export const OWN_MARK = 'WITH console_page'; // not a comment, which pg_stat_statements would drop

/** Means the same whatever `standard_conforming_strings` is. */
export const literal = text => `E'${text.replace(/['\\]/g, '$&$&')}'`;
export const identifier = name => `"${name.replaceAll('"', '""')}"`;

/** Runs a SELECT of the console's own, and marks it as such. Gives its first rows as objects of texts, and how many there are in all. */
export async function query(sql, database, options = {}) {
  const { results: [result], error } = await post('sql', { sql: `${OWN_MARK} AS (SELECT) ${sql}`, database, ...options });
  if (error) throw new Error(error.message);
  const rows = result.rows.map(row => Object.fromEntries(row.map((value, index) => [result.columns[index].name, value])));
  return { rows, total: result.row_count };
}

/** Runs it in one database after the other. Gives the `name` of each, with its `rows` or an `error`. */
export async function queryEachDatabase(sql) {
  const results = [];
  for (const { datname: name } of (await query('SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1')).rows) {
    results.push({ name, ...await query(sql, name).catch(error => ({ error })) });
  }
  return results;
}
