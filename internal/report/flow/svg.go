package flow

import (
	_ "embed"
	"fmt"
	"html/template"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/d2lang/dagro"

	"weir/internal/report/findings"
)

// Links returns the addresses of a part. Each can be "".
type Links func(Part) (page, focus string)

// Texts are in a monospace font, so that their width is known without a browser. Lengths are in pixels.
const (
	nameCell, smallCell = 7.9, 7.3 // the width of a character
	lineHeight          = 17
	padding             = 10
	longestText         = 36 // characters; the tooltip has the whole name
	focusText           = "focus"
)

//go:embed flow.svg.html
var svgSource string

var svgTemplate = sync.OnceValue(func() *template.Template { return template.Must(template.New("").Parse(svgSource)) })

// line is a text at its place.
type line struct {
	Text, Title, Link, Color string
	X, Y                     float64
}

// shape is a box or an arrow, with its texts.
type shape struct {
	Kind                string
	X, Y, Width, Height float64 // of the box, or of the arrow's label
	Path                string
	IsFocus, IsWarning  bool
	Name, Focus         line
	Lines               []line
}

type drawing struct {
	Width, Height float64
	Boxes, Arrows []*shape
}

// SVG draws a picture that is not empty. The page must define the CSS colors --card, --ink, --soft, --line, --accent,
// --tint and --bad, and have elements with the ids "findings" and "arrows" for p.Findings and p.Rows.
func (p *Picture) SVG(links Links) (template.HTML, error) {
	var d drawing
	in := dagro.DefaultLayoutInput()
	in.RankDir, in.RankSep, in.NodeSep, in.EdgeSep, in.MarginX, in.MarginY = "LR", 140, 12, 6, padding, padding
	addNode := func(width, height float64) int {
		in.Nodes = append(in.Nodes, dagro.LayoutNode{ID: strconv.Itoa(len(in.Nodes)), Parent: -1, Width: width, Height: height})
		return len(in.Nodes) - 1
	}
	var widths, lanes [GroupKind + 1]float64 // of each column, and of the labels before it
	for _, b := range p.boxes {
		s := p.shapeOf(b, links)
		d.Boxes, widths[b.Kind] = append(d.Boxes, s), max(widths[b.Kind], s.Width)
	}
	for i, s := range d.Boxes {
		s.Width = widths[p.boxes[i].Kind]
		addNode(s.Width, s.Height)
	}
	for _, a := range p.arrows {
		s, e := a.shape(), dagro.NewLayoutEdge(slices.Index(p.boxes, a.from), slices.Index(p.boxes, a.to))
		e.Width, e.Height, e.LabelPos = s.Width, s.Height, "c"
		lanes[a.to.Kind] = max(lanes[a.to.Kind], s.Width)
		d.Arrows, in.Edges = append(d.Arrows, s), append(in.Edges, e)
	}
	for i, b := range p.boxes { // Dagre would move a box without a predecessor to the first column
		column := b.Kind - p.boxes[0].Kind
		if column > 0 && !slices.ContainsFunc(p.arrows, func(a *arrow) bool { return a.to == b }) {
			e := dagro.NewLayoutEdge(addNode(1, 1), i)
			e.Minlen = float64(column)
			in.Edges = append(in.Edges, e)
		}
	}
	var out dagro.LayoutOutput
	if err := dagro.LayoutTyped(&in, &out); err != nil {
		return "", fmt.Errorf("cannot lay out the flow: %w", err)
	}
	d.Width, d.Height = math.Ceil(out.Width), math.Ceil(out.Height)
	for i, s := range d.Boxes {
		s.center(out.Nodes[i].X, out.Nodes[i].Y)
	}
	for i, s := range d.Arrows {
		s.center(out.Edges[i].X, out.Edges[i].Y)
		s.connect(d.Boxes[in.Edges[i].V], d.Boxes[in.Edges[i].W], lanes[p.arrows[i].to.Kind])
	}
	var text strings.Builder
	err := svgTemplate().Execute(&text, d)
	return template.HTML(text.String()), err
}

