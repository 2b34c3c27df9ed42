package console

import (
	"cmp"
	"context"
	"errors"
	"html/template"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"weir/client"
	"weir/internal/report/findings"
	"weir/internal/report/flow"
	"weir/internal/text/spelling"
)

// focusChoices limits the names that the field of the focus suggests.
const focusChoices = 2000

type flowPage struct {
	*flow.Picture
	SVG      template.HTML
	Focus    *flow.Part // nil for the whole cluster
	Typed    string     // the name in the field of the focus
	Mistake  string
	Matches  []flow.Kind // of the parts with the typed name, if there are several
	Choices  []string
	Search   keyQuery
	Pages    pager     // of the picture's rows
	Since    time.Time // zero if the producers are unknown
	Untraced bool      // the cluster does not track its producers
	Gaps     []string  // sentences about what may be missing
	Partial  bool      // the user may not see all topics and groups
	CanTrace bool
	Findings findingsView
}

// flowLinks returns the page of a part, and the flow around it. A client has no other page.
func flowLinks(p flow.Part) (page, focus string) {
	focus = "/flow?" + url.Values{p.Kind.String(): {p.Name}}.Encode()
	switch p.Kind {
	case flow.TopicKind:
		return "/topics/" + p.Name, focus
	case flow.GroupKind:
		return "/group?" + url.Values{"id": {p.Name}}.Encode(), focus
	}
	return focus, ""
}

func showFlow(k *cluster, r *http.Request) (*page, error) {
	ctx := r.Context()
	p := &flowPage{CanTrace: k.config.Trace != nil, Search: keyQuery{Since: defaultKeySince}}
	requested := k.requestFindings(r)
	g, err := k.readFlow(ctx, p)
	if err != nil {
		return nil, err
	}
	var report findings.Report
	report, p.Findings.Missing = requested.forList(ctx)
	g.Findings = report.All
	p.Partial = !k.seesAllGroups(ctx) || !k.SeesAllTopics(ctx)

	shown := &page{Template: "flow", Title: "Flow", Section: "flow", Data: p}
	if !p.chooseFocus(r.URL.Query(), partsOf(g)) {
		shown.Status = http.StatusNotFound
	}
	p.Picture = g.Picture(p.Focus, count)
	p.Rows, p.Pages = pageOf(r, p.Rows)
	p.Findings.Rows = p.Picture.Findings
	if names := strings.Join(p.Topics, ", "); p.Focus != nil && len(names) <= maxAddress {
		p.Search.Topics = names
	}
	if !p.IsEmpty() {
		p.SVG, err = p.Picture.SVG(flowLinks)
	}
	return shown, err
}

// readFlow returns the graph without its findings, and notes in p what it lacks.
func (c *cluster) readFlow(ctx context.Context, p *flowPage) (*flow.Graph, error) {
	topics, err := c.listUserTopics(ctx)
	if err != nil {
		return nil, err
	}
	g := &flow.Graph{}
	g.Writers, p.Since, err = c.Writers(ctx)
	g.Since = p.Since
	if p.Untraced = errors.Is(err, client.ErrNoWriters); err != nil && !p.Untraced {
		g.IsPartial, p.Gaps = true, append(p.Gaps, "Producers may be missing: "+safeText(err.Error())+".")
	}
	if g.Groups, err = c.readFlowGroups(ctx, p); err != nil {
		p.Gaps = append(p.Gaps, "The groups are unknown: "+problemOf(err))
	}
	records, readers := map[string]int64{}, map[string]int{}
	for _, w := range g.Writers {
		records[w.Topic] += w.Records
	}
	for _, group := range g.Groups {
		for topic := range group.Lags {
			readers[topic]++
		}
	}
	for _, t := range topics {
		g.Topics = append(g.Topics, flow.Topic{Name: t.Topic, Partitions: len(t.Partitions)})
	}
	slices.SortStableFunc(g.Topics, func(a, b flow.Topic) int {
		return cmp.Or(cmp.Compare(records[b.Name], records[a.Name]), cmp.Compare(readers[b.Name], readers[a.Name]))
	})
	return g, nil
}

