import { html, useLayoutEffect, useRef } from './preact.js';
import uPlot from './uplot.js';
import { compact, count, time } from './format.js';
import { Card } from './widgets.js';

const COLORS = ['#3b7de4', '#14a38b', '#a361e0', '#e08a1e', '#e0568c', '#7d8899'];
const HEIGHT = 140;
const MIN_WINDOW_MILLIS = 60_000;
const WHOLE_STEPS = [...Array(16).keys()].flatMap(power => [1, 2, 5].map(n => n * 10 ** power));
const AXIS = {
  stroke: '#7d8899',
  font: '11px Inter, system-ui, sans-serif',
  grid: { stroke: '#7d889922', width: 1 },
  ticks: { show: false },
};

/** Returns the names of the lines with the highest peaks, at most one for each color. */
function largestLines(series) {
  const peaks = new Map();
  for (const { values } of series) {
    values.forEach((value, name) => peaks.set(name, Math.max(value, peaks.get(name) ?? 0)));
  }
  const names = [...peaks.keys()].sort((a, b) => peaks.get(b) - peaks.get(a));
  return names.slice(0, COLORS.length).sort();
}

function options(names, absolute) {
  // The legend shows the value under the cursor, or else the latest one.
  const value = (plot, hovered, line, index) =>
    count(index == null ? plot.data[line]?.at(-1) : hovered);
  const line = (label, i) => ({
    label, value, stroke: COLORS[i], fill: `${COLORS[i]}14`, width: 2, points: { show: false },
  });
  return {
    ms: 1,
    padding: [8, 26, 0, 0],
    width: 0,
    height: HEIGHT,
    cursor: { y: false, drag: { x: false } },
    series: [{}, ...names.map(line)],
    scales: {
      x: { range: ({ data: [t] }) => [Math.min(t[0], t.at(-1) - MIN_WINDOW_MILLIS), t.at(-1)] },
      y: { range: (plot, min, max) => (absolute ? [min, max + 10] : [0, Math.max(10, max * 1.1)]) },
    },
    axes: [
      { ...AXIS, size: 24, space: 90, values: (plot, ticks) => ticks.map(time) },
      {
        ...AXIS,
        size: absolute ? 84 : 42,
        space: 24,
        incrs: WHOLE_STEPS,
        values: (plot, ticks) => ticks.map(absolute ? count : compact),
      },
    ],
  };
}

/**
 * Draws a series from history.js. Missing values leave a gap. With `absolute`, the values are
 * positions, so the axis has exact labels and does not start at zero.
 */
export function Chart({ title, unit, series, absolute, names = largestLines(series) }) {
  const container = useRef();
  const plot = useRef();
  const data = [
    series.map(sample => sample.time),
    ...names.map(name => series.map(sample => sample.values.get(name) ?? null)),
  ];
  useLayoutEffect(() => {
    plot.current = new uPlot(options(names, absolute), data, container.current);
    return () => plot.current.destroy();
  }, [names.join()]);
  useLayoutEffect(() => {
    plot.current.setSize({ width: container.current.clientWidth, height: HEIGHT });
    plot.current.setData(data);
  });
  return html`<${Card} title=${title} aside=${unit}><div class="chart" ref=${container} /><//>`;
}
