package commands

import (
	"fmt"
	"time"

	"weir/client"
	"weir/internal/report/grouphistory"
	"weir/internal/text/quantity"
)

// rebalanceTable lists the rebalances of a group.
func rebalanceTable(list []grouphistory.Rebalance) *table {
	t := &table{title: quantity.Of(len(list), "recent rebalance"),
		columns: []string{"BEGAN", "DURATION", "CLIENT", "WAITED FOR", "CAUSE"}}
	name := func(m grouphistory.Member) string {
		if m.ID == "" {
			return "-"
		}
		return escapeHidden(m.ClientID + "@" + m.Host + " " + m.ShortID())
	}
	for _, r := range list {
		duration, cause := r.Duration().String(), r.Cause.Explain()
		if r.State != grouphistory.Completed {
			duration += " (" + string(r.State) + ")"
		}
		if r.Reason != "" {
			cause += fmt.Sprintf(": %q", r.Reason)
		}
		if r.Further > 0 {
			cause += ", and " + quantity.Of(r.Further, "further change")
		}
		t.rows = append(t.rows, []string{r.Began.Local().Format(time.DateTime), duration, name(r.Member),
			name(r.WaitedFor), cause + escapeHidden(r.Details())})
	}
	return t
}

// describeAge continues the title of a group with its lag as time.
func describeAge(oldest time.Time, isExact bool) string {
	switch {
	case oldest.IsZero():
		return ""
	case isExact:
		return "; the oldest unread record is " + client.Age(oldest) + " old"
	}
	return "; the oldest unread record is at least " + client.Age(oldest) + " old"
}
