package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"weir/broker/internal/request/api"
	"weir/protocol/record"
)

// Summary describes the brokers' state for the output of a failed test.
type Summary struct {
	Text string `json:"text"`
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
)

// Summary returns the clients, the topics with their newest records, the groups with their lag, and the
// findings. It waits for nothing: the text says which part is missing, and why.
func (c *Control) Summary(ctx context.Context) (Summary, error) {
	// The findings come first, because the time may not suffice for all topics.
	found, err := c.Findings(ctx)
	findings := section("Findings", slices.Collect(strings.Lines(found.Text)), summaryFindings, err)
	var topics, groups []string
	v, groupsErr := newView(ctx, c)
	topicsErr := groupsErr
	if groupsErr == nil {
		groups, groupsErr = v.summarizeGroups(ctx)
		topics, topicsErr = v.summarizeTopics(ctx)
	}
	text := c.summarizeClients() + section("Topics, with their newest records", topics, summaryTopics, topicsErr) +
		section("Groups", groups, summaryGroups, groupsErr) + findings
	if stopped := c.notRunning(); stopped != "" {
		text = "Brokers:" + stopped + "\n" + text
	}
	return Summary{text}, nil
}

// section lists the first entries. With an error, there may be others.
func section(title string, entries []string, limit int, err error) string {
	if len(entries) > limit {
		entries = append(entries[:limit], fmt.Sprintf("and %d more", len(entries)-limit))
	}
	if err != nil {
		entries = append(entries, "incomplete: "+err.Error())
	}
	if len(entries) == 0 {
		return title + ": none\n"
	}
	text := title + ":\n"
	for _, entry := range entries {
		text += "  " + strings.TrimSuffix(entry, "\n") + "\n"
	}
	return text
}

func (c *Control) summarizeClients() string {
	all, overflowed := c.faults.Clients.List()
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
		names = append(names, name)
	}
	names = sortedSet(names)
	if more := len(names) - summaryClients; more > 0 && !overflowed {
		names = append(names[:summaryClients], fmt.Sprintf("and %d more", more))
	} else if overflowed {
		names = append(names[:min(len(names), summaryClients)], "and many more")
	}
	return "Clients: " + strings.Join(names, ", ") + "\n"
}

// summarizeGroups returns a line for each group, beginning with those that have not caught up.
func (v view) summarizeGroups(ctx context.Context) ([]string, error) {
	var names, behind, others []string
	err := eachRunning(ctx, v.control, func(ctx context.Context, s *api.Server) error {
		all, err := listGroups(ctx, s)
		for _, g := range all {
			names = append(names, g.Group)
		}
		return err
	})
	if err == nil && len(names) == 0 && v.control.notRunning() != "" {
		err = errors.New("a stopped broker may coordinate groups")
	}
	for _, name := range sortedSet(names) {
		g, groupErr := v.describeGroup(ctx, name, scope{withGone: true})
		if groupErr != nil {
			err = cmp.Or(err, fmt.Errorf("group %q: %w", name, groupErr))
			continue
		}
		lags, topics := map[string]int64{}, []string{}
		for _, p := range g.Partitions {
			if topics = append(topics, p.Topic); !p.CaughtUp {
				lags[p.Topic] += max(p.Lag, 1) // an open transaction counts
			}
		}
		topics = sortedSet(topics)
		slices.SortStableFunc(topics, func(a, b string) int { return cmp.Compare(lags[b], lags[a]) })
		line := fmt.Sprintf("%s: %s, members: %d", printable([]byte(name)), g.State, len(g.Members))
		for _, topic := range topics[:min(len(topics), summaryLags)] {
			line += fmt.Sprintf(", lag in %s: %d", topic, lags[topic])
		}
		if len(topics) > summaryLags {
			line += fmt.Sprintf(", and %d more topics", len(topics)-summaryLags)
		}
		if len(lags) > 0 {
			behind = append(behind, line)
		} else {
			others = append(others, line)
		}
	}
	return append(behind, others...), err
}

