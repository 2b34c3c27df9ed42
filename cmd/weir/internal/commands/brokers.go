package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/client"
	"weir/internal/report/status"
	"weir/internal/text/quantity"
)

// brokerRow is a broker in the list. Numbers are nil if they are not known.
type brokerRow struct {
	ID       int32  `json:"id"`
	Address  string `json:"address"`
	Rack     string `json:"rack,omitempty"`
	Up       bool   `json:"up"`
	Kafka    string `json:"kafka,omitempty"` // the release whose protocol the broker has
	Leads    int    `json:"leads"`
	Replicas int    `json:"replicas"`
	Size     *int64 `json:"size"` // of the logs in bytes
	Free     *int64 `json:"free"` // on the volumes of the log directories
	Problem  string `json:"problem,omitempty"`
	Version  string `json:"version"`           // of Weir, or unknown
	Health   string `json:"health"`            // ok, unhealthy or unknown
	Stale    bool   `json:"stale"`             // up and leads are only the last known state
	Partial  bool   `json:"partial,omitempty"` // leads and replicas may omit hidden topics

	Dirs []dirRow `json:"-"`
}

// dirRow is a log directory of a broker.
type dirRow struct {
	Path    string `json:"path"`
	Size    *int64 `json:"size"`
	Free    *int64 `json:"free"`
	Problem string `json:"problem,omitempty"`
}

// ShowBrokers prints all brokers. If the arguments name a broker, it prints the log directories of
// this broker.
func (s *Session) ShowBrokers(ctx context.Context, args []string) error {
	name, err := pickName(args, func(string) bool { return false })
	if err != nil {
		return err
	}
	all, state, err := s.listBrokers(ctx)
	if err != nil {
		return err
	}
	if state.Stale {
		s.warn("%s", state.Warning())
	} else if state.Totals != nil && state.Totals.Offline > 0 {
		defer s.warnOffline(ctx)
	}
	if name != "" {
		return s.showBroker(all, name)
	}
	down := 0
	t := table{values: all, bad: func(row []string) bool { return row[len(row)-1] != "" },
		columns: []string{"BROKER", "ADDRESS", "RACK", "KAFKA", "LEADS", "REPLICAS", "SIZE", "FREE", "PROBLEM"}}
	for _, b := range all {
		if !b.Up {
			down++
		}
		t.rows = append(t.rows, []string{strconv.Itoa(int(b.ID)), b.Address, b.Rack, b.Kafka, strconv.Itoa(b.Leads),
			strconv.Itoa(b.Replicas), BytesText(b.Size), BytesText(b.Free), b.Problem})
	}
	t.title = s.Server + ": " + quantity.Of(len(all), "broker")
	if down > 0 {
		t.title += fmt.Sprintf(", %d offline", down)
	}
	last := &t
	for _, line := range append(state.Problems(true), state.Notes()...) {
		last.below = &table{title: line}
		last = last.below
	}
	return s.print(t)
}

// showBroker prints the log directories of a broker.
func (s *Session) showBroker(all []brokerRow, name string) error {
	i := slices.IndexFunc(all, func(b brokerRow) bool { return strconv.Itoa(int(b.ID)) == name })
	if i < 0 {
		return fmt.Errorf("broker %s does not exist at %s: %s lists the brokers", name, s.Server, s.commandLine("brokers"))
	}
	b := &all[i]
	t := table{columns: []string{"LOG DIRECTORY", "SIZE", "FREE", "PROBLEM"},
		bad: func(row []string) bool { return row[3] != "" },
		title: fmt.Sprintf("%s: broker %d at %s leads %s and has %s", s.Server, b.ID, b.Address,
			quantity.Of(b.Leads, "partition"), quantity.Of(b.Replicas, "replica"))}
	if b.Partial {
		t.title += ", not counting hidden topics"
	}
	if b.Problem != "" {
		t.title += ": " + b.Problem
	}
	for _, d := range b.Dirs {
		t.rows = append(t.rows, []string{d.Path, BytesText(d.Size), BytesText(d.Free), d.Problem})
	}
	t.values = struct {
		*brokerRow
		Dirs []dirRow `json:"logDirs"`
	}{b, append([]dirRow{}, b.Dirs...)}
	return s.print(t)
}

