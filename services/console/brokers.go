package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/status"
	"weir/protocol"
)

// brokerRow is a broker in the list.
type brokerRow struct {
	ID              int32
	Address, Rack   string
	Up              bool
	Controller      bool
	Node            status.Member
	Leads, Replicas int
	disk
}

// Down reports whether the broker is not up, and there is no more to say. A fenced broker can report
// a problem, and one that is unreachable may still reach the controller.
func (b brokerRow) Down() bool {
	responds := b.Node.Responds != nil && *b.Node.Responds
	return !b.Up && b.Node.Broker != status.Unreachable && (!responds || b.Node.Problem == "")
}

// disk is what a broker stores. The numbers are -1 if they are unknown.
type disk struct {
	Size  int64 // of the logs
	Free  int64 // on the volumes of the log directories
	Fault string
}

// troubled is a partition without a leader, or with replicas that are behind.
type troubled struct {
	client.TopicPartition
	Problem string
	Behind  []int32 // brokers
}

// move is a partition whose replicas are being copied to other brokers.
type move struct {
	client.TopicPartition
	Before, After []int32
	Copied, Size  int64
}

// Percent returns how much of the partition has been copied.
func (m move) Percent() int64 { return min(100, 100*m.Copied/max(m.Size, 1)) }

// Field names the partition in a form.
func (m move) Field() string { return m.Topic + "/" + strconv.Itoa(int(m.Partition)) }

type brokersPage struct {
	form
	HideConfigs     bool
	Controller      int32 // -1 if it is unknown
	State           *client.ClusterState
	Rows            []brokerRow
	Headings        []heading
	Up              int
	Absent          []*absence // the problems that brokers cause which do not run
	Offline         *offlineNote
	Troubled        []troubled
	TroubledHidden  int
	TroubleHeadings []heading
	Moves           []move
	MovesHidden     int
	CopyLimit       int64 // bytes a second that a broker copies for moves; 0 without a limit
	Unbalanced      int   // partitions that another replica than the preferred one leads
	Uneven          []unevenness
}

var brokerColumns = []column[brokerRow]{
	idColumn("id", "Broker", func(b *brokerRow) int32 { return b.ID }),
	textColumn("address", "Address", func(b *brokerRow) string { return b.Address }),
	numberColumn("leads", "Leaders", func(b *brokerRow) int { return b.Leads }),
	numberColumn("replicas", "Replicas", func(b *brokerRow) int { return b.Replicas }),
	numberColumn("size", "Size", func(b *brokerRow) int64 { return b.Size }),
	numberColumn("free", "Free disk space", func(b *brokerRow) int64 { return b.Free }),
}

var troubledColumns = []column[troubled]{
	textColumn("topic", "Topic", func(t *troubled) string { return t.Topic }),
	numberColumn("partition", "Partition", func(t *troubled) int32 { return t.Partition }),
	textColumn("problem", "Problem", func(t *troubled) string { return t.Problem }),
	textColumn("behind", "Out-of-sync replicas", func(t *troubled) string { return ids(t.Behind) }),
}

