// The pipelines that a database's continuous views form: their sources, the views, and their sinks.
// SPDX-License-Identifier: Apache-2.0
import { literal, query } from './api.js';
import { card, notice } from './dom.js';
import { count, durationOrDash } from './format.js';
import { drawPipeline } from './pipeline.js';

// The last two alternatives pass over quoted texts and names, in which a call would mean nothing.
const TEXT = "'((?:[^']|'')*)'(?:::text)?";
const CALLS = `(read_topic|read_stream|documents)\\(${TEXT}(?:, ${TEXT})?|'(?:[^']|'')*'|"[^"]*"`;
const KINDS = { read_topic: 'topic', read_stream: 'stream', documents: 'collection' };

const RELATIONS = `SELECT * FROM (
  WITH RECURSIVE reads AS (
    SELECT DISTINCT r.ev_class AS reader, d.refobjid AS source FROM pg_rewrite r JOIN pg_depend d ON d.objid = r.oid
    WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid <> r.ev_class),
  shown (oid, has_query) AS (
    SELECT oid, true FROM pg_class WHERE 'continuous=true' = ANY (reloptions)
    UNION SELECT source, relkind = 'v' OR ('continuous=true' = ANY (reloptions)) IS TRUE
    FROM shown JOIN reads ON reader = shown.oid JOIN pg_class c ON c.oid = source WHERE has_query AND relkind <> 'S')
  SELECT c.oid, nspname, relname, relkind, to_json(reloptions) AS options,
    (SELECT json_agg(source::text) FROM reads WHERE reader = c.oid AND has_query) AS inputs,
    (SELECT json_agg(m) FROM regexp_matches(CASE WHEN has_query THEN pg_get_viewdef(c.oid) END, ${literal(CALLS)}, 'g') m WHERE m[1] IS NOT NULL) AS calls
  FROM shown JOIN pg_class c USING (oid) JOIN pg_namespace n ON n.oid = relnamespace) relations ORDER BY nspname, relname`;
const JOBS = "SELECT id, state, error FROM cairn.jobs WHERE type = 'view' AND state = 'running'";

const parse = list => JSON.parse(list ?? '[]');
const optionOf = (relation, name) => parse(relation.options).find(option => option.startsWith(`${name}=`))?.slice(name.length + 1);

/** `jobs` is null if the user may not see them. */
function viewStage(view, relation, jobs) {
  const job = jobs?.find(each => each.id === view.job);
  const [tone, state] = job?.error ? ['bad', 'failing'] : jobs && !job ? ['warn', 'cancelled']
    : optionOf(relation, 'paused') === 'true' ? ['warn', 'paused'] : ['good', 'running'];
  const left = ['late', 'skipped', 'rejected', 'set_aside'].filter(kind => Number(view[`${kind}_rows`]) > 0)
    .map(kind => `${count(view[`${kind}_rows`])} ${kind.replace('_', ' ')}`);
  return { error: job?.error, tone: jobs && tone, lines: [`${view.rate} rows a second`, `lag ${durationOrDash(view.lag_ms)}`, ...left, jobs && state].filter(Boolean) };
}

function stagesOf(views, relations, jobs) {
  const stages = new Map();
  const stageOf = (kind, name) => stages.get(`${kind} ${name}`) ?? stages.set(`${kind} ${name}`, { name, lines: [kind], from: [] }).get(`${kind} ${name}`);
  for (const relation of relations) {
    const view = views.find(each => each.schema_name === relation.nspname && each.name === relation.relname);
    stages.set(relation.oid, { name: `${relation.nspname}.${relation.relname}`, isView: Boolean(view), lines: [relation.relkind === 'v' ? 'view' : 'table'],
      ...view && viewStage(view, relation, jobs) });
  }
  for (const relation of relations) {
    const stage = stages.get(relation.oid);
    const called = parse(relation.calls).map(([call, first, second]) =>
      stageOf(KINDS[call], (call === 'documents' ? `${first}.${second}` : first).replaceAll("''", "'")));
    stage.from = [...new Set([...parse(relation.inputs).map(oid => stages.get(oid)).filter(Boolean), ...called])];
    for (const kind of ['topic', 'files']) {
      const name = optionOf(relation, kind);
      if (name !== undefined && optionOf(relation, 'sinks') !== 'off') stageOf(kind, name).from.push(stage);
    }
  }
  return [...stages.values()];
}

/** The groups of stages that are connected. */
function pipelinesOf(stages) {
  const groups = new Map(stages.map(stage => [stage, [stage]]));
  for (const stage of stages) {
    for (const source of stage.from) {
      const joined = [...new Set([...groups.get(source), ...groups.get(stage)])];
      for (const member of joined) groups.set(member, joined);
    }
  }
  return [...new Set(groups.values())];
}

/** `views` are the rows of cairn.continuous_views, each with its `rate` and `lag_ms`. */
export async function viewPipelines(database, views) {
  const [{ rows: relations }, jobs] = await Promise.all([query(RELATIONS, database), query(JOBS, database).then(answer => answer.rows, () => null)]);
  return pipelinesOf(stagesOf(views, relations, jobs)).map(stages =>
    card(`Pipeline of ${stages.findLast(stage => stage.isView)?.name ?? stages[0].name}`, database, drawPipeline(stages),
      stages.filter(stage => stage.error).map(stage => notice('bad', `${stage.name} is failing.`, stage.error))));
}
