package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/request/api"
	"weir/controller"
)

// Summary describes the brokers' state for the output of a failed test.
type Summary struct {
	Text string `json:"text"`
	Uses int64  `json:"uses"` // see fault.Activity.Uses
	// Rejection tells why the first TLS handshake or authentication has failed, if one has.
	Rejection string `json:"rejection,omitempty"`
}

// These limits keep a summary on one screen.
const (
	summaryClients  = 6
	summaryTopics   = 6
	summaryRecords  = 2 // of each topic
	summaryGroups   = 5
	summaryLags     = 3 // of each group
	summaryFindings = 5
	summaryText     = 100 // characters of a name, key or value
	summaryReason   = 300 // characters of a rejection
)

// Summary returns the clients, the topics with their newest records, the groups with their lag, and the
// findings. Each section begins with what was active last, because a shared broker also has earlier tests.
// It waits only briefly, for coordinators that load. The text says which part is missing, and why.
func (c *Control) Summary(ctx context.Context) (Summary, error) {
	s, _ := c.summarize(ctx)
	return s, nil
}

// summarize also returns all findings and facts, of which the summary has the first.
func (c *Control) summarize(ctx context.Context) (Summary, []Finding) {
	// The findings come first, because they await the coordinators, and the time may not suffice for all topics.
	findings, all := c.summarizeFindings(ctx)
	topics, groups := section{title: "Topics, with their newest records"}, section{title: "Groups"}
	if v, err := newView(ctx, c); err == nil {
		v.summarizeGroups(ctx, &groups)
		v.summarizeTopics(ctx, &topics)
	} else {
		topics.err, groups.err = err, err
	}
	text, rejection := c.summarizeClients(), c.faults.Activity.Rejection()
	if rejection != "" {
		rejection = printableUpTo(summaryReason, []byte(rejection))
		text += "First rejected connection: " + rejection + "\n"
	}
	text += topics.String() + groups.String() + findings.String()
	if stopped := c.notRunning(); stopped != "" {
		text = "Brokers:" + stopped + "\n" + text
	}
	return Summary{text, c.faults.Activity.Uses.Load(), rejection}, all
}

// section is a list in a summary.
type section struct {
	title   string
	entries []string
	omitted int
	remark  string   // about the omitted entries
	gaps    []string // lines that are never omitted
	err     error    // why there may be others
}

func (s section) String() string {
	if s.omitted > 0 {
		s.entries = append(s.entries, fmt.Sprintf("and %d more%s", s.omitted, s.remark))
	}
	s.entries = append(s.entries, s.gaps...)
	if s.err != nil {
		s.entries = append(s.entries, "incomplete: "+s.err.Error())
	}
	if len(s.entries) == 0 {
		return s.title + ": none\n"
	}
	return s.title + ":\n  " + strings.Join(s.entries, "\n  ") + "\n"
}

// byActivity sorts a list so that the entries that were active last come first. Ties keep their order.
func byActivity[T any](all []T, activeAt func(T) time.Time) []T {
	type timed struct {
		entry T
		at    time.Time
	}
	sorted := make([]timed, len(all))
	for i, entry := range all { // once, because the times change
		sorted[i] = timed{entry, activeAt(entry)}
	}
	slices.SortStableFunc(sorted, func(a, b timed) int { return b.at.Compare(a.at) })
	for i := range sorted {
		all[i] = sorted[i].entry
	}
	return all
}

func splitAt[T any](all []T, n int) (first, others []T) {
	n = min(n, len(all))
	return all[:n], all[n:]
}