// summarizeTopics returns an entry for each topic, beginning with the one that has the newest record.
func (v view) summarizeTopics(ctx context.Context) (entries []string, err error) {
	type tail struct {
		topic, note string
		records     []Record
		newest      int64
	}
	var tails []tail
	for t := range v.Topics() {
		if strings.HasPrefix(t.Name, "__") || t.Name == v.server.SchemaTopic {
			continue
		}
		x := tail{topic: t.Name, newest: -2} // a record without a timestamp has -1
		if x.records, x.note = v.newestRecords(ctx, t.Name, len(t.Partitions)); len(x.records) > 0 {
			x.newest = x.records[len(x.records)-1].Timestamp
		}
		if err = ctx.Err(); err != nil {
			break
		}
		tails = append(tails, x)
		slices.SortFunc(tails, func(a, b tail) int { return cmp.Or(cmp.Compare(b.newest, a.newest), cmp.Compare(a.topic, b.topic)) })
		if len(tails) > summaryTopics {
			tails, entries = tails[:summaryTopics], append(entries, "") // only counted
		}
	}
	var shown []string
	for _, x := range tails {
		entry := x.topic + x.note
		// A registry that does not respond must not use up the caller's time.
		decodeCtx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		_ = v.control.decode(decodeCtx, x.records) // the bytes are shown instead
		cancel()
		for _, r := range x.records {
			entry += fmt.Sprintf("\n    partition %d, offset %d: key %s, value %s", r.Partition, r.Offset,
				readable(r.Key, r.ReadableKey), readable(r.Value, r.ReadableValue))
			var headers []string // a dead letter has its reason there
			for _, h := range r.Headers {
				headers = append(headers, fmt.Sprintf("%s=%s", h.Key, h.Value))
			}
			if len(headers) > 0 {
				entry += ", headers " + printable([]byte(strings.Join(headers, ", ")))
			}
		}
		shown = append(shown, entry)
	}
	return append(shown, entries...), err
}

// newestRecords returns the last records that a read_committed consumer gets, oldest first, and a remark.
func (v view) newestRecords(ctx context.Context, topic string, partitions int) (newest []Record, note string) {
	const lookBack, furthest = 16, 4096 // offsets, because markers and aborted records have some
	for p := range int32(partitions) {
		b, err := v.bounds(ctx, topic, p)
		var last []Record
		for back := int64(lookBack); err == nil && len(last) == 0 && back <= furthest; back *= lookBack {
			s := scan{topic: topic, partition: p, next: max(b.start, b.stable-back), end: b.stable, committed: true}
			err = v.scan(ctx, &s, batchBytes, func(r *record.Record) bool {
				last = append(last[max(len(last)+1-summaryRecords, 0):], copyRecord(topic, p, r))
				return true
			})
		}
		switch {
		case err != nil:
			note = ": incomplete: " + err.Error()
		case b.stable < b.end:
			note = cmp.Or(note, ": an open transaction hides records")
		case len(last) == 0 && b.start < b.end:
			note = cmp.Or(note, fmt.Sprintf(": partition %d ends with aborted or compacted records", p))
		}
		newest = append(newest, last...)
		slices.SortStableFunc(newest, func(a, b Record) int { return cmp.Compare(a.Timestamp, b.Timestamp) })
		newest = newest[max(len(newest)-summaryRecords, 0):]
	}
	if len(newest) == 0 {
		note = cmp.Or(note, ": empty")
	}
	return newest, note
}

func readable(data, decoded []byte) string {
	switch {
	case decoded != nil:
		return printable(decoded)
	case data == nil:
		return "null"
	}
	return printable(data)
}

// printable shortens a client's text, and quotes it if it could break the layout or control a terminal.
func printable(data []byte) string {
	text := string(data[:min(len(data), utf8.UTFMax*summaryText)])
	text = fmt.Sprintf("%.*s", summaryText, text)
	rest := ""
	if len(text) < len(data) {
		rest = fmt.Sprintf("… (%d bytes)", len(data))
	}
	if text == "" || text == "null" || !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		text = strconv.Quote(text)
	}
	return text + rest
}
