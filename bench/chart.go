package main

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// formatChart returns an SVG image with a bar for Weir's advantage in each row. The scale is
// logarithmic, because the ratios range from about 1 to several hundred. Bars begin at 1, so that a
// disadvantage points to the left.
func formatChart(rows []measured) string {
	const width, top, line, origin, decade = 760, 40, 28, 340, 125
	bottom := top + line*len(rows)
	var svg strings.Builder
	text := func(x float64, y int, anchor, s string) {
		fmt.Fprintf(&svg, "<text x=\"%.0f\" y=\"%d\" text-anchor=%q>%s</text>\n", x, y, anchor, html.EscapeString(s))
	}
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">
<rect width="100%%" height="100%%" fill="white"/>
`, width, bottom+30)
	text(width/2, 22, "middle", "How many times better Weir's median is than Kafka's (logarithmic scale)")
	for i, label := range []string{"equal", "10×", "100×", "1,000×"} {
		x := origin + i*decade
		fmt.Fprintf(&svg, "<path d=\"M%d %dV%d\" stroke=\"#ccc\"/>\n", x, top, bottom)
		text(float64(x), bottom+18, "middle", label)
	}
	for i, m := range rows {
		y, length := top+i*line, decade*math.Log10(m.advantage())
		text(origin-50, y+18, "end", m.label)
		fmt.Fprintf(&svg, "<rect x=\"%.0f\" y=\"%d\" width=\"%.0f\" height=\"18\" fill=\"#2a6f97\"/>\n",
			origin+min(0, length), y+5, math.Abs(length))
		text(origin+max(0, length)+6, y+18, "start", twoDigits(m.advantage())+"×")
	}
	return svg.String() + "</svg>\n"
}
