// Jobs, each as the graph of its stages.
// SPDX-License-Identifier: Apache-2.0
import { get } from './api.js';
import { cluster } from './cluster.js';
import { badge, card, empty, h, loader, notice, svg, table } from './dom.js';
import { count, duration, moment } from './format.js';

const JOBS_SHOWN = 20;
const BOX = { width: 170, height: 58, gapAcross: 44, gapDown: 14, letters: 22 };
const TONES = { running: 'plain', succeeded: 'good', failed: 'bad', cancelled: 'warn' };

/** A topology has a graph, whose stages name their inputs. Any other job is a chain from its input to its output. */
function vertices(job) {
  const chain = [
    job.input && { name: 'input', detail: job.input },
    ...job.stages.map(({ name, done, tasks }) => ({ name, detail: `${count(done)} of ${count(tasks)} tasks`, share: done / tasks })),
    job.output && { name: 'output', detail: job.output },
  ].filter(Boolean);
  const all = job.graph?.map(({ name, role, inputs }) => ({ name, detail: role, inputs })) ?? chain;
  all.forEach((vertex, index) => {
    vertex.from = all.slice(0, index).filter((source, at) => vertex.inputs?.includes(source.name) ?? at === index - 1);
  });
  const heights = [];
  for (const vertex of all) {
    vertex.column = Math.max(-1, ...vertex.from.map(source => source.column)) + 1;
    heights[vertex.column] = (heights[vertex.column] ?? 0) + 1;
    vertex.x = 1 + vertex.column * (BOX.width + BOX.gapAcross);
    vertex.y = 1 + (heights[vertex.column] - 1) * (BOX.height + BOX.gapDown);
  }
  return all;
}

function drawEdge(source, target) {
  const [x1, y1, x2, y2] = [source.x + BOX.width, source.y + BOX.height / 2, target.x - 2, target.y + BOX.height / 2];
  return svg('path', { class: 'edge', d: `M${x1} ${y1}C${x1 + 22} ${y1} ${x2 - 22} ${y2} ${x2} ${y2}m-6 -4l6 4l-6 4` });
}

function drawVertex({ name, detail, share, x, y }) {
  const shorten = text => text.length > BOX.letters ? `…${text.slice(1 - BOX.letters)}` : text;
  const progress = (kind, part) => svg('rect', { class: kind, x: 12, y: 46, width: part * (BOX.width - 24), height: 4, rx: 2 });
  return svg('g', { transform: `translate(${x} ${y})` }, svg('title', {}, `${name}: ${detail}`),
    svg('rect', { class: 'box', width: BOX.width, height: BOX.height, rx: 9 }),
    svg('text', { class: 'name', x: 12, y: 22 }, shorten(name)), svg('text', { x: 12, y: 39 }, shorten(detail)),
    Number.isFinite(share) && [progress('track', 1), progress('done', share)]);
}

function graph(job) {
  const all = vertices(job);
  const width = Math.max(0, ...all.map(vertex => vertex.x)) + BOX.width + 1, height = Math.max(0, ...all.map(vertex => vertex.y)) + BOX.height + 1;
  const label = all.map(vertex => `${vertex.name}: ${vertex.detail}`).join('; ');
  return all.length > 0 && svg('svg', { class: 'graph', width, viewBox: `0 0 ${width} ${height}`, role: 'img', 'aria-label': label },
    all.map(vertex => [vertex.from.map(source => drawEdge(source, vertex)), drawVertex(vertex)]));
}

function jobCard(job, ...details) {
  const title = h('span.row', {}, h('a', { id: `job-${job.id}`, href: `#jobs/${job.id}` }, `Job ${job.id}`),
    h('span.muted', {}, job.type, job.graph && ` · ${job.output || job.input}`), job.failing ? badge('bad', 'failing') : badge(TONES[job.state] ?? 'plain', job.state));
  const took = job.ended_ms ? ` · took ${duration(job.ended_ms - job.submitted_ms)}` : '';
  return card(title, moment(job.submitted_ms) + took, graph(job), details);
}

async function oneJob(id) {
  const job = await get(`/api/jobs/${id}`);
  const programs = ['mapper', 'combiner', 'reducer', 'sql'].filter(role => job[role]).map(role => [role, job[role]]);
  return [
    jobCard(job, job.error && notice('bad', job.state === 'running' ? 'Failing.' : 'Failed.', job.error), job.stderr && h('pre', {}, job.stderr),
      programs.length > 0 && table(['Step', ['Runs', 'mono']], programs)),
    h('div.columns', {},
      card('Running tasks', '', table(['Stage', 'Task', 'Attempt', 'Node'],
        (job.running ?? []).map(task => [task.stage, task.task, task.attempt, task.node]), 'None.')),
      card('Counters', '', table(['Name', ['Value', 'number']], (job.counters ?? []).map(each => [each.name, count(each.value)]), 'None.'))),
  ];
}

async function allJobs() {
  const everRan = [...cluster.tables.values()].some(each => each.name === '_jobs'); // asking would create that table
  const { jobs } = everRan ? await get('/api/jobs') : { jobs: [] };
  if (jobs.length === 0) return card('Jobs', '', empty('No job has run. cairn job submits one.'));
  jobs.sort((a, b) => (b.state === 'running') - (a.state === 'running') || b.id - a.id);
  return [jobs.slice(0, JOBS_SHOWN).map(job => jobCard(job)),
    jobs.length > JOBS_SHOWN && h('p.muted', {}, `And ${count(jobs.length - JOBS_SHOWN)} older ones, which cairn job list shows.`)];
}

export function jobsPage(root, id) {
  const load = loader(root.appendChild(h('div.stack')));
  return () => load(() => /^\d+$/.test(id) ? oneJob(id) : allJobs());
}
