package control

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/broker/internal/request/api"
	"weir/internal/report/flow"
)

// Report is a page about the brokers' state for a failed test. It needs no other file, and has no script.
type Report struct {
	HTML string `json:"html"`
}

// These limits keep a usual report below a megabyte, and the largest below 20.
const (
	reportTopics  = 50
	reportRecords = 20   // of each topic
	reportText    = 1000 // characters of a key, a value, or all headers
)

//go:embed report.html
var reportSource string

var reportTemplate = sync.OnceValue(func() *template.Template { return template.Must(template.New("").Parse(reportSource)) })

type reportPage struct {
	At, Since     time.Time
	Gaps          []string
	Picture       *flow.Picture
	SVG           template.HTML
	Summary       string
	Topics        []reportTopic
	OmittedTopics []string
	MostRecords   int
}

type reportTopic struct {
	Name, Note string
	Rows       [][]string
}

// Report returns the flow, the summary and the newest records. Like Summary, it says what is missing instead of waiting.
func (c *Control) Report(ctx context.Context) (Report, error) {
	p := &reportPage{At: c.now(ctx), MostRecords: reportRecords, Picture: &flow.Picture{}}
	summary, found := c.summarize(ctx) // its text says which findings may be missing
	p.Summary = summary.Text
	v, err := newView(ctx, c)
	if err == nil {
		g := v.readFlow(ctx, p)
		g.Findings = found
		p.Picture = g.Picture(nil, func(n int64) string { return strconv.FormatInt(n, 10) })
		err = v.reportRecords(ctx, p)
	}
	if err != nil {
		p.Gaps = append(p.Gaps, err.Error())
	}
	if !p.Picture.IsEmpty() {
		if p.SVG, err = p.Picture.SVG(linkInReport); err != nil {
			p.Gaps = append(p.Gaps, err.Error())
		}
	}
	var page strings.Builder
	err = reportTemplate().Execute(&page, p)
	return Report{page.String()}, err
}

func linkInReport(p flow.Part) (page, focus string) {
	if p.Kind == flow.TopicKind {
		page = "#topic-" + p.Name
	}
	return page, ""
}

// readFlow returns the graph without its findings, and notes in p what it lacks.
func (v view) readFlow(ctx context.Context, p *reportPage) *flow.Graph {
	note := func(what string, err error) {
		if err != nil {
			p.Gaps = append(p.Gaps, what+": "+err.Error())
		}
	}
	g := &flow.Graph{}
	if stopped := v.control.notRunning(); stopped != "" {
		p.Gaps = append(p.Gaps, "producers may be missing"+stopped)
	}
	note("producers", eachRunning(ctx, v.control, func(_ context.Context, s *api.Server) error {
		writers, status := s.Observer.Writers()
		p.Since = slices.MaxFunc([]time.Time{p.Since, status.Since}, time.Time.Compare)
		if g.Writers = append(g.Writers, writers...); status.HasForgotten {
			p.Gaps = append(p.Gaps, fmt.Sprintf("broker %d: %s", s.NodeID, flow.Forgotten))
		}
		return nil
	}))
	g.IsPartial, g.Since = len(p.Gaps) > 0, p.Since
	names, _, err := v.groupsByActivity(ctx)
	hasLag := map[string]bool{}
	for _, name := range names {
		if group, failure := v.describeGroup(ctx, name, scope{withGone: true}); failure != nil {
			err = cmp.Or(err, fmt.Errorf("group %q: %w", name, failure))
		} else {
			g.Groups = append(g.Groups, group.inFlow())
			for _, position := range group.behind() {
				hasLag[position.Topic] = true
			}
		}
	}
	note("groups", err)
	var idle []flow.Topic
	for _, name := range v.topicsByActivity() {
		if t := (flow.Topic{Name: name, Partitions: len(v.Topic(name).Partitions)}); hasLag[name] {
			g.Topics = append(g.Topics, t)
		} else {
			idle = append(idle, t)
		}
	}
	g.Topics = append(g.Topics, idle...)
	return g
}

func (g *Group) inFlow() flow.Group {
	out := flow.Group{Name: g.Name, State: g.State, Lags: map[string]string{}}
	for _, m := range g.Members {
		out.Clients = append(out.Clients, m.ClientID)
	}
	bounds := map[string]string{}
	for _, p := range g.behind() {
		if !p.hasValidOffset { // its lag counts from the start of the log
			bounds[p.Topic] = "up to "
		}
	}
	for topic, lag := range g.lags() {
		out.Lags[topic] = bounds[topic] + strconv.FormatInt(lag, 10)
	}
	return out
}

// reportRecords adds the records of the first topics, beginning with the drawn ones.
func (v view) reportRecords(ctx context.Context, p *reportPage) error {
	defer func() { p.OmittedTopics = p.Picture.Topics[len(p.Topics):] }()
	for _, name := range p.Picture.Topics[:min(len(p.Picture.Topics), reportTopics)] {
		records, note := v.newestRecords(ctx, name, reportRecords)
		if ctx.Err() != nil {
			return errors.New("the time did not suffice for the records of all topics")
		}
		t := reportTopic{Name: name, Note: note}
		for _, r := range records {
			t.Rows = append(t.Rows, []string{
				time.UnixMilli(r.Timestamp).UTC().Format("2006-01-02 15:04:05.000"), fmt.Sprint(r.Partition), fmt.Sprint(r.Offset),
				readable(reportText, r.Key, r.ReadableKey), readable(reportText, r.Value, r.ReadableValue), r.printableHeaders(reportText),
			})
		}
		p.Topics = append(p.Topics, t)
	}
	return nil
}
