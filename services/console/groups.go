package console

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/peek"
	"weir/internal/report/findings"
	"weir/internal/report/grouphistory"
)

// lagView is a group's lag as the list and the group's page show it.
type lagView struct {
	Lag     int64
	IsExact bool
	AtMost  int64  // 0 if it is exact or unknown
	Unknown string // why the lag can be more than Lag, or ""
}

func viewLag(l *client.GroupLag) lagView {
	v := lagView{Lag: l.Sum(), IsExact: l.IsExact(), AtMost: l.AtMost()}
	if l.Err != nil {
		v.Unknown = problemOf(l.Err)
	} else if v.IsExact && len(l.Partitions)+len(l.Members) == 0 {
		v.IsExact, v.Unknown = false, "The group has no committed offsets and no members, so its topics are unknown."
	} else if !v.IsExact {
		v.Unknown = sentence(l.Doubt())
	}
	return v
}

type groupRow struct {
	client.Group
	lagView
	Name    string
	Topics  []string
	Problem string
}

type groupsPage struct {
	Offline  *offlineNote
	Search   string
	Sort     string
	Rows     []groupRow
	Headings []heading
	Pages    pager
	All      int
	Partial  bool   // the user may not see all groups
	Missing  string // why problems may be missing, or ""
	Lost     int    // partitions with groups that no broker leads
}

var groupColumns = []column[groupRow]{
	textColumn("name", "Group", func(g *groupRow) string { return g.Name }),
	textColumn("state", "State", func(g *groupRow) string { return g.State }),
	numberColumn("lag", "Lag", func(g *groupRow) int64 { return g.Lag }),
	textColumn("topics", "Topics", func(g *groupRow) string { return strings.Join(g.Topics, " ") }),
}

func showGroups(k *cluster, r *http.Request) (*page, error) {
	groups, err := k.ListGroups(r.Context(), nil, nil)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(groups, func(a, b client.Group) int { return strings.Compare(a.ID, b.ID) })
	p := &groupsPage{Search: r.URL.Query().Get("search"), Sort: r.URL.Query().Get("sort"), All: len(groups)}
	for _, group := range groups {
		if strings.Contains(strings.ToLower(group.ID), strings.ToLower(strings.TrimSpace(p.Search))) {
			p.Rows = append(p.Rows, groupRow{Group: group, Name: group.ID})
		}
	}
	var report findings.Report
	if len(p.Rows) > 0 {
		report, p.Missing = k.requestFindings(r).forList(r.Context())
	}
	p.Partial = !k.seesAllGroups(r.Context())
	lost, _ := k.OfflineCoordinators(r.Context())
	if p.Lost = len(lost); p.Lost > 0 {
		p.Offline = k.explainOffline(r.Context())
	}
	// How far the groups have read takes the brokers long to say. The page needs it for the groups
	// that it shows, or to find out which these are.
	byProgress := strings.HasSuffix(p.Sort, "lag") || strings.HasSuffix(p.Sort, "topics")
	p.Headings = sortRows(r, "sort", p.Rows, groupColumns)
	if !byProgress {
		p.Rows, p.Pages = pageOf(r, p.Rows)
	}
	if err := k.addLags(r.Context(), p.Rows, report); err != nil {
		return nil, err
	}
	if byProgress {
		p.Headings = sortRows(r, "sort", p.Rows, groupColumns)
		p.Rows, p.Pages = pageOf(r, p.Rows)
	}
	return &page{Template: "groups", Title: "Groups", Section: "groups", Data: p}, nil
}

// addLags adds to each group how far it has read, and its problems.
func (c *cluster) addLags(ctx context.Context, rows []groupRow, report findings.Report) error {
	groups := make([]client.Group, len(rows))
	for i := range rows {
		groups[i] = rows[i].Group
	}
	lags, err := c.groupLags(ctx, groups)
	if err != nil {
		return err
	}
	for i := range rows {
		lag := &lags[i]
		rows[i].Topics = lag.Topics()
		rows[i].lagView, rows[i].Problem = viewLag(lag), lag.Problem(rows[i].Name, report)
	}
	return nil
}

// groupPartition is how far a group has read a partition, and the client that reads it.
type groupPartition struct {
	client.GroupPartition
	Member string
}

// AfterNext returns the offset that skips the group's next record, or 0 if there is none.
func (p groupPartition) AfterNext() int64 {
	if p.Committed < 0 || p.Committed >= p.End {
		return 0
	}
	return p.Committed + 1
}

