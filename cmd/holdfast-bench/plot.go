package main

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"strings"
	"time"
)

type point struct {
	clients int
	rate    float64
	latency time.Duration
}

type curve struct {
	name   string
	points []point
}

// The layout of a plot, in pixels.
const (
	plotWidth, plotHeight = 720, 420
	plotLeft, plotRight   = 72, plotWidth - 40
	plotTop, plotBottom   = 72, plotHeight - 56
)

// The plot has its own background, because a page's theme can differ from the browser's color
// scheme. The series also differ in their dashes, for readers who cannot tell the colors apart.
const plotStyle = `<style>
text{font-family:system-ui,sans-serif;font-size:13px;fill:#1f2328}
.title{font-size:15px;font-weight:600}.small{font-size:11px}
.page{fill:#ffffff}.grid{stroke:#d8dee4}
.line0{stroke:#0969da}.line1{stroke:#1a7f37}.line2{stroke:#bc4c00}
.fill0{fill:#0969da}.fill1{fill:#1a7f37}.fill2{fill:#bc4c00}
@media (prefers-color-scheme:dark){
text{fill:#e6edf3}.page{fill:#0d1117}.grid{stroke:#30363d}
.line0{stroke:#58a6ff}.line1{stroke:#3fb950}.line2{stroke:#f0883e}
.fill0{fill:#58a6ff}.fill1{fill:#3fb950}.fill2{fill:#f0883e}
}
</style>`

// plotLatency returns an SVG image of up to three curves, with a linear axis for the rate and a
// logarithmic one for the latency. Points with the same number of clients are usually close to each
// other, so only the leftmost one is labeled.
func plotLatency(quantile string, curves []curve) string {
	maxRate, low, high := 1.0, -2.0, -1.0 // low and high are powers of ten, in seconds
	leftmost := map[int]float64{}         // rate, by number of clients
	for _, c := range curves {
		for _, p := range c.points {
			leftmost[p.clients] = min(p.rate, cmp.Or(leftmost[p.clients], p.rate))
			exponent := math.Log10(p.latency.Seconds())
			maxRate, low, high = max(maxRate, p.rate), min(low, math.Floor(exponent)), max(high, math.Ceil(exponent))
		}
	}
	step := tickStep(maxRate)
	maxRate = step * math.Ceil(1.05*maxRate/step)
	x := func(rate float64) float64 { return plotLeft + (plotRight-plotLeft)*rate/maxRate }
	y := func(exponent float64) float64 { return plotBottom - (plotBottom-plotTop)*(exponent-low)/(high-low) }

	var b strings.Builder
	element := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	text := func(x, y float64, anchor, class, content string) {
		element(`<text x="%.0f" y="%.0f" text-anchor="%s" class="%s">%s</text>`, x, y, anchor, class, html.EscapeString(content))
	}
	title := quantile + " write latency against throughput, three nodes"
	element(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">`, plotWidth, plotHeight)
	element("<title>%s</title>\n%s", title, plotStyle)
	element(`<rect class="page" width="%d" height="%d" rx="6"/>`, plotWidth, plotHeight)
	text(plotLeft, 26, "start", "title", title)
	for rate := 0.0; rate <= maxRate; rate += step {
		element(`<path class="grid" d="M%.0f %dV%d"/>`, x(rate), plotTop, plotBottom)
		text(x(rate), plotBottom+20, "middle", "tick", count(rate))
	}
	for exponent := low; exponent <= high; exponent++ {
		element(`<path class="grid" d="M%d %.0fH%d"/>`, plotLeft, y(exponent), plotRight)
		text(plotLeft-8, y(exponent)+4, "end", "tick", duration(time.Duration(math.Pow10(int(exponent)+9))))
	}
	text((plotLeft+plotRight)/2, plotHeight-12, "middle", "axis", "durable writes per second; the labels give the number of clients")
	for i, c := range curves {
		line := func(path string) {
			dashes := [...]string{"none", "8 4", "2 3"}
			element(`<path class="line%d" fill="none" stroke-width="2" stroke-dasharray="%s" d="M%s"/>`, i, dashes[i], path)
		}
		legend := plotLeft + 170*i
		line(fmt.Sprintf("%d 50h32", legend))
		text(float64(legend+40), 54, "start", "legend", c.name)
		var path []string
		for _, p := range c.points {
			px, py := x(p.rate), y(math.Log10(p.latency.Seconds()))
			path = append(path, fmt.Sprintf("%.0f %.0f", px, py))
			element(`<circle class="fill%d" cx="%.0f" cy="%.0f" r="4"/>`, i, px, py)
			if p.rate == leftmost[p.clients] {
				text(px-6, py-8, "end", "small", count(p.clients))
			}
		}
		if len(path) > 1 {
			line(strings.Join(path, "L"))
		}
	}
	element("</svg>")
	return b.String()
}

// tickStep returns the smallest of 1, 2, 5, 10, 20 and so on that divides limit into at most eight
// parts.
func tickStep(limit float64) float64 {
	for unit := 1.0; ; unit *= 10 {
		for _, step := range []float64{unit, 2 * unit, 5 * unit} {
			if limit <= 8*step {
				return step
			}
		}
	}
}
