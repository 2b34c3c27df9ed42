package flow

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/report/findings"
	"weir/internal/text/quantity"
)

// Graph is what one user may know about the flow of a cluster.
type Graph struct {
	Topics   []Topic  // the most interesting first
	Writers  []Writer // of all brokers
	Groups   []Group
	Findings []findings.Finding
	// IsPartial is set if some writers may be missing, so that their records are lower bounds.
	IsPartial bool
	// Since is when the last broker began to count. An arrow with older records may lack that broker's.
	Since time.Time
}

// Topic is a topic of a Graph.
type Topic struct {
	Name       string
	Partitions int
}

// Group is a group of a Graph.
type Group struct {
	Name, State string
	Clients     []string          // the client id of each member
	Lags        map[string]string // by topic, such as "12" or "at least 12"
}

// Kind is the kind of a box, and its column.
type Kind int

// The kinds.
const (
	ClientKind Kind = iota
	TopicKind
	GroupKind
)

func (k Kind) String() string { return [...]string{"client", "topic", "group"}[k] }

// Part names a client by its id, a topic or a group.
type Part struct {
	Kind Kind
	Name string
}

// These limits keep a picture legible, and the cost of its layout small.
const (
	maxTopics = 20
	maxArrows = 40 // no further topic is added
	// maxOfTopic limits the producers of each topic, and its groups, if not all arrows fit and there are many topics.
	maxOfTopic = 5
)

// Picture is the part of a Graph that is drawn.
type Picture struct {
	// Topics are all that belong to the focus. The first Shown of them are drawn.
	Topics []string
	Shown  int
	// Rows lists all arrows of the focus by topic, if the picture omits any.
	Rows     []Row
	Findings []findings.Finding // whose names are in the picture

	boxes  []*box
	arrows []*arrow
	focus  *Part
}

// Row is an arrow in a table.
type Row struct {
	Topic    string
	Other    Part   // the client or the group
	Host     string // of a client that is the focus
	IsHidden bool   // the user may not know the client
	Text     string // its records or its lag
}

// label is the text of a box or an arrow.
type label struct {
	text, title string
	findings    []findings.Finding
	remark      string // about arrows that are not drawn
}

// boxKey identifies a box. A client has a box for each host only if it is the focus.
type boxKey struct {
	Part
	host     string
	isHidden bool
}

type box struct {
	boxKey
	label
}

type arrow struct {
	label
	from, to *box
	weight   int64 // heavier arrows are kept
}

// selection has the boxes and arrows of a focus, of which a Picture keeps some.
type selection struct {
	*Graph
	focus  *Part
	number func(int64) string
	boxes  map[boxKey]*box
	// writes and reads have the arrows of each topic.
	writes, reads map[string][]*arrow
}

// Picture selects what concerns focus, or everything if that is nil. A client's picture also has the groups in
// which its id is a member. What has findings comes first. number formats the counts of records.
func (g *Graph) Picture(focus *Part, number func(int64) string) *Picture {
	s := selection{g, focus, number, map[boxKey]*box{}, map[string][]*arrow{}, map[string][]*arrow{}}
	for _, t := range g.Topics {
		if focus == nil || focus.Kind != TopicKind || focus.Name == t.Name {
			s.box(boxKey{Part: Part{TopicKind, t.Name}}).text = quantity.Of(t.Partitions, "partition")
		}
	}
	s.addGroups()
	s.addWriters()
	s.placeFindings()
	return s.trim()
}

func (s *selection) box(k boxKey) *box {
	if s.boxes[k] == nil {
		s.boxes[k] = &box{boxKey: k}
	}
	return s.boxes[k]
}

// find returns the box of a topic or group, or nil.
func (s *selection) find(kind Kind, name string) *box { return s.boxes[boxKey{Part: Part{kind, name}}] }

func (s *selection) isFocusOn(kind Kind) bool { return s.focus != nil && s.focus.Kind == kind }