var groupPartitionColumns = []column[groupPartition]{
	textColumn("topic", "Topic", func(p *groupPartition) string { return p.Topic }),
	numberColumn("partition", "Partition", func(p *groupPartition) int32 { return p.Partition }),
	numberColumn("committed", "Committed", func(p *groupPartition) int64 { return p.Committed }),
	numberColumn("next", "End offset", func(p *groupPartition) int64 { return p.End }),
	numberColumn("lag", "Lag", func(p *groupPartition) int64 { return p.Lag }),
	numberColumn("age", "Oldest unread", func(p *groupPartition) int64 {
		if p.OldestUnread.IsZero() {
			return 0
		}
		return time.Since(p.OldestUnread).Milliseconds()
	}),
	textColumn("member", "Consumer", func(p *groupPartition) string { return p.Member }),
}

var memberColumns = []column[client.GroupMember]{
	textColumn("client", "Client", func(m *client.GroupMember) string { return m.ClientID }),
	textColumn("host", "Host", func(m *client.GroupMember) string { return m.Host }),
	numberColumn("partitions", "Partitions", func(m *client.GroupMember) int { return len(m.Assigned) }),
	textColumn("member", "Member", func(m *client.GroupMember) string { return m.ID }),
}

type groupPage struct {
	form
	lagView
	Topics      []string
	Name        string
	State       string
	Assignor    string
	Members     []client.GroupMember
	Partitions  []groupPartition
	Active      bool // clients read in the group, so that brokers refuse to change it
	CanSkip     bool // a reset can skip one record and repeat none, unlike a share group's
	ResetConfig string
	Settings    bool // the group can have settings
	OutOfRange  bool // a committed offset is outside its log
	OutOfOrder  bool // the lag is smaller than the distance between the offsets

	OldestUnread      time.Time // zero if no unread record is known
	AgeUnknown        string    // why not all unread records were examined, or ""
	Rebalances        []grouphistory.Rebalance
	RebalancesMissing string // why the list may be incomplete, or ""
	Findings          findingsView

	PartitionHeadings, MemberHeadings []heading

	lacks func(kmsg.ACLOperation) bool
}

func isActive(g client.Group) bool { return !slices.Contains([]string{"", "Empty", "Dead"}, g.State) }

func (s *Console) group(k *cluster, r *http.Request, f form) (*page, error) {
	name := r.URL.Query().Get("id")
	group, ok, err := k.FindGroup(r.Context(), name)
	if err != nil {
		return nil, err
	}
	requested := k.requestFindings(r)
	if !ok {
		why := "" // its clients may be rejected, or wait for a topic
		for _, f := range requested.ofGroup(r.Context(), name, nil).Rows {
			why += " " + safeText(f.String())
		}
		return nil, notFound("Group %s does not exist.%s", safe(name), why)
	}
	lags, err := k.groupLags(r.Context(), []client.Group{group})
	if err != nil {
		return nil, err
	}
	lag := &lags[0]
	if lag.Err != nil {
		return nil, lag.Err
	}
	p := &groupPage{form: f, Name: name, State: group.State, Topics: lag.Topics(), lagView: viewLag(lag)}
	p.lacks = k.lacksOnGroup(r.Context(), group)
	p.Settings = hasSettings(group.Type) && !p.lacks(kmsg.ACLOperationDescribeConfigs)
	p.Active, p.ResetConfig = isActive(group), resetConfig(group)
	p.CanSkip = !p.Active && !group.IsShare()
	if p.OldestUnread, err = peek.FindOldestUnread(r.Context(), k.Client, lag); err != nil {
		p.AgeUnknown = safeText(err.Error())
	}
	if p.Rebalances, err = k.Rebalances(r.Context(), name); err != nil {
		p.RebalancesMissing = safeText(err.Error())
	}
	p.Findings = requested.ofGroup(r.Context(), name, p.Topics)
	for _, part := range lag.Partitions {
		p.Partitions = append(p.Partitions, groupPartition{GroupPartition: part})
		p.OutOfRange = p.OutOfRange || part.OutOfRange
		p.OutOfOrder = p.OutOfOrder || part.Committed >= 0 && part.Lag >= 0 && part.Lag < part.End-part.Committed
	}
	p.Members, p.Assignor = lag.Members, lag.Assignor
	for i := range p.Members {
		p.Members[i].Host = strings.TrimPrefix(p.Members[i].Host, "/") // Java's way
	}
	for i := range p.Partitions {
		partition := &p.Partitions[i]
		for _, member := range p.Members {
			key := client.TopicPartition{Topic: partition.Topic, Partition: partition.Partition}
			if slices.Contains(member.Assigned, key) {
				partition.Member = member.ClientID
			}
		}
	}
	p.PartitionHeadings = sortRows(r, "sort", p.Partitions, groupPartitionColumns)
	p.MemberHeadings = sortRows(r, "members", p.Members, memberColumns)
	return &page{Template: "group", Title: name, Section: "groups", Data: p}, nil
}
