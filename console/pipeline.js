// Draws the stages of a job or of chained views as boxes, from the sources on the left to the sinks on the right.
// SPDX-License-Identifier: Apache-2.0
import { h, svg } from './dom.js';

const BOX = { width: 170, gapAcross: 44, gapDown: 14, letters: 23, firstLine: 22, line: 17, below: 19 };

/** A stage lies right of all that it reads. One that is already being placed counts as a source, so a cycle ends. */
function columnOf(stage) {
  if (stage.column === undefined) {
    stage.column = 0;
    stage.column = Math.max(-1, ...stage.from.map(columnOf)) + 1;
  }
  return stage.column;
}

function place(stages, height) {
  const heights = [];
  for (const stage of stages) {
    const column = columnOf(stage);
    heights[column] = (heights[column] ?? 0) + 1;
    stage.x = 1 + column * (BOX.width + BOX.gapAcross);
    stage.y = 1 + (heights[column] - 1) * (height + BOX.gapDown);
  }
}

/** An edge that skips columns runs through the gap below its source, and so behind no box. */
function drawEdge(source, target, height) {
  const [x1, y1, x2, y2] = [source.x + BOX.width, source.y + height / 2, target.x - 2, target.y + height / 2];
  const bend = (x, from, to) => `C${x + 22} ${from} ${x + 20} ${to} ${x + BOX.gapAcross - 2} ${to}`;
  const gap = source.y + height + BOX.gapDown / 2, last = x2 + 2 - BOX.gapAcross;
  const way = last > x1 ? `${bend(x1, y1, gap)}H${last}${bend(last, gap, y2)}` : bend(last, y1, y2);
  return svg('path', { class: 'edge', d: `M${x1} ${y1}${way}m-6 -4l6 4l-6 4` });
}

const describe = ({ name, lines }) => `${name}: ${lines.join(', ')}`;

function drawStage(stage, height) {
  const { name, lines, tone, share, x, y } = stage;
  const shorten = text => text.length > BOX.letters ? `…${text.slice(1 - BOX.letters)}` : text;
  const progress = (kind, part) => svg('rect', { class: kind, x: 12, y: height - 12, width: part * (BOX.width - 24), height: 4, rx: 2 });
  return svg('g', { class: tone, transform: `translate(${x} ${y})` }, svg('title', {}, describe(stage)),
    svg('rect', { class: 'box', width: BOX.width, height, rx: 9 }),
    svg('text', { class: 'name', x: 12, y: BOX.firstLine }, shorten(name)),
    lines.map((line, at) => svg('text', { class: tone && at === lines.length - 1 && 'state', x: 12, y: BOX.firstLine + (at + 1) * BOX.line }, shorten(line))),
    Number.isFinite(share) && [progress('track', 1), progress('done', share)]);
}

/** A stage has a `name`, `lines` of text, and the stages that it reads `from`. It may have a `share` that is done, or a `tone` for its last line. */
export function drawPipeline(stages) {
  if (stages.length === 0) return null;
  const height = BOX.firstLine + Math.max(...stages.map(stage => stage.lines.length)) * BOX.line + BOX.below;
  place(stages, height);
  const right = Math.max(...stages.map(stage => stage.x)) + BOX.width + 1, bottom = Math.max(...stages.map(stage => stage.y)) + height + BOX.gapDown;
  return h('div.pipeline', {},
    svg('svg', { class: 'graph', width: right, style: { minWidth: `${0.7 * right}px` }, viewBox: `0 0 ${right} ${bottom}`, role: 'img', 'aria-label': stages.map(describe).join('; ') },
      stages.map(stage => [stage.from.map(source => drawEdge(source, stage, height)), drawStage(stage, height)])));
}