func (s *selection) addGroups() {
	for _, g := range s.Groups {
		if s.isFocusOn(GroupKind) && g.Name != s.focus.Name || s.isFocusOn(ClientKind) && !slices.Contains(g.Clients, s.focus.Name) {
			continue
		}
		b := s.box(boxKey{Part: Part{GroupKind, g.Name}})
		b.text = strings.TrimPrefix(g.State+", "+quantity.Of(len(g.Clients), "member"), ", ")
		if len(g.Clients) > 0 {
			b.title = "Client ids: " + list(g.Clients)
		}
		for name, lag := range g.Lags {
			if t := s.find(TopicKind, name); t != nil {
				a := &arrow{label: label{text: "lag " + lag}, from: t, to: b, weight: int64(len(g.Clients))}
				s.reads[name] = append(s.reads[name], a)
			}
		}
	}
}

func (s *selection) clientKey(w Writer) boxKey {
	k := boxKey{Part: Part{ClientKind, w.ID}, isHidden: w.IsHidden}
	if s.isFocusOn(ClientKind) {
		k.host = w.Host
	}
	return k
}

func (s *selection) wants(w Writer) bool {
	switch {
	case s.find(TopicKind, w.Topic) == nil:
		return false
	case s.isFocusOn(ClientKind):
		return w.ID == s.focus.Name && !w.IsHidden
	case s.isFocusOn(GroupKind):
		return len(s.reads[w.Topic]) > 0
	}
	return true
}

// addWriters joins what the brokers have seen of each client and topic into one arrow.
func (s *selection) addWriters() {
	byArrow, hosts := map[[2]*box][]Writer{}, map[*box][]string{}
	for _, w := range s.Writers {
		if s.wants(w) {
			ends := [2]*box{s.box(s.clientKey(w)), s.find(TopicKind, w.Topic)}
			byArrow[ends], hosts[ends[0]] = append(byArrow[ends], w), append(hosts[ends[0]], w.Host)
		}
	}
	for b, all := range hosts {
		all = slices.Compact(slices.Sorted(slices.Values(all)))
		if b.text = all[0]; len(all) > 1 {
			b.text, b.title = quantity.Of(len(all), "host"), "Hosts: "+list(all)
		}
		if b.isHidden {
			b.text, b.title = "transactional", "Your user lacks Describe on the transactional ids of these producers."
		}
	}
	for ends, all := range byArrow {
		a := &arrow{from: ends[0], to: ends[1]}
		for _, w := range all {
			a.weight += w.Records
		}
		if a.text = s.number(a.weight) + " record"; a.weight != 1 {
			a.text += "s"
		}
		if s.IsPartial || slices.ContainsFunc(all, func(w Writer) bool { return w.First.Before(s.Since) }) {
			a.text = "at least " + a.text
		}
		last := slices.MaxFunc(all, func(a, b Writer) int { return a.Last.Compare(b.Last) })
		a.title = "Last written at " + last.Last.UTC().Format(time.DateTime) + " UTC"
		if last.Software != "" {
			a.title += " with " + last.Software
		}
		s.writes[last.Topic] = append(s.writes[last.Topic], a)
	}
}

// list joins the first of some names, without repetitions.
func list(names []string) string {
	const most = 10
	if names = slices.Compact(slices.Sorted(slices.Values(names))); len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// placeFindings puts each finding on the arrows that it concerns, or else on its group or topic.
func (s *selection) placeFindings() {
	writers, arrows := map[string][]Writer{}, map[[2]*box]*arrow{}
	for _, w := range s.Writers {
		writers[w.Topic] = append(writers[w.Topic], w)
	}
	for _, all := range slices.Concat(slices.Collect(maps.Values(s.writes)), slices.Collect(maps.Values(s.reads))) {
		for _, a := range all {
			arrows[[2]*box{a.from, a.to}] = a
		}
	}
	for _, f := range s.Findings {
		if !f.IsNoteworthy() {
			continue
		}
		topic, places := s.find(TopicKind, f.Topic), map[*label]bool{}
		fallback := topic
		if f.Group != "" {
			fallback = s.find(GroupKind, f.Group)
			if a := arrows[[2]*box{topic, fallback}]; a != nil {
				places[&a.label] = true
			}
		} else {
			for _, w := range writers[f.Topic] {
				if a := arrows[[2]*box{s.boxes[s.clientKey(w)], topic}]; a != nil && f.ConcernsProducer(w.Client) {
					places[&a.label] = true
				}
			}
		}
		if len(places) == 0 && fallback != nil {
			places[&fallback.label] = true
		}
		for l := range places {
			l.findings = append(l.findings, f)
		}
	}
}

func (a *arrow) hasFindings() bool { return len(a.findings)+len(a.to.findings) > 0 }

// first orders true before false.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func (k boxKey) compare(other boxKey) int {
	return cmp.Or(cmp.Compare(k.Kind, other.Kind), cmp.Compare(k.Name, other.Name), cmp.Compare(k.host, other.host),
		first(k.isHidden, other.isHidden))
}