// shape returns the label's lines, with one for each name of its findings.
func (l *label) shape() *shape {
	s := &shape{Lines: []line{{Text: shorten(l.text), Title: printable(l.title), Color: "--soft"}}}
	if l.remark != "" {
		s.Lines = append(s.Lines, line{Text: l.remark, Link: "#arrows", Color: "--accent"})
	}
	for _, f := range findings.Merge(slices.Clone(l.findings)) {
		if slices.ContainsFunc(s.Lines, func(l line) bool { return l.Text == string(f.Name) }) {
			continue
		}
		color := "--accent"
		if f.Severity == findings.Warning {
			color, s.IsWarning = "--bad", true
		}
		s.Lines = append(s.Lines, line{Text: shorten(string(f.Name)), Title: printable(f.Evidence), Link: "#findings", Color: color})
	}
	for _, l := range s.Lines {
		s.Width = max(s.Width, cells(l.Text)*smallCell+padding)
	}
	s.Height = float64(lineHeight * len(s.Lines))
	return s
}

func (p *Picture) shapeOf(b *box, links Links) *shape {
	s, name := b.shape(), b.Name
	s.Kind, s.IsFocus = b.Kind.String(), p.focus != nil && *p.focus == b.Part
	if b.isHidden {
		name = "(hidden)"
	} else if s.Name.Link, s.Focus.Link = links(b.Part); name == "" {
		name = "(no name)"
	}
	s.Name.Text, s.Name.Title = shorten(name), s.Kind+" "+printable(name)
	s.Width = max(s.Width+padding, cells(s.Name.Text)*nameCell+2*padding)
	if s.Focus.Link != "" && !s.IsFocus {
		s.Focus.Text, s.Focus.Title = focusText, "Focus on "+s.Name.Title
		s.Width = max(s.Width, cells(s.Lines[0].Text+"  "+focusText)*smallCell+2*padding)
	}
	s.Width, s.Height = math.Ceil(s.Width), s.Height+lineHeight+padding
	return s
}

// center places a shape and its texts. A box's texts are aligned left, and an arrow's are centered.
func (s *shape) center(x, y float64) {
	const baseline = 12
	s.X, s.Y = math.Round(x-s.Width/2), math.Round(y-s.Height/2)
	x, y = math.Round(x), s.Y+baseline
	if s.Kind != "" {
		x, y = s.X+padding, y+padding/2+lineHeight
		s.Name.X, s.Name.Y, s.Focus.X, s.Focus.Y = x, y-lineHeight, s.X+s.Width-padding, y
	}
	for i := range s.Lines {
		s.Lines[i].X, s.Lines[i].Y = x, y+float64(i*lineHeight)
	}
}

// connect leads an arrow from the side of one box, straight through the lane of its label, to the side of the
// other. Dagre's own points can be on the top or bottom, where the arrow would cross the neighbors.
func (s *shape) connect(from, to *shape, lane float64) {
	curve := func(x1, y1, x2, y2 float64) string {
		return fmt.Sprintf("C%.0f %.0f %.0f %.0f %.0f %.0f", (x1+x2)/2, y1, (x1+x2)/2, y2, x2, y2)
	}
	const head = 8
	x, y, level, end := from.X+from.Width, from.Y+from.Height/2, s.Y+s.Height/2, to.X-head
	left := s.X + (s.Width-lane)/2
	s.Path = fmt.Sprintf("M%.0f %.0f%sh%.0f%sh%d", x, y, curve(x, y, left, level), lane,
		curve(left+lane, level, end, to.Y+to.Height/2), head)
}

// printable quotes a client's text if it has characters that are invisible or change the direction of writing.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsGraphic(r) }) {
		return strconv.QuoteToGraphic(text)
	}
	return text
}

// shorten omits the middle of a long text, because names often differ only at their end.
func shorten(text string) string {
	all := []rune(printable(text))
	if len(all) > longestText {
		all = slices.Concat(all[:longestText/2], []rune{'…'}, all[len(all)-longestText/2+1:])
	}
	return string(all)
}

// cells returns an upper bound of a text's width in characters. East Asian scripts and emoji take two.
func cells(text string) (n float64) {
	for _, r := range text {
		if n++; r >= '\u1100' {
			n++
		}
	}
	return n
}
