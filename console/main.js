// The frame of the console: navigation, the theme, and the verdict on the cluster.
// A page is a function that fills an element, and may return a function to be called when the cluster's state changes. It is shown only
// to users with the role that it `needs`.
// SPDX-License-Identifier: Apache-2.0
import { advicePage } from './advice.js';
import { alertsPage, firingAlerts } from './alerts.js';
import { isVisitAudited, signOut, signedInAs, switchTo, visited } from './api.js';
import { backupsPage } from './backups.js';
import { branchesPage } from './branches.js';
import { capacityPage } from './capacity.js';
import { changesPage } from './changes.js';
import { cluster, hasRole, isDown, lineageOf, overseesProjects, watchCluster } from './cluster.js';
import { collectionsPage } from './collections.js';
import { cutPage } from './cut.js';
import { dashboardPage } from './dashboard.js';
import { badge, fill, h, notice, setOptions, svg } from './dom.js';
import { failuresPage } from './failures.js';
import { filesPage } from './files.js';
import { counted, moment } from './format.js';
import { hotPage } from './hot.js';
import { jobsPage } from './jobs.js';
import { keysPage } from './keys.js';
import { locksPage } from './locks.js';
import { onNewNames } from './names.js';
import { overviewPage } from './overview.js';
import { partitionsPage } from './partitions.js';
import { projectsPage } from './projects.js';
import { missingRole } from './rights.js';
import { sessionsPage } from './sessions.js';
import { showSignIn } from './sign_in.js';
import { sizesPage } from './sizes.js';
import { slowerPage } from './slower.js';
import { sqlPage } from './sql.js';
import { statementsPage } from './statements.js';
import { tablesPage } from './tables.js';
import { topicsPage } from './topics.js';
import { usersPage } from './users.js';
import { viewsPage } from './views.js';
import { whyPage } from './why.js';

const PROJECT_ICON = 'm12 3 8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9';
const GROUPS = {
  '': {
    projects: { title: 'Projects', show: projectsPage, needs: 'admin', icon: PROJECT_ICON },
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
    jobs: { title: 'Jobs', show: jobsPage, needs: 'admin', inProject: true, icon: 'M3 4h6v6H3zM15 14h6v6h-6zM9 7h9v7' },
    hot: { title: 'Hot keys', show: hotPage, needs: 'monitor', inProject: true, icon: 'M13 3 5 14h6l-1 7 9-12h-6z' },
  },
  Diagnosis: {
    why: { title: 'Why it was slow', show: whyPage, inProject: true, icon: 'M8 9a4 4 0 1 1 6 3.5c-1.5 1-2 1.5-2 3.5M12 20v.1' },
    slower: { title: 'What got slower', show: slowerPage, inProject: true, icon: 'm3 18 6-6 4 3 8-9M16 6h5v5' },
    failures: { title: 'Failures', show: failuresPage, inProject: true, icon: 'M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0M9 9l6 6M15 9l-6 6' },
    changes: { title: 'Changes', show: changesPage, inProject: true, icon: 'm4 20 1-5L16 4l4 4L9 19zM13 7l4 4' },
    advice: { title: 'Advice', show: advicePage, inProject: true, icon: 'M9 17v-2a6 6 0 1 1 6 0v2zM10 21h4' },
    capacity: { title: 'Capacity', show: capacityPage, needs: 'monitor', inProject: true, icon: 'M4 18a9 9 0 1 1 16 0zM12 14l4-6' },
  },
  Cluster: {
    overview: { title: 'Overview', show: overviewPage, needs: 'monitor', icon: 'M3 12h4l3-8 4 16 3-8h4' },
    alerts: { title: 'Alerts', show: alertsPage, needs: 'monitor', icon: 'M12 4 3 20h18zM12 10v4M12 17v.1' },
    partitions: { title: 'Partitions', show: partitionsPage, needs: 'monitor', icon: 'M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z' },
    backups: { title: 'Backups', show: backupsPage, needs: 'monitor', icon: 'M3 4h18v5H3zM5 9v11h14V9M10 13h4' },
    users: { title: 'Users', show: usersPage, needs: 'admin', inProject: true, icon: 'M12 3 5 6v6c0 4 3 7 7 9 4-2 7-5 7-9V6z' },
    cut: { title: 'Cut preview', show: cutPage, needs: 'monitor', icon: 'M3 12h5M16 12h5M14 4l-4 16' },
  },
};
const PAGES = new Map(Object.values(GROUPS).flatMap(Object.entries));

const element = id => document.getElementById(id);
let updatePage, shownFor, shownName, isSigningIn = false;