func showBrokers(k *cluster, r *http.Request, f form) (*page, error) {
	metadata, state, err := k.ReadCluster(r.Context())
	if err != nil {
		return nil, err
	}
	state.CompleteView(r.Context())
	p := &brokersPage{form: f, Controller: state.Leader, State: state, Rows: listBrokers(state)}
	stored, sizes := readDisks(r.Context(), state)
	for i := range p.Rows {
		row := &p.Rows[i]
		row.Leads, row.Replicas = row.Node.Leads, row.Node.Replicas
		row.Controller = row.ID == p.Controller
		if row.Up && row.Node.Broker != status.Unknown {
			p.Up++
		}
		row.disk = disk{Size: -1, Free: -1}
		if d, ok := stored[row.ID]; ok {
			row.disk = d
		}
	}
	p.listTrouble(metadata)
	p.Offline = k.explainTopics(r.Context(), metadata.Topics.Sorted()...)
	if !state.Partial {
		p.Uneven = findUnevenness(weighBrokers(metadata.Brokers.NodeIDs(), metadata, sizes, nil))
	}
	p.Headings = sortRows(r, "sort", p.Rows, brokerColumns)
	p.TroubleHeadings = sortRows(r, "troubled", p.Troubled, troubledColumns)
	p.Troubled, p.TroubledHidden = firstRows(p.Troubled)
	p.Moves, p.MovesHidden = firstRows(listMoves(state.Moves(), metadata, sizes))
	p.HideConfigs = !k.linksCluster(kmsg.ACLOperationDescribeConfigs)
	p.CopyLimit = k.findCopyLimit(r.Context(), p.Rows)
	return &page{Template: "brokers", Title: "Brokers", Section: "brokers", Data: p}, nil
}

// Trouble returns the number of partitions with a problem.
func (p *brokersPage) Trouble() int {
	n := len(p.Troubled) + p.TroubledHidden
	for _, a := range p.Absent {
		n += a.Partitions
	}
	return max(n, status.Trouble(&p.State.Cluster).UnderReplicated)
}

// listBrokers returns the brokers, also those that are registered and do not run. Old clusters list
// only those that run.
func listBrokers(state *client.ClusterState) (rows []brokerRow) {
	for _, b := range state.Brokers {
		rows = append(rows, brokerRow{ID: b.ID, Address: b.Address, Rack: b.Rack, Up: b.Up,
			Node: state.Member(b.ID)})
	}
	return rows
}

// readDisks returns what each broker stores, and the size of each replica. Brokers that do not
// answer, or that the user may not ask, are left out.
func readDisks(ctx context.Context, state *client.ClusterState) (map[int32]disk, map[client.Replica]int64) {
	disks := map[int32]disk{}
	sizes := map[client.Replica]int64{}
	all, _ := state.LogDirs(ctx, nil)
	for broker, dirs := range all {
		d := disk{Free: -1}
		volumes := map[[2]int64]bool{} // directories on the same volume report the same numbers
		for _, dir := range dirs {
			if dir.Err != nil {
				d.Fault = "The log directory " + safe(dir.Dir) + " has failed: " + dir.Err.Error()
				continue
			}
			volume := [2]int64{dir.TotalBytes, dir.UsableBytes}
			if dir.UsableBytes >= 0 && dir.TotalBytes > 0 && !volumes[volume] {
				volumes[volume] = true
				d.Free = max(0, d.Free) + dir.UsableBytes
			}
			for topic, partitions := range dir.Topics {
				for p, state := range partitions {
					d.Size += state.Size
					replica := client.Replica{Broker: broker}
					replica.TopicPartition = client.TopicPartition{Topic: topic, Partition: p}
					sizes[replica] += state.Size
				}
			}
		}
		disks[broker] = d
	}
	return disks, sizes
}

// listTrouble lists the partitions that need attention.
func (p *brokersPage) listTrouble(metadata kadm.Metadata) {
	reasons := newAbsences(metadata)
	for _, t := range metadata.Topics.Sorted() {
		for _, d := range t.Partitions.Sorted() {
			d = p.State.Settled(d)
			t := troubled{TopicPartition: client.TopicPartition{Topic: d.Topic, Partition: d.Partition},
				Problem: partitionProblem(d)}
			for _, id := range d.Replicas {
				if !slices.Contains(d.ISR, id) {
					t.Behind = append(t.Behind, id)
				}
			}
			if !reasons.explain(d) && t.Problem != "" {
				p.Troubled = append(p.Troubled, t)
			}
			if len(d.Replicas) > 0 && d.Leader >= 0 {
				preferred := d.Replicas[0]
				p.Unbalanced += flag(d.Leader != preferred && slices.Contains(d.ISR, preferred))
			}
		}
	}
	p.Absent = reasons.list()
}

