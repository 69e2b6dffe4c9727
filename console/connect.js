// A project's connection strings, for the address by which the browser has reached this node. They follow
// src/cli/project/project_environment.c, and a test compares the two.
// SPDX-License-Identifier: Apache-2.0
import { fill, h } from './dom.js';

const NODES_LISTED_MAX = 16;
const isSecure = location.protocol === 'https:';
const port = location.port || (isSecure ? '443' : '80'), address = `${location.hostname}:${port}`;

/** Behind a load balancer, whose address is no node's, the nodes may be out of reach. */
function addresses(nodes) {
  const ofNetworks = nodes.map(node => new Map([['', node.address], ...Object.entries(node.networks)]));
  const [network] = ofNetworks.flatMap(each => [...each]).find(([, each]) => each === address) ?? [];
  return [...new Set([address, ...ofNetworks.map(each => each.get(network)).filter(Boolean)])].slice(0, NODES_LISTED_MAX).join();
}

/** By protocol. */
function variables({ user, password = 'PASSWORD', key = 'KEY', secret = 'SECRET' }, nodes) {
  const all = addresses(nodes), host = location.hostname.replace(/^\[|\]$/g, ''), endpoint = `${location.protocol}//${address}`;
  const url = (scheme, hosts, rest) => `${scheme}://${encodeURIComponent(user)}:${password}@${hosts}/${rest}`;
  const project = user.split('~')[1], isAddress = /:|^[0-9.]+$/.test(host);
  const files = project ? `${endpoint}/_project/${project}${isAddress ? '' : `.${host}`}` : endpoint;
  const database = isSecure ? 'cairn?sslmode=verify-full' : 'cairn';
  return {
    PostgreSQL: { DATABASE_URL: url('postgresql', address, database), DATABASE_NODES_URL: url('postgresql', all, database), PGHOST: host,
      PGPORT: port, PGDATABASE: 'cairn', PGUSER: user, PGPASSWORD: password, PGSSLMODE: isSecure ? 'verify-full' : 'disable' },
    Redis: { REDIS_URL: url(isSecure ? 'rediss' : 'redis', address, 0), REDIS_NODES: all },
    MongoDB: { MONGODB_URI: url('mongodb', all, isSecure ? 'app?tls=true' : 'app') },
    CQL: { CASSANDRA_CONTACT_POINTS: host, CASSANDRA_PORT: port, CASSANDRA_NODES: all, CASSANDRA_USERNAME: user, CASSANDRA_PASSWORD: password,
      CASSANDRA_SSL: isSecure },
    Kafka: { KAFKA_BOOTSTRAP_SERVERS: all, KAFKA_SECURITY_PROTOCOL: isSecure ? 'SASL_SSL' : 'SASL_PLAINTEXT', KAFKA_SASL_MECHANISM: 'SCRAM-SHA-256',
      KAFKA_SASL_USERNAME: user, KAFKA_SASL_PASSWORD: password },
    'S3 and DynamoDB': { AWS_ACCESS_KEY_ID: key, AWS_SECRET_ACCESS_KEY: secret, AWS_REGION: 'us-east-1', AWS_DEFAULT_REGION: 'us-east-1',
      AWS_ENDPOINT_URL: files, AWS_ENDPOINT_URL_S3: files, AWS_ENDPOINT_URL_DYNAMODB: endpoint },
    cairn: { CAIRN_ADDRESS: address, CAIRN_NODES: all, CAIRN_USER: user, CAIRN_PASSWORD: password },
  };
}

const lines = group => Object.entries(group).map(([name, value]) => `${name}=${String(value).includes('$') ? `'${value}'` : value}\n`).join('');

/** `login` has a `user`, and its secrets if they were just made. `nodes` are those of /api/project. */
export function connectionStrings(login, nodes) {
  const groups = variables(login, nodes);
  const texts = new Map([...Object.entries(groups).map(([name, group]) => [name, lines(group)]), ['All as a file', Object.values(groups).map(lines).join('')]]);
  const shown = h('pre', { tabindex: 0, 'aria-label': 'Connection strings' }), copied = h('span.muted', { role: 'status' });
  const tabs = [...texts.keys()].map(name => h('button', { click: () => choose(name) }, name));

  function choose(name) {
    for (const tab of tabs) tab.setAttribute('aria-pressed', tab.textContent === name);
    fill(shown, texts.get(name));
    fill(copied);
  }

  // Browsers offer their clipboard only to pages of HTTPS or localhost.
  async function copy() {
    getSelection().selectAllChildren(shown);
    const isCopied = await navigator.clipboard?.writeText(shown.textContent).then(() => true, () => false);
    fill(copied, isCopied ? 'Copied.' : 'Press Ctrl+C.');
  }

  choose(login.password ? 'All as a file' : 'PostgreSQL');
  return h('div.stack', {}, h('div.tabs', { role: 'group', 'aria-label': 'Protocol' }, tabs), shown,
    h('div.row', {}, h('button', { click: copy }, 'Copy'), copied, h('span.muted.grow', {},
      !login.password && 'Cairn can’t show passwords and keys again, so put in your own. ', isSecure && 'Clients also need the cluster’s ca.crt.')));
}