func (c *cluster) readFlowGroups(ctx context.Context, p *flowPage) (all []flow.Group, err error) {
	groups, err := c.ListGroups(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(groups, func(a, b client.Group) int { return strings.Compare(a.ID, b.ID) })
	lags, err := c.groupLags(ctx, groups)
	if err != nil {
		return nil, err
	}
	unknown := 0
	for i, l := range lags {
		if client.IsDenied(l.Err) {
			continue
		}
		if l.Err != nil || l.MembersErr != nil {
			unknown++
		}
		group := flow.Group{Name: groups[i].ID, State: groups[i].State, Lags: map[string]string{}}
		for _, m := range l.Members {
			group.Clients = append(group.Clients, m.ClientID)
		}
		for _, topic := range l.Topics() {
			group.Lags[topic] = describeLag(l.OfTopic(topic))
		}
		all = append(all, group)
	}
	if unknown > 0 {
		p.Gaps = append(p.Gaps, "The offsets or members of "+plural(unknown, "group")+" are unknown.")
	}
	if lost, _ := c.OfflineCoordinators(ctx); len(lost) > 0 {
		p.Gaps = append(p.Gaps, "Groups may be missing, because their coordinator is offline.")
	}
	return all, nil
}

// describeLag prefers an upper bound to "unknown", which a group has until its first commit.
func describeLag(l client.GroupLag) string {
	var most int64
	for _, p := range l.Partitions {
		if p.Lag >= 0 {
			continue
		}
		if most += p.End; l.Sum() > 0 || p.End < 0 || p.Committed >= 0 {
			return client.FormatLag(l.Sum(), false, count)
		}
	}
	if most > 0 {
		return "up to " + count(most)
	}
	return count(l.Sum())
}

// partsOf returns the kinds of the parts that have each name.
func partsOf(g *flow.Graph) map[string][]flow.Kind {
	kinds := map[string][]flow.Kind{}
	add := func(kind flow.Kind, name string) {
		if !slices.Contains(kinds[name], kind) {
			kinds[name] = append(kinds[name], kind)
		}
	}
	for _, t := range g.Topics {
		add(flow.TopicKind, t.Name)
	}
	for _, w := range g.Writers {
		if !w.IsHidden {
			add(flow.ClientKind, w.ID)
		}
	}
	for _, group := range g.Groups {
		add(flow.GroupKind, group.Name)
		for _, id := range group.Clients {
			add(flow.ClientKind, id)
		}
	}
	return kinds
}

// chooseFocus finds the part that a link or the form names, and reports whether it exists. Unless it is
// unique, the page shows the whole cluster.
func (p *flowPage) chooseFocus(query url.Values, parts map[string][]flow.Kind) (exists bool) {
	names := slices.Sorted(maps.Keys(parts))
	p.Choices = names[:min(len(names), focusChoices)]
	if p.Typed = query.Get("focus"); parts[p.Typed] == nil {
		p.Typed = strings.TrimSpace(p.Typed)
	}
	kinds, what := parts[p.Typed], "topic, client or group"
	isAsked := p.Typed != ""
	for kind := range flow.GroupKind + 1 {
		if query.Has(kind.String()) {
			p.Typed, kinds, what, isAsked = query.Get(kind.String()), nil, kind.String(), true
			if slices.Contains(parts[p.Typed], kind) {
				kinds = []flow.Kind{kind}
			}
		}
	}
	switch {
	case !isAsked:
	case len(kinds) == 0:
		p.Mistake = "The flow has no " + what + " “" + safe(p.Typed) + "”."
		if similar := spelling.Similar(p.Typed, names); similar != "" && similar != p.Typed {
			p.Mistake += " Did you mean “" + safe(similar) + "”?"
		}
		return false
	case len(kinds) == 1:
		p.Focus = &flow.Part{Kind: kinds[0], Name: p.Typed}
	default:
		p.Matches = kinds
	}
	return true
}
