// A line chart with one value per second.

import { h, render } from "./dom.js"
import { time } from "./format.js"

/** Returns the smallest of 1, 2, 4, 6, 8, 10, 20, … times a power of ten that is at least value. */
function axisLimit(value) {
  const power = 10 ** Math.floor(Math.log10(value))
  return [1, 2, 4, 6, 8, 10].map((factor) => factor * power).find((limit) => limit >= value)
}

/** Splits a series into runs of consecutive values to draw, as [x, y]. A sparse series omits stretches of zeros. */
function runs(points, { field, sparse }, limit) {
  const all = [[]]
  points.forEach(({ [field]: value }, x) => {
    if (value === null || (sparse && !value && !points[x - 1]?.[field] && !points[x + 1]?.[field])) all.push([])
    else all.at(-1).push([x, (100 - (100 * value) / limit).toFixed(1)])
  })
  return all.filter((run) => run.length > 0)
}

/**
 * Returns a chart and the function that updates it. series lists { field, label, color, filled, sparse }.
 * The legend shows the values of the newest point, or of the point under the pointer. The axis reaches
 * at least to minimum.
 */
export function chart({ label, series, format, minimum }) {
  const legend = h("p.legend")
  const axis = h("div.y-axis", { "aria-hidden": "true" })
  const times = h("div.x-axis", { "aria-hidden": "true" })
  const plot = h("svg.plot", { role: "img", "aria-label": label, preserveAspectRatio: "none" })
  let points = [], marks = [], pointer = null

  function draw() {
    const width = points.length - 1
    const limit = axisLimit(Math.max(minimum, ...points.flatMap((point) => series.map(({ field }) => point[field] ?? 0))))
    const shown = pointer === null ? width : Math.round(pointer * width)
    const vertical = (x) => `M${x},0V100`
    plot.setAttribute("viewBox", `0 0 ${width} 100`)
    render(plot,
      h("path.grid", { d: [0, 50, 100].map((y) => `M0,${y}H${width}`).join("") }),
      h("path.mark", { d: marks.map((second) => second - points[0].second).filter((x) => x >= 0 && x <= width).map(vertical).join("") }),
      series.map(({ color, filled, ...rest }) => {
        const parts = runs(points, rest, limit)
        return [
          filled && h(`path.area.${color}`, { d: parts.map((run) => `M${run[0][0]},100L${run.join(" ")}V100z`).join("") }),
          h(`path.line.${color}`, { d: parts.map((run) => `M${run.join(" ")}`).join("") }),
          h(`path.line.dots.${color}`, { d: parts.filter((run) => run.length === 1).map(([point]) => `M${point}h0`).join("") }),
        ]
      }),
      pointer !== null && h("path.cursor", { d: vertical(shown) }))
    render(axis, [limit, limit / 2, 0].map((value) => h("span", {}, format(value))))
    render(times, [0, Math.round(width / 2), width].map((x) => h("span", {}, time(points[x].second * 1000))))
    render(legend,
      series.map(({ field, label, color }) => h(`span.${color}`, {}, h("i.swatch"), label, h("b", {}, format(points[shown][field])))),
      pointer !== null && h("span", {}, time(points[shown].second * 1000)))
  }

  plot.onpointermove = plot.onpointerleave = ({ type, clientX }) => {
    const { left, width } = plot.getBoundingClientRect()
    pointer = type === "pointermove" ? Math.min(1, Math.max(0, (clientX - left) / width)) : null
    if (points.length > 0) draw()
  }

  /** newPoints have the fields of the series and second. newMarks lists the seconds that get a vertical line. */
  function update(newPoints, newMarks) {
    ;[points, marks] = [newPoints, newMarks]
    draw()
  }

  return { element: h("div.chart", {}, legend, axis, plot, times), update }
}
