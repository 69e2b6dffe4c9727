// Jobs, each as the graph of its stages.
// SPDX-License-Identifier: Apache-2.0
import { get } from './api.js';
import { cluster } from './cluster.js';
import { badge, card, empty, h, loader, notice, table } from './dom.js';
import { count, counted, duration, durationOrDash, moment } from './format.js';
import { drawPipeline } from './pipeline.js';
import { rateMeter } from './rates.js';

const JOBS_SHOWN = 20;
const TONES = { running: 'plain', paused: 'warn', succeeded: 'good', failed: 'bad', cancelled: 'warn' };

const isLiveTopology = job => Boolean(job.graph) && (job.state === 'running' || job.state === 'paused');

/** A failure that names no stage belongs to all of them. */
function figuresOf(job, stage, rate) {
  const counter = name => job.counters.find(each => each.name === `${stage.name}.${name}`)?.value ?? 0;
  const blamed = job.graph.find(each => job.error.endsWith(`; in stage '${each.name}'`));
  const [tone, state] = job.state === 'paused' ? ['warn', 'paused'] : !job.failing ? ['good', 'running']
    : (blamed ?? stage) === stage ? ['bad', 'failing'] : ['warn', 'held up'];
  return { tone, lines: [`${rate(`${job.id}/${stage.name}`, counter('records'))} records a second`, `lag ${durationOrDash(job.lag_ms)}`,
    counter('unread') > 0 && `${count(counter('unread'))} unread`, counter('dead_letters') > 0 && counted(counter('dead_letters'), 'dead letter'), state] };
}

/** A topology has a graph, whose stages name their inputs. Any other job is a chain from its input to its output. */
function stagesOf(job, rate) {
  const stages = job.graph?.map(stage => {
    const { tone, lines = [] } = isLiveTopology(job) && job.counters ? figuresOf(job, stage, rate) : {};
    return { ...stage, tone, lines: [stage.role, stage.object, ...lines].filter(Boolean) };
  }) ?? [
    job.input && { name: 'input', lines: [job.input] },
    ...job.stages.map(({ name, done, tasks }) => ({ name, lines: [`${count(done)} of ${count(tasks)} tasks`], share: done / tasks })),
    job.output && { name: 'output', lines: [job.output] },
  ].filter(Boolean);
  stages.forEach((stage, index) => {
    stage.from = stages.slice(0, index).filter((source, at) => stage.inputs?.includes(source.name) ?? at === index - 1);
  });
  return stages;
}

function jobCard(job, rate, ...details) {
  const title = h('span.row', {}, h('a', { id: `job-${job.id}`, href: `#jobs/${job.id}` }, `Job ${job.id}`),
    h('span.muted', {}, job.type, job.graph && ` · ${job.output || job.input}`), job.failing ? badge('bad', 'failing') : badge(TONES[job.state] ?? 'plain', job.state));
  const took = job.ended_ms ? ` · took ${duration(job.ended_ms - job.submitted_ms)}` : '';
  return card(title, moment(job.submitted_ms) + took, drawPipeline(stagesOf(job, rate)),
    job.error && notice('bad', job.state === 'running' ? 'Failing.' : 'Failed.', job.error), details);
}

async function oneJob(id, rate) {
  const job = await get(`/api/jobs/${id}`);
  const programs = ['mapper', 'combiner', 'reducer', 'sql'].filter(role => job[role]).map(role => [role, job[role]]);
  return [
    jobCard(job, rate, job.stderr && h('pre', {}, job.stderr),
      programs.length > 0 && table(['Step', ['Runs', 'mono']], programs)),
    h('div.columns', {},
      card('Running tasks', '', table(['Stage', 'Task', 'Attempt', 'Node'],
        (job.running ?? []).map(task => [task.stage, task.task, task.attempt, task.node]), 'None.')),
      card('Counters', '', table(['Name', ['Value', 'number']], (job.counters ?? []).map(each => [each.name, count(each.value)]), 'None.'))),
  ];
}

async function allJobs(rate) {
  const everRan = [...cluster.tables.values()].some(each => each.name === '_jobs'); // asking would create that table
  const { jobs } = everRan ? await get('/api/jobs') : { jobs: [] };
  if (jobs.length === 0) return card('Jobs', '', empty('No job has run. cairn job submits one.'));
  jobs.sort((a, b) => !b.ended_ms - !a.ended_ms || b.id - a.id);
  const shown = await Promise.all(jobs.slice(0, JOBS_SHOWN).map(job => isLiveTopology(job) ? get(`/api/jobs/${job.id}`).catch(() => job) : job));
  return [shown.map(job => jobCard(job, rate)),
    jobs.length > JOBS_SHOWN && h('p.muted', {}, `And ${count(jobs.length - JOBS_SHOWN)} older ones, which cairn job list shows.`)];
}

export function jobsPage(root, id) {
  const [load, rate] = [loader(root.appendChild(h('div.stack'))), rateMeter()];
  return () => load(() => /^\d+$/.test(id) ? oneJob(id, rate) : allJobs(rate));
}
