// What the console knows of the cluster, and how it keeps that up to date.
// SPDX-License-Identifier: Apache-2.0
import { get, getOfCluster, post, visited } from './api.js';
import { addHistory, historyPage, samples } from './history.js';

const POLL_MS = 2000;
const PROJECTS_MS = 6000;
const METADATA = { id: 0, name: 'metadata', replication: 'raft', consistency: 'strong' };

export const cluster = {
  project: visited, // the name of the project that is shown, unless that is the default one
  projects: null, // the last /api/projects, if the browser's login administers the cluster
  status: null, // the last /status.json, or in a project the last /api/console/project
  error: null, // why it could not be renewed
  seenAt: 0,
  nodes: [], // the members
  tables: new Map(), // by id, each with its `parts`: its partitions
  alerts: [],
  reporting: 0, // nodes that gave their history when last asked
  samples: [], // of the last hour: { time, reads, writes, median, slow, nodes }; see history.js
};

/** Whether the user administers the project that is shown, or the cluster. */
export const administers = () => cluster.project ? Boolean(cluster.status?.administers) : cluster.projects !== null;
export const overseesProjects = () => !cluster.project && cluster.projects?.length > 0;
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
  Object.assign(cluster, { status, tables, nodes, error: null, seenAt: Date.now() });
}

async function renewHistory() {
  const answers = await fromEachNode(historyPage);
  for (const [node, page] of answers) addHistory(node, page);
  Object.assign(cluster, { reporting: answers.length, samples: samples(answers.map(([node]) => node)) });
}

/** A project's login is refused the cluster's status. */
async function renewProject() {
  const status = await post('project', {});
  const tables = new Map(status.tables.map(table => [table.id, table]));
  if (status.project) Object.assign(cluster, { project: status.project, status, tables, nodes: status.nodes, error: null, seenAt: Date.now() });
}

let projectsDueAt = 0;

export async function renewProjects() {
  projectsDueAt = Date.now() + PROJECTS_MS;
  try {
    return cluster.projects = (await getOfCluster('/api/projects')).projects;
  } catch (error) {
    if (error.status === 403) [cluster.projects, projectsDueAt] = [null, Infinity];
    throw error;
  }
}

const renewProjectsIfDue = () => Date.now() >= projectsDueAt && renewProjects().catch(() => {});

/** Never returns. Pauses while the page is hidden, and slows down if the node is slow to answer. */
export async function watchCluster(changed) {
  for (;;) {
    const began = performance.now();
    let statusTook = 0;
    if (!document.hidden && cluster.project) {
      await Promise.all([renewProject().catch(error => { cluster.error = error; }), renewProjectsIfDue()]);
      changed();
    } else if (!document.hidden) {
      try {
        const [status, alerts] = await Promise.all([get('/status.json'), get('/api/alerts/history'), renewProjectsIfDue()]);
        statusTook = performance.now() - began;
        takeStatus(status);
        cluster.alerts = alerts;
        changed();
        await renewHistory();
      } catch (error) {
        cluster.error = error;
        if (error.status === 403) await renewProject().catch(() => {});
      }
      changed();
    }
    await new Promise(resolve => setTimeout(resolve, Math.max(POLL_MS, Math.min(5 * statusTook, 5 * POLL_MS))));
  }
}