// listBrokers returns the brokers by id, also those that do not run.
func (s *Session) listBrokers(ctx context.Context) ([]brokerRow, *client.ClusterState, error) {
	metadata, state, err := s.ReadCluster(ctx)
	if err != nil {
		return nil, nil, err
	}
	var all []brokerRow
	for _, known := range state.Brokers {
		all = append(all, brokerRow{ID: known.ID, Address: known.Address, Rack: known.Rack, Up: known.Up})
	}
	for _, topic := range metadata.Topics {
		for _, partition := range topic.Partitions {
			for _, id := range partition.Replicas {
				row := findBroker(&all, id)
				row.Replicas++
				if partition.Leader == id {
					row.Leads++
				}
			}
		}
	}
	if state.CompleteView(ctx) && state.Totals != nil {
		for id, replicas := range state.Totals.Replicas {
			row := findBroker(&all, id)
			row.Leads, row.Replicas = state.Member(id).Leads, replicas
		}
	}
	slices.SortFunc(all, func(a, b brokerRow) int { return cmp.Compare(a.ID, b.ID) })
	// The nodes' health needs the same permission, and the question could go to a frozen broker.
	if !slices.ContainsFunc(state.Members, func(m status.Member) bool { return m.Responds != nil }) {
		s.warnIfHidden(ctx, "sizes are unknown: "+s.lacks("Describe on the cluster").Error())
	}
	s.addBrokerDetails(ctx, all, state)
	return all, state, nil
}

// findBroker returns a broker. It adds brokers that do not run: old clusters only name them as
// replicas.
func findBroker(all *[]brokerRow, id int32) *brokerRow {
	i := slices.IndexFunc(*all, func(b brokerRow) bool { return b.ID == id })
	if i < 0 {
		i = len(*all)
		*all = append(*all, brokerRow{ID: id})
	}
	return &(*all)[i]
}

// addBrokerDetails asks each broker that runs for its version and its log directories.
func (s *Session) addBrokerDetails(ctx context.Context, all []brokerRow, state *client.ClusterState) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var dirs kadm.DescribedAllLogDirs
	var err error
	var asked sync.WaitGroup
	// Without the permission to see them, the sizes stay unknown.
	asked.Go(func() { dirs, err = state.LogDirs(ctx, nil) })
	for i := range all {
		if all[i].Up {
			asked.Go(func() { s.addRelease(ctx, &all[i]) })
		}
	}
	asked.Wait()
	if isConnectionError(err) {
		s.warn("sizes are unknown for a broker that is unreachable: %v", err)
	}
	for i := range all {
		b := &all[i]
		m := state.Member(b.ID)
		b.Version, b.Health, b.Stale = m.Version, m.Health, state.Stale
		b.Partial = state.Partial && state.Totals == nil
		b.addDirs(dirs[b.ID])
		switch responds := m.Responds != nil && *m.Responds; {
		case m.Broker == status.Unreachable && !state.Stale: // the controller may still hear from it
			b.Problem = m.Problem
		case !b.Up && (!responds || m.Problem == ""):
			b.Problem = "down"
		case b.Problem == "" || responds && m.Problem != "":
			b.Problem = m.Problem
		}
		if b.Problem != "" {
			b.Health = status.Unhealthy
		}
	}
}

// addRelease asks a broker which release of Kafka has its protocol.
func (s *Session) addRelease(ctx context.Context, b *brokerRow) {
	q := kmsg.NewPtrApiVersionsRequest()
	q.ClientSoftwareName, q.ClientSoftwareVersion = "weir", "1"
	r, err := q.RequestWith(ctx, s.Broker(int(b.ID)))
	if err != nil || r.ErrorCode != 0 {
		b.Problem = "does not answer"
		return
	}
	b.Kafka = strings.TrimPrefix(kversion.FromApiVersionsResponse(r).VersionGuess(), "v")
}

// addDirs adds the log directories of a broker. Directories on the same volume report the same free
// space, which counts once.
func (b *brokerRow) addDirs(dirs kadm.DescribedLogDirs) {
	type volume struct{ total, free int64 }
	volumes := map[volume]bool{}
	for _, d := range dirs.Sorted() {
		row := dirRow{Path: d.Dir}
		if d.Err != nil {
			row.Problem = d.Err.Error()
			b.Problem = "log directory " + d.Dir + " has failed"
			b.Dirs = append(b.Dirs, row)
			continue
		}
		row.Size = new(d.Size())
		b.Size = addTo(b.Size, *row.Size)
		if d.UsableBytes >= 0 {
			row.Free = new(d.UsableBytes)
			if v := (volume{d.TotalBytes, d.UsableBytes}); !volumes[v] {
				volumes[v] = true
				b.Free = addTo(b.Free, d.UsableBytes)
			}
		}
		b.Dirs = append(b.Dirs, row)
	}
}

func addTo(sum *int64, n int64) *int64 {
	if sum != nil {
		n += *sum
	}
	return &n
}

// BytesText returns an amount with a unit, such as 1.5 GB.
func BytesText(n *int64) string {
	if n == nil {
		return "unknown"
	}
	return quantity.Bytes(*n, 3)
}

// BrokerIDs returns the ids of all brokers that begin with a prefix, for completion.
func (s *Session) BrokerIDs(ctx context.Context, prefix string) (found []string) {
	m, err := s.admin.BrokerMetadata(ctx)
	if err != nil {
		return nil
	}
	for _, b := range s.KnownBrokers(ctx, m) {
		if id := strconv.Itoa(int(b.ID)); strings.HasPrefix(id, prefix) {
			found = append(found, id)
		}
	}
	slices.Sort(found)
	return found
}