func (c *Control) summarizeClients() string {
	all, overflowed := c.faults.Activity.Clients()
	if len(all) == 0 {
		var addresses []string
		for _, b := range c.Brokers() {
			addresses = append(addresses, b.Address)
		}
		return fmt.Sprintf("Clients: none. Check that the application's bootstrap servers are %s, and check its "+
			"security configs.\n", strings.Join(addresses, ","))
	}
	var names []string
	for _, client := range all {
		name := printable([]byte(client.ID))
		if client.Software != "" {
			name += " (" + client.Software + ")"
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if more := len(names) - summaryClients; more > 0 && !overflowed {
		names = append(names[:summaryClients], fmt.Sprintf("and %d more", more))
	} else if overflowed {
		names = append(names[:min(len(names), summaryClients)], "and many more")
	}
	return "Clients: " + strings.Join(names, ", ") + "\n"
}

// summarizeFindings orders a finding that still holds by the activity of its group or topic.
func (c *Control) summarizeFindings(ctx context.Context) (section, []Finding) {
	began := c.now(ctx)
	found, err := c.Findings(ctx)
	all := byActivity(slices.Concat(found.Findings, found.Facts), func(f Finding) time.Time {
		switch {
		case f.LastSeen.Before(began):
			return f.LastSeen
		case f.Group != "" && c.faults.Activity.OfGroup(f.Group).After(c.faults.Activity.OfTopic(f.Topic)):
			return c.faults.Activity.OfGroup(f.Group)
		}
		return cmp.Or(c.faults.Activity.OfTopic(f.Topic), f.FirstSeen)
	})
	shown, others := splitAt(all, summaryFindings)
	s := section{title: "Findings", omitted: len(others), err: err}
	for _, f := range shown {
		s.entries = append(s.entries, f.String())
	}
	for _, gap := range found.Gaps {
		s.gaps = append(s.gaps, "findings may be missing from "+gap)
	}
	return s, all
}

// groupsByActivity returns the groups of applications, those that were active last first.
func (v view) groupsByActivity(ctx context.Context) (names []string, isEmpty map[string]bool, err error) {
	isEmpty = map[string]bool{}
	err = eachRunning(ctx, v.control, func(ctx context.Context, s *api.Server) error {
		all, err := listGroups(ctx, s)
		for _, g := range all {
			if g.ProtocolType != group.RegistryProtocol {
				names, isEmpty[g.Group] = append(names, g.Group), g.GroupState == "Empty"
			}
		}
		return err
	})
	if err == nil && len(names) == 0 && v.control.notRunning() != "" {
		err = errors.New("a stopped broker may coordinate groups")
	}
	return byActivity(sortedSet(names), v.control.activityOfGroup), isEmpty, err
}

// summarizeGroups adds a line for each group. A stuck group can be less active than the others, so the remark names
// those that have members and lag.
func (v view) summarizeGroups(ctx context.Context, s *section) {
	var behind []string
	names, isEmpty, err := v.groupsByActivity(ctx)
	shown, others := splitAt(names, summaryGroups)
	s.omitted, s.err = len(others), err
	for i, name := range slices.Concat(shown, slices.DeleteFunc(others, func(name string) bool { return isEmpty[name] })) {
		switch g, err := v.describeGroup(ctx, name, scope{withGone: true}); {
		case err != nil:
			s.err = cmp.Or(s.err, fmt.Errorf("group %q: %w", name, err))
		case i < len(shown):
			s.entries = append(s.entries, g.summary())
		case len(g.behind()) > 0:
			behind = append(behind, printable([]byte(name)))
		}
		if len(behind) == summaryGroups {
			break
		}
	}
	if len(behind) > 0 {
		s.remark = ", including these with members and lag: " + strings.Join(behind, ", ")
	}
}

// activityOfGroup includes the records that have arrived for the group's members.
func (c *Control) activityOfGroup(name string) time.Time {
	times := []time.Time{c.faults.Activity.OfGroup(name)}
	for _, topic := range c.faults.Subscriptions.Of(name, false).Topics {
		times = append(times, c.faults.Activity.OfTopic(topic))
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// lags returns the lag in each topic, which is 0 where the group has caught up.
func (g *Group) lags() map[string]int64 {
	lags := map[string]int64{}
	for _, p := range g.Partitions {
		var lag int64
		if !p.CaughtUp {
			lag = max(p.Lag, 1) // an open transaction counts
		}
		lags[p.Topic] += lag
	}
	return lags
}

// summary returns a line with the group's largest lags.
func (g *Group) summary() string {
	lags := g.lags()
	topics := slices.Sorted(maps.Keys(lags))
	slices.SortStableFunc(topics, func(a, b string) int { return cmp.Compare(lags[b], lags[a]) })
	line := fmt.Sprintf("%s: %s, members: %d", printable([]byte(g.Name)), g.State, len(g.Members))
	for _, topic := range topics[:min(len(topics), summaryLags)] {
		line += fmt.Sprintf(", lag in %s: %d", topic, lags[topic])
	}
	if len(topics) > summaryLags {
		line += fmt.Sprintf(", and %d more topics", len(topics)-summaryLags)
	}
	if g.isOneShort() {
		line += " (" + oneShortRemark + ")"
	}
	return line
}

// topicsByActivity returns the topics of applications, those that were active last first. Timestamps do not order
// them, because clients choose those.
func (v view) topicsByActivity() (names []string) {
	for t := range v.Topics() {
		if _, isInternal := controller.InternalTopics[t.Name]; !isInternal && t.Name != v.server.SchemaTopic {
			names = append(names, t.Name)
		}
	}
	return byActivity(sortedSet(names), v.control.faults.Activity.OfTopic)
}

// summarizeTopics adds an entry for each topic.
func (v view) summarizeTopics(ctx context.Context, s *section) {
	shown, others := splitAt(v.topicsByActivity(), summaryTopics)
	s.omitted = len(others)
	for _, topic := range shown {
		records, note := v.newestRecords(ctx, topic, summaryRecords)
		if s.err = ctx.Err(); s.err != nil {
			return
		}
		entry := topic + note
		for _, r := range records {
			entry += fmt.Sprintf("\n    partition %d, offset %d: key %s, value %s", r.Partition, r.Offset,
				readable(summaryText, r.Key, r.ReadableKey), readable(summaryText, r.Value, r.ReadableValue))
			if len(r.Headers) > 0 { // a dead letter has its reason there
				entry += ", headers " + r.printableHeaders(summaryText)
			}
		}
		s.entries = append(s.entries, entry)
	}
}

func (r *Record) printableHeaders(limit int) string {
	if len(r.Headers) == 0 {
		return ""
	}
	var headers []string
	for _, h := range r.Headers {
		headers = append(headers, fmt.Sprintf("%s=%s", h.Key, h.Value))
	}
	return printableUpTo(limit, []byte(strings.Join(headers, ", ")))
}

func readable(limit int, data, decoded []byte) string {
	switch {
	case decoded != nil:
		return printableUpTo(limit, decoded)
	case data == nil:
		return "null"
	}
	return printableUpTo(limit, data)
}

// printable shortens a client's text, and quotes it if it could break the layout or control a terminal.
func printable(data []byte) string { return printableUpTo(summaryText, data) }

func printableUpTo(limit int, data []byte) string {
	text := string(data[:min(len(data), utf8.UTFMax*limit)])
	text = fmt.Sprintf("%.*s", limit, text)
	rest := ""
	if len(text) < len(data) {
		rest = fmt.Sprintf("… (%d bytes)", len(data))
	}
	if text == "" || text == "null" || !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		text = strconv.Quote(text)
	}
	return text + rest
}