func compareEnds(a, b *arrow) int {
	return cmp.Or(a.from.compare(b.from.boxKey), a.to.compare(b.to.boxKey))
}

// topics returns the topics of the focus, those with findings first.
func (s *selection) topics() (names []string) {
	hasFindings := map[string]bool{}
	for _, t := range s.Topics {
		b, arrows := s.find(TopicKind, t.Name), slices.Concat(s.writes[t.Name], s.reads[t.Name])
		if b != nil && (len(arrows) > 0 || s.focus == nil || s.isFocusOn(TopicKind)) {
			names = append(names, t.Name)
			hasFindings[t.Name] = len(b.findings) > 0 || slices.ContainsFunc(arrows, (*arrow).hasFindings)
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return first(hasFindings[a], hasFindings[b]) })
	return names
}

func (s *selection) rows(topics []string) (rows []Row) {
	for _, name := range slices.Sorted(slices.Values(topics)) {
		for _, a := range slices.SortedFunc(slices.Values(slices.Concat(s.writes[name], s.reads[name])), compareEnds) {
			other := a.from
			if other.Kind == TopicKind {
				other = a.to
			}
			rows = append(rows, Row{name, other.Part, other.host, other.isHidden, a.text})
		}
	}
	return rows
}

// trim keeps what fits. It sorts by name, so that a picture changes only with what it shows.
func (s *selection) trim() *Picture {
	p := &Picture{Topics: s.topics(), focus: s.focus}
	kept, most := map[*box]bool{}, max(maxOfTopic, maxArrows/max(len(p.Topics), 1))
	if p.Rows = s.rows(p.Topics); len(p.Rows) <= maxArrows {
		most = maxArrows
	}
	for _, name := range p.Topics[:min(len(p.Topics), maxTopics)] {
		if len(p.arrows) >= maxArrows && len(p.Rows) > maxArrows {
			break
		}
		topic, omitted := s.find(TopicKind, name), 0
		p.Shown, kept[topic] = p.Shown+1, true
		for _, all := range [][]*arrow{s.writes[name], s.reads[name]} {
			slices.SortFunc(all, func(a, b *arrow) int {
				return cmp.Or(first(a.hasFindings(), b.hasFindings()), cmp.Compare(b.weight, a.weight), compareEnds(a, b))
			})
			p.arrows, omitted = append(p.arrows, all[:min(len(all), most)]...), omitted+max(len(all)-most, 0)
		}
		if omitted > 0 {
			topic.remark = quantity.Of(omitted, "arrow") + " not drawn"
		}
	}
	if len(p.arrows) == len(p.Rows) {
		p.Rows = nil
	}
	for _, a := range p.arrows {
		kept[a.from], kept[a.to] = true, true
	}
	alone := 0
	for _, g := range s.Groups { // one that subscribes to a misspelled topic has no arrow
		b := s.find(GroupKind, g.Name)
		isWanted := b != nil && len(g.Lags) == 0 && !s.isFocusOn(TopicKind) && (s.focus != nil || len(b.findings) > 0)
		if isWanted && alone < maxTopics {
			kept[b], alone = true, alone+1
		}
	}
	p.boxes = slices.SortedFunc(maps.Keys(kept), func(a, b *box) int { return a.compare(b.boxKey) })
	slices.SortFunc(p.arrows, compareEnds)
	for _, b := range p.boxes {
		p.Findings = append(p.Findings, b.findings...)
	}
	for _, a := range p.arrows {
		p.Findings = append(p.Findings, a.findings...)
	}
	p.Findings = findings.Merge(p.Findings)
	return p
}

// IsEmpty reports whether there is nothing to draw.
func (p *Picture) IsEmpty() bool { return len(p.boxes) == 0 }
