// The frame of the console: navigation, the theme, and the verdict on the cluster.
// A page is a function that fills an element, and may return a function to be called when the cluster's state changes.
// SPDX-License-Identifier: Apache-2.0
import { alertsPage, firingAlerts } from './alerts.js';
import { switchTo, visited } from './api.js';
import { backupsPage } from './backups.js';
import { branchesPage } from './branches.js';
import { cluster, isDown, overseesProjects, watchCluster } from './cluster.js';
import { collectionsPage } from './collections.js';
import { cutPage } from './cut.js';
import { dashboardPage } from './dashboard.js';
import { badge, fill, h, notice, setOptions, svg } from './dom.js';
import { filesPage } from './files.js';
import { counted } from './format.js';
import { hotPage } from './hot.js';
import { jobsPage } from './jobs.js';
import { keysPage } from './keys.js';
import { locksPage } from './locks.js';
import { onNewNames } from './names.js';
import { overviewPage } from './overview.js';
import { partitionsPage } from './partitions.js';
import { projectsPage } from './projects.js';
import { sessionsPage } from './sessions.js';
import { sizesPage } from './sizes.js';
import { sqlPage } from './sql.js';
import { statementsPage } from './statements.js';
import { tablesPage } from './tables.js';
import { topicsPage } from './topics.js';
import { usersPage } from './users.js';
import { viewsPage } from './views.js';

const PROJECT_ICON = 'm12 3 8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9';
const GROUPS = {
  '': {
    projects: { title: 'Projects', show: projectsPage, icon: PROJECT_ICON },
    dashboard: { title: 'Dashboard', show: dashboardPage, inProject: true, when: () => cluster.project, icon: PROJECT_ICON },
  },
  Data: {
    sql: { title: 'SQL', show: sqlPage, inProject: true, icon: 'm4 6 6 6-6 6M13 18h7' },
    tables: { title: 'Tables', show: tablesPage, inProject: true, icon: 'M4 5h16v14H4zM4 10h16M10 10v9' },
    collections: { title: 'Collections', show: collectionsPage, inProject: true, icon: 'M6 3h8l4 4v14H6zM9 12h6M9 16h6' },
    keys: { title: 'Keys', show: keysPage, inProject: true, icon: 'M11 12a4 4 0 1 1-8 0 4 4 0 0 1 8 0h10v4M17 12v3' },
    topics: { title: 'Topics', show: topicsPage, inProject: true, icon: 'M3 8h13v8H3zM7.5 8v8M12 8v8M19 9l3 3-3 3' },
    files: { title: 'Files', show: filesPage, inProject: true, icon: 'M3 5h6l2 3h10v11H3z' },
    views: { title: 'Views', show: viewsPage, inProject: true, icon: 'M3 5h18l-7 8v6l-4-2v-4z' },
    branches: { title: 'Branches', show: branchesPage, inProject: true, icon: 'M7 3v18M7 16c0-6 10-3 10-10V3' },
    sizes: { title: 'Sizes', show: sizesPage, inProject: true, icon: 'M21 12a9 9 0 1 1-9-9v9zM16 3a9 9 0 0 1 5 5h-5z' },
  },
  Activity: {
    sessions: { title: 'Sessions', show: sessionsPage, inProject: true, icon: 'M16 8a4 4 0 1 1-8 0 4 4 0 0 1 8 0M4 21a8 6 0 0 1 16 0' },
    locks: { title: 'Locks and slots', show: locksPage, when: () => cluster.projects, icon: 'M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4' },
    statements: { title: 'Statements', show: statementsPage, inProject: true, icon: 'M4 6h16M4 12h11M4 18h6' },
    jobs: { title: 'Jobs', show: jobsPage, inProject: true, icon: 'M3 4h6v6H3zM15 14h6v6h-6zM9 7h9v7' },
    hot: { title: 'Hot keys', show: hotPage, inProject: true, icon: 'M13 3 5 14h6l-1 7 9-12h-6z' },
  },
  Cluster: {
    overview: { title: 'Overview', show: overviewPage, icon: 'M3 12h4l3-8 4 16 3-8h4' },
    alerts: { title: 'Alerts', show: alertsPage, icon: 'M12 4 3 20h18zM12 10v4M12 17v.1' },
    partitions: { title: 'Partitions', show: partitionsPage, icon: 'M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z' },
    backups: { title: 'Backups', show: backupsPage, icon: 'M3 4h18v5H3zM5 9v11h14V9M10 13h4' },
    users: { title: 'Users', show: usersPage, inProject: true, icon: 'M12 3 5 6v6c0 4 3 7 7 9 4-2 7-5 7-9V6z' },
    cut: { title: 'Cut preview', show: cutPage, icon: 'M3 12h5M16 12h5M14 4l-4 16' },
  },
};
const PAGES = new Map(Object.values(GROUPS).flatMap(Object.entries));

const element = id => document.getElementById(id);
let updatePage, shownProject, shownName;

