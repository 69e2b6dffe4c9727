// What the console knows of the cluster, and how it keeps that up to date.
// SPDX-License-Identifier: Apache-2.0
import { get, getOfCluster, loginRefusal, post, timely, visited } from './api.js';
import { addHistory, historyPage, samples } from './history.js';
import { pointerReleased } from './reading_place.js';

const POLL_MS = 2000;
const PROJECTS_MS = 6000;
const METADATA = { id: 0, name: 'metadata', replication: 'raft', consistency: 'strong' };

export const cluster = {
  project: visited, // the name of the project that is shown, unless that is the default one
  projects: null, // the last /api/projects, if the tab's login administers the cluster
  login: null, // the last /api/console/project: the user, its rights, and the tables of its project
  status: null, // the last /status.json, if the user may see it; in a project, the same as `login`
  error: null, // why it could not be renewed
  seenAt: 0,
  nodes: [], // the members
  tables: new Map(), // by id, each with its `parts`: its partitions
  alerts: [],
  reporting: 0, // nodes that gave their history when last asked
  samples: [], // of the last hour: { time, reads, writes, median, slow, nodes }; see history.js
};

const RIGHTS = { monitor: 'monitors', read: 'reads', admin: 'administers' };

/** Whether the user has this role in the project that is shown, or in the cluster. A node that can't tell is left to refuse. */
export const hasRole = role => cluster.login?.[RIGHTS[role]] ?? true;
export const overseesProjects = () => !cluster.project && cluster.projects?.length > 0;

/** The names of a project's ancestors that still exist, and then its own. */
export function lineageOf({ name, parent }) {
  const above = cluster.projects.find(each => each.name === parent && each.state === 'open');
  return [...above ? lineageOf(above) : parent ? [parent] : [], name];
}

export const isDown = node => node.state === 'down';
export const isInternal = table => table.id === 0 || table.name.startsWith('_');

/** Asks every node that is not down for one of its pages, which may be a function of the node. Returns [node, body] of those that answer. */
export async function fromEachNode(page) {
  const ask = async node => {
    const path = typeof page === 'function' ? page(node) : page;
    return [node, await get(node.self ? `/${path}` : `/api/console/nodes/${node.id}/${path}`)];
  };
  const answers = await Promise.allSettled(cluster.nodes.filter(node => !isDown(node)).map(ask));
  return answers.filter(answer => answer.status === 'fulfilled').map(answer => answer.value);
}

export const coverage = answered => answered === cluster.nodes.length
  ? 'all nodes' : `only ${answered} of ${cluster.nodes.length} nodes report`;

// ---- polling ----

function takeStatus(status) {
  const tables = new Map([METADATA, ...status.tables].map(table => [table.id, { ...table, parts: [] }]));
  for (const partition of status.partitions) tables.get(partition.table)?.parts.push(partition);
  const nodes = status.nodes.filter(node => node.state !== 'removed');
  Object.assign(cluster, { status, tables, nodes });
}

async function renewHistory() {
  const answers = await fromEachNode(historyPage);
  for (const [node, page] of answers) addHistory(node, page);
  Object.assign(cluster, { reporting: answers.length, samples: samples(answers.map(([node]) => node)) });
}

/** A node without a catalog can't say who has signed in, but has a status that says why. */
async function renewLogin() {
  try {
    cluster.login = await post('project', {}, timely());
    cluster.project = cluster.login.project;
  } catch (error) {
    if (cluster.project || error.status !== 503) throw error;
  }
}

let projectsDueAt = 0;

export async function renewProjects() {
  projectsDueAt = Date.now() + PROJECTS_MS;
  return cluster.projects = (await getOfCluster('/api/projects')).projects;
}

async function renewProjectsIfDue() {
  if (!visited && (cluster.project || !hasRole('admin'))) cluster.projects = null;
  else if (Date.now() >= projectsDueAt) await renewProjects().catch(() => {});
}

/** Returns whether the cluster's status is among what the user sees. */
async function renewStatus() {
  await renewLogin();
  if (cluster.project || !hasRole('monitor')) {
    const { login } = cluster;
    await renewProjectsIfDue();
    Object.assign(cluster, { status: cluster.project ? login : null, tables: new Map(login.tables.map(table => [table.id, table])), nodes: login.nodes });
    return false;
  }
  const [status, alerts] = await Promise.all([get('/status.json'), get('/api/alerts/history'), renewProjectsIfDue()]);
  takeStatus(status);
  cluster.alerts = alerts;
  return true;
}

/** Returns once the user has to sign in. Pauses while the page is hidden, and slows down if the node is slow to answer. */
export async function watchCluster(changed) {
  const tell = () => pointerReleased().then(changed);
  while (!loginRefusal) {
    const began = performance.now();
    let statusTook = 0;
    if (!document.hidden) {
      try {
        const hasStatus = await renewStatus();
        statusTook = performance.now() - began;
        Object.assign(cluster, { error: null, seenAt: Date.now() });
        if (hasStatus) await tell().then(renewHistory);
      } catch (error) {
        if (loginRefusal) return;
        cluster.error = error;
        if (visited) await renewProjectsIfDue(); // the switcher is the way out
      }
      await tell();
    }
    await new Promise(resolve => setTimeout(resolve, Math.max(POLL_MS, Math.min(5 * statusTook, 5 * POLL_MS))));
  }
}
