package console

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/findings"
)

// listLength is how many rows a list without pages has.
const listLength = 500

type topicsPage struct {
	Search   string
	Sort     string
	Rows     []topicRow
	Headings []heading
	Pages    pager
	All      int
	Partial  bool   // the user may not see all topics
	Hidden   bool   // the user may not see all groups
	Missing  string // why findings may be missing, or ""
	Now      *overview
	Rate     string // new offsets a second
	Curve    string // points of the chart of the last minute
	Area     string
	Highest  string
	Tiles    []tile
	Create   string // commands for the first topic
	Write    string
}

var topicColumns = []column[topicRow]{
	textColumn("name", "Topic", func(t *topicRow) string { return t.Name }),
	numberColumn("offsets", "Offsets", func(t *topicRow) int64 { return t.Offsets }),
	numberColumn("size", "Size", func(t *topicRow) int64 { return t.Size }),
	numberColumn("partitions", "Partitions", func(t *topicRow) int { return t.Partitions }),
	numberColumn("replicas", "Replicas", func(t *topicRow) int { return t.Replicas }),
	numberColumn("groups", "Groups", func(t *topicRow) int { return t.Read.Groups }),
	numberColumn("lag", "Lag", func(t *topicRow) int64 { return t.Read.Lag }),
}

// LagGroup returns the group whose lag the row shows, or "". Without a known lag, it is one whose lag is unknown.
func (r topicRow) LagGroup() string {
	if r.Read.Lag == 0 && r.Read.Unknown != "" {
		return r.Read.Unknown
	}
	return r.Read.Last
}

// firstRows returns what a page lists, and how many rows it leaves out.
func firstRows[T any](rows []T) (shown []T, hidden int) {
	n := min(len(rows), listLength)
	return rows[:n], len(rows) - n
}

func (s *Console) topics(k *cluster, r *http.Request) (*page, error) {
	since := time.Now()
	if refreshes(r) {
		since = since.Add(-freshness)
	}
	requested := k.requestFindings(r)
	history, now, err := k.state.overviews(r.Context(), since)
	if err != nil {
		return nil, err
	}
	p := &topicsPage{Search: r.URL.Query().Get("search"), Now: now, Create: s.shell("topics create first"),
		Write: s.shell("produce first")}
	p.All = len(p.Now.Topics)
	for _, t := range p.Now.Topics {
		if strings.Contains(strings.ToLower(t.Name), strings.ToLower(strings.TrimSpace(p.Search))) {
			p.Rows = append(p.Rows, t)
		}
	}
	p.Sort = r.URL.Query().Get("sort")
	p.Headings = sortRows(r, "sort", p.Rows, topicColumns)
	p.Rows, p.Pages = pageOf(r, p.Rows)
	if len(p.Rows) > 0 {
		var report findings.Report
		report, p.Missing = requested.forList(r.Context())
		for i := range p.Rows {
			p.Rows[i].Troubled = findTroubledGroups(report, p.Rows[i].Name, p.Rows[i].LagGroup())
		}
		p.Hidden = !k.linksCluster(kmsg.ACLOperationDescribe)
	}
	if totals := now.Nodes.Totals; totals != nil {
		p.Partial = now.Nodes.Partitions < totals.Partitions
	} else if p.All == 0 || !refreshes(r) { // a refresh keeps the note below a list
		p.Partial = !k.SeesAllTopics(r.Context())
	}
	p.chart(history)
	p.Tiles = tiles(history, now)
	return &page{Template: "topics", Title: "Topics", Section: "topics", Data: p}, nil
}

// refreshes reports whether the script asks for an open page again.
func refreshes(r *http.Request) bool { return r.Header.Get("X-Refresh") != "" }

// The size of the chart, in the units of its SVG.
const (
	chartWidth, chartHeight = 240.0, 44.0
	chartTime               = time.Minute
)

// chart draws by how many offsets the topics have grown in each second.
func (p *topicsPage) chart(history []*overview) {
	var rates []float64
	var times []time.Time
	highest := 0.0
	for i := 1; i < len(history); i++ {
		if history[i].Unknown != history[i-1].Unknown {
			continue // the sums are of different partitions
		}
		written := history[i].Ends - history[i-1].Ends
		rate := float64(max(0, written)) / history[i].At.Sub(history[i-1].At).Seconds()
		rates, times = append(rates, rate), append(times, history[i].At)
		highest = max(highest, rate)
	}
	if len(rates) == 0 {
		return
	}
	last := rates[len(rates)-1]
	if p.Rate = count(int64(last + 0.5)); p.Now.Unknown > 0 {
		p.Rate = "at least " + p.Rate
	}
	p.Highest = count(int64(highest + 0.5))
	var points []string
	left := ""
	for i, rate := range rates {
		x := chartWidth * (1 - p.Now.At.Sub(times[i]).Seconds()/chartTime.Seconds())
		if x < 0 {
			continue
		}
		if left == "" {
			left = fmt.Sprintf("%.1f", x)
		}
		points = append(points, fmt.Sprintf("%.1f,%.1f", x, chartHeight-2-(chartHeight-6)*rate/max(highest, 1)))
	}
	p.Curve = strings.Join(points, " ")
	p.Area = fmt.Sprintf("%s,%g %s %g,%g", left, chartHeight, p.Curve, chartWidth, chartHeight)
}

// reason prefers the message of a broker to the text of the error code.
func reason(err error, message string) error {
	if message != "" && !client.IsDenied(err) {
		return &failure{http.StatusBadGateway, message}
	}
	return err
}