function verdict() {
  const { status, error } = cluster;
  if (visited && error?.status < 500) return badge('warn', 'Not in the project');
  if (error?.status === 403) return badge('plain', 'Status not shown');
  if (error) return badge('bad', 'No contact');
  if (!status) return badge('plain', 'Connecting');
  if (cluster.project) return badge('plain', `Project ${cluster.project}`);
  if (!status.health.ready) return badge('bad', 'This node does not serve');
  if (status.health.leaderless) return badge('bad', `${counted(status.health.leaderless, 'partition')} without a leader`);
  const down = cluster.nodes.filter(isDown).length;
  if (down) return badge('warn', `${counted(down, 'node')} down`);
  if (firingAlerts().length) return badge('warn', counted(firingAlerts().length, 'alert'));
  if (status.health.under_replicated || status.health.replicas_stopped) return badge('warn', 'Replicas are missing');
  return badge('good', 'Healthy');
}

/** Why the page may not show the cluster as it is. */
function caveat() {
  const { status, error, nodes } = cluster;
  if (visited && error?.status < 500) return notice('warn', `You are not in project ${visited}.`, error.message);
  if (error?.status === 403) return notice('plain', 'The state of the cluster is not shown.', error.message);
  if (error) {
    const since = status ? ` What you see is from ${new Date(cluster.seenAt).toLocaleTimeString()}.` : '';
    return notice('bad', 'No contact with this node.', error.message, since);
  }
  if (visited) {
    return notice('plain', `You have entered project ${visited}.`, 'You have the rights of its administrator, and the audit log has your visit. ',
      h('button.link', { click: () => switchTo('') }, 'Back to the cluster'));
  }
  if (cluster.project) return null;
  const reached = nodes.filter(node => !isDown(node)).length;
  if (status && 2 * reached <= nodes.length) {
    return notice('bad', `This node may be cut off: it reaches ${reached} of ${nodes.length} nodes.`,
      'The others may be working, and this is only what it last heard. Open the console of another node.');
  }
  return status && !status.health.ready && notice('bad', 'This node does not serve.', status.health.reason);
}

const place = status => cluster.project ? `${status.user}~${cluster.project}` : `Node ${status.node} · ${status.address}`;

/** Branches follow their project. */
function updateSwitcher() {
  const open = (cluster.projects ?? []).filter(each => each.state === 'open');
  const path = ({ name, branch_of: root }) => root ? `${root} / ${name}` : name;
  const choices = new Map([['', 'Whole cluster'], ...visited ? [[visited, visited]] : [],
    ...open.map(each => [each.name, path(each)])]);
  const options = [...choices].sort(([a, first], [b, second]) => !b - !a || first.localeCompare(second));
  element('switcher').hidden = choices.size === 1;
  setOptions(element('switcher'), options);
  if (element('switcher').value !== (visited ?? '')) element('switcher').value = visited ?? '';
}

function update() {
  const { status } = cluster;
  updateSwitcher();
  fill(element('verdict'), verdict());
  fill(element('caveat'), caveat());
  fill(element('whereabouts'), status && [h('div', {}, place(status)), `Cairn ${status.version}`]);
  document.body.classList.toggle('outdated', Boolean(cluster.error && status));
  if (status && !(visited && cluster.error)) updatePage?.();
}

const offeredPages = () => new Map([...PAGES].filter(([, page]) => (!cluster.project || page.inProject) && (!page.when || page.when())));

/** Null until the node has said whether there are projects. */
function firstPage() {
  if (cluster.project) return 'dashboard';
  if (!cluster.status && !cluster.error) return null;
  return overseesProjects() ? 'projects' : 'overview';
}

function showLinks() {
  const pages = offeredPages();
  const link = ([each, page]) => pages.has(each) && h('a', { href: `#${each}`, 'aria-current': each === shownName && 'page' },
    svg('svg', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: page.icon })), page.title);
  fill(element('pages'), Object.entries(GROUPS).map(([group, members]) =>
    h('section', {}, group && h('h2', {}, group === 'Cluster' && cluster.project ? 'Project' : group), Object.entries(members).map(link))));
}

/** The part of the URL after '#' is the page's name, and after a '/' its argument. */
function navigate() {
  const [wanted, ...rest] = location.hash.slice(1).split('/');
  shownName = offeredPages().has(wanted) ? wanted : firstPage();
  shownProject = cluster.project;
  showLinks();
  if (!shownName) return update();
  const { title, show } = PAGES.get(shownName);
  document.title = `${title} · Cairn`;
  element('title').textContent = title;
  element('page').replaceChildren();
  updatePage = show(element('page'), rest.join('/'));
  update();
}

const prefersDark = matchMedia('(prefers-color-scheme: dark)');

function applyTheme() {
  const theme = localStorage.getItem('theme') ?? (prefersDark.matches ? 'dark' : 'light');
  document.documentElement.dataset.theme = theme;
  element('theme').textContent = theme === 'dark' ? 'Light theme' : 'Dark theme';
  update();
}

element('theme').addEventListener('click', () => {
  localStorage.setItem('theme', document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark');
  applyTheme();
});
element('switcher').addEventListener('change', event => switchTo(event.target.value));
element('skip').addEventListener('click', () => element('title').focus());
prefersDark.addEventListener('change', applyTheme);
addEventListener('hashchange', () => {
  navigate();
  element('title').focus();
});
applyTheme();
navigate();
onNewNames(update);
watchCluster(() => {
  if (!shownName || shownProject !== cluster.project) return navigate();
  showLinks();
  update();
});