function verdict() {
  const { status, error } = cluster;
  if (visited && error?.status < 500) return badge('warn', 'Not in the project');
  if (error) return badge('bad', error.status === 403 ? 'Refused' : 'No contact');
  if (!status) return badge('plain', cluster.login ? 'Status not shown' : 'Connecting');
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
  if (error?.status === 403) return notice('bad', 'This node refuses the console.', error.message);
  if (error) {
    const since = cluster.seenAt ? ` What you see is from ${moment(cluster.seenAt)}.` : '';
    return notice('bad', 'No contact with this node.', error.message, since);
  }
  if (visited) {
    return notice('plain', `You have entered project ${visited}.`, 'You have the rights of its administrator. ',
      isVisitAudited ? 'The audit log has your visit. ' : 'This node keeps no audit log. ',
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

function account() {
  const { login, status } = cluster;
  const user = signedInAs ?? (visited ? null : login?.user && [login.user, login.project].filter(Boolean).join('~'));
  const action = signedInAs ? h('button.link', { click: signOut }, 'Sign out') : h('button.link', { click: askForLogin }, 'Sign in');
  return [h('div.row', {}, user && h('strong', {}, user), (signedInAs || user || cluster.projects?.length > 0) && action),
    status?.address && h('div', {}, `Node ${status.node} · ${status.address}`), (status ?? login) && `Cairn ${(status ?? login).version}`];
}

/** Branches follow their parent. */
function updateSwitcher() {
  const open = (cluster.projects ?? []).filter(each => each.state === 'open');
  const choices = new Map([['', 'Whole cluster'], ...visited ? [[visited, visited]] : [],
    ...open.map(each => [each.name, lineageOf(each).join(' / ')])]);
  const options = [...choices].sort(([a, first], [b, second]) => !b - !a || first.localeCompare(second));
  element('switcher').hidden = choices.size === 1;
  setOptions(element('switcher'), options);
  if (element('switcher').value !== (visited ?? '')) element('switcher').value = visited ?? '';
}

function update() {
  if (isSigningIn) return;
  updateSwitcher();
  fill(element('verdict'), verdict());
  fill(element('caveat'), caveat());
  fill(element('account'), account());
  document.body.classList.toggle('outdated', Boolean(cluster.error && cluster.seenAt));
  if (cluster.seenAt && !(visited && cluster.error)) updatePage?.();
}

function askForLogin() {
  isSigningIn = true;
  showSignIn();
}

/** What decides which pages there are, and what they show. */
const standing = () => JSON.stringify([cluster.seenAt > 0, cluster.project, ...['monitor', 'read', 'admin'].map(hasRole)]);

const offeredPages = () => new Map([...PAGES].filter(([, page]) => (!cluster.project || page.inProject) && (!page.when || page.when())));

function firstPage() {
  if (cluster.project) return 'dashboard';
  return overseesProjects() ? 'projects' : hasRole('monitor') ? 'overview' : 'sql';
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
  if (isSigningIn) return;
  const [wanted, ...rest] = location.hash.slice(1).split('/');
  shownFor = standing();
  shownName = cluster.seenAt && (offeredPages().has(wanted) ? wanted : firstPage());
  showLinks();
  if (!shownName) return update();
  const { title, show, needs } = PAGES.get(shownName), isAllowed = !needs || hasRole(needs);
  document.title = `${title} · Cairn`;
  element('title').textContent = title;
  element('page').replaceChildren(isAllowed ? '' : missingRole(needs));
  updatePage = isAllowed ? show(element('page'), rest.join('/')) : null;
  update();
}

const prefersDark = matchMedia('(prefers-color-scheme: dark)');

function applyTheme() {
  const theme = localStorage.getItem('theme') ?? (prefersDark.matches ? 'dark' : 'light');
  document.documentElement.dataset.theme = theme;
  if (isSigningIn) return;
  element('theme').textContent = theme === 'dark' ? 'Light theme' : 'Dark theme';
  update();
}

element('theme').addEventListener('click', () => {
  localStorage.setItem('theme', document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark');
  applyTheme();
});
element('switcher').addEventListener('change', event => switchTo(event.target.value));
element('menu').addEventListener('click', ({ target }) => { target.ariaExpanded = target.ariaExpanded !== 'true'; });
element('pages').addEventListener('click', ({ target }) => { if (target.closest('a')) element('menu').ariaExpanded = false; });
element('skip').addEventListener('click', () => element('title').focus());
prefersDark.addEventListener('change', applyTheme);
addEventListener('hashchange', () => {
  navigate();
  element('title')?.focus();
});
applyTheme();
navigate();
onNewNames(update);
watchCluster(() => {
  if (isSigningIn || shownFor !== standing()) return navigate();
  showLinks();
  update();
}).then(askForLogin);