// listMoves returns the partitions that are being moved now, and how much of each has been copied.
func listMoves(
	all map[client.TopicPartition]client.Reassignment, m kadm.Metadata, sizes map[client.Replica]int64,
) (moves []move) {
	for _, p := range client.SortedPartitions(all) {
		x := all[p]
		leader := m.Topics[p.Topic].Partitions[p.Partition].Leader
		found := move{TopicPartition: p,
			Before: removeIDs(x.Replicas, x.Adding), After: removeIDs(x.Replicas, x.Removing),
			Size: sizes[client.Replica{TopicPartition: p, Broker: leader}] * int64(len(x.Adding))}
		for _, id := range x.Adding {
			found.Copied += sizes[client.Replica{TopicPartition: p, Broker: id}]
		}
		moves = append(moves, found)
	}
	return moves
}

// removeIDs returns the ids that are not in removed.
func removeIDs(all, removed []int32) (rest []int32) {
	for _, id := range all {
		if !slices.Contains(removed, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// state identifies a reassignment. It differs for a later one of the same partition to other brokers.
func (m move) state() string {
	return placement{TopicPartition: m.TopicPartition, After: m.After}.Field()
}

// selectMoves returns the running reassignments with these values of move.Field, or all without any.
func (c *cluster) selectMoves(ctx context.Context, fields []string) (moves []move, err error) {
	running, err := c.ListReassignments(ctx)
	if err != nil {
		return nil, err
	}
	only := slices.Sorted(slices.Values(splitFields(fields)))
	for _, p := range client.SortedPartitions(running) {
		m := move{TopicPartition: p, After: removeIDs(running[p].Replicas, running[p].Removing)}
		if _, found := slices.BinarySearch(only, m.Field()); found || len(fields) == 0 {
			moves = append(moves, m)
		}
	}
	return moves, nil
}

// confirmCancellation asks whether to cancel one reassignment, or all that are running now.
func confirmCancellation(k *cluster, r *http.Request) (*page, error) {
	moves, err := k.selectMoves(r.Context(), r.URL.Query()["partition"])
	if err != nil {
		return nil, err
	}
	if len(moves) == 0 {
		return nil, notFound("There is nothing to cancel: the reassignments have ended.")
	}
	first, hidden := firstRows(moves)
	var names []string
	for _, m := range first {
		names = append(names, m.Topic+"-"+strconv.Itoa(int(m.Partition)))
	}
	if hidden > 0 {
		names = append(names, "and "+count(hidden)+" more")
	}
	var states []string // one for each, because some may end meanwhile
	for _, m := range moves {
		states = append(states, m.state())
	}
	q := &question{Text: "Stop reassigning " + plural(len(moves), "partition") + "?",
		Details: []string{strings.Join(names, ", "), "The previous replicas remain, and the unfinished copies are deleted."},
		Confirm: confirmation{Action: "/brokers", Button: "Stop reassigning", Danger: true, Cancel: "/brokers",
			Fields: url.Values{"action": {"cancel"}, "partition": joinFields(moves),
				shownField: {strings.Join(states, " ")}}}}
	return q.page("brokers"), nil
}

// changeBrokers elects the preferred leaders, cancels moves, or removes their limit.
func changeBrokers(k *cluster, r *http.Request) (string, error) {
	switch action := r.PostFormValue("action"); action {
	case "unlimit":
		m, err := k.admin.BrokerMetadata(r.Context())
		if err != nil {
			return "", err
		}
		wasUnlimited := k.FindCopyLimit(r.Context(), m.Brokers.NodeIDs()) == 0
		return "/brokers?done=" + doneUnless(wasUnlimited, "unlimited"), k.RemoveCopyLimit(r.Context())
	case "elect":
		elected, err := k.electPreferred(r, nil)
		return "/brokers?done=" + doneUnless(elected == 0, "elected"), err
	case "", "cancel":
		return k.cancelMoves(r)
	default:
		return "", invalid("The action %q is unknown. Reload the page.", action)
	}
}

// electPreferred elects the preferred leaders of partitions, or of all for nil.
func (c *cluster) electPreferred(r *http.Request, partitions []client.TopicPartition) (elected int, err error) {
	results, err := c.ElectLeaders(r.Context(), 0, partitions)
	if err != nil {
		return 0, err
	}
	for _, err := range results {
		elected += flag(err == nil)
	}
	rejected, err := firstFailure(results, protocol.ElectionNotNeeded)
	if err != nil {
		err = failedPartly(r, elected, elected+rejected, "preferred leaders were elected", err)
	}
	return elected, err
}

func (c *cluster) cancelMoves(r *http.Request) (string, error) {
	moves, err := c.selectMoves(r.Context(), r.PostForm["partition"])
	if err != nil {
		return "", err
	}
	shown := slices.Sorted(slices.Values(splitFields(r.PostForm[shownField])))
	running := map[client.TopicPartition][]int32{}
	for _, m := range moves {
		if _, found := slices.BinarySearch(shown, m.state()); !found && shown != nil {
			return "", outdated("The reassignment of " + m.TopicPartition.String() + " got other brokers")
		}
		running[m.TopicPartition] = nil
	}
	var rejections map[client.TopicPartition]error
	if len(running) > 0 {
		if rejections, err = c.Reassign(r.Context(), running, false); err != nil {
			return "", err
		}
	}
	cancelled := len(running) - len(rejections)
	if rejected, err := firstFailure(rejections, protocol.NoReassignmentInProgress); err != nil {
		return "", failedPartly(r, cancelled, cancelled+rejected, "reassignments were cancelled", err)
	}
	if cancelled > 0 && cancelled < max(len(running), len(shown)) {
		return "/brokers?done=cancelled&done=too-late", nil
	}
	return "/brokers?done=" + doneUnless(cancelled == 0, "cancelled"), nil
}

// brokerPage has the settings of a broker.
type brokerPage struct {
	brokerRow
	Table settingsTable
}

func showBroker(k *cluster, r *http.Request, f form) (*page, error) {
	id, err := strconv.ParseInt(r.PathValue("broker"), 10, 32)
	if err != nil {
		return nil, notFound("Page not found.")
	}
	m, err := k.admin.BrokerMetadata(r.Context())
	if err != nil {
		return nil, err
	}
	p := &brokerPage{}
	for _, row := range listBrokers(k.ReadClusterState(r.Context(), &m)) {
		if row.ID == int32(id) {
			p.brokerRow = row
		}
	}
	if p.Address == "" {
		return nil, notFound("Broker %d does not exist.", id)
	}
	if !p.Up {
		return nil, &failure{http.StatusBadGateway, "Broker " + r.PathValue("broker") + " is offline. Its configs " +
			"can be read only from the broker itself."}
	}
	if plan := k.showRetention(r, f, typedChange(r, client.BrokerResource, f.Value("broker"))); plan != nil {
		return plan, nil
	}
	if p.Table, err = k.listSettings(r, f, client.BrokerResource, r.PathValue("broker")); err != nil {
		return nil, err
	}
	return &page{Template: "broker", Title: "Broker " + r.PathValue("broker"), Section: "brokers", Data: p}, nil
}

// changeBroker changes a setting of a broker or, if the form names none, of all brokers.
func changeBroker(k *cluster, r *http.Request) (string, error) {
	shown, chosen := r.PathValue("broker"), r.PostFormValue("broker")
	done, err := k.changeSetting(r, typedChange(r, client.BrokerResource, chosen), cmp.Or(chosen, shown))
	if done == nil {
		return "", err
	}
	return "/brokers/" + url.PathEscape(shown) + "?" + url.Values{"done": done}.Encode(), nil
}
